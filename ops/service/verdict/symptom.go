package verdict

// This file recognizes a warning that is only a symptom of an earlier one. For example, "the table aliases is stale" is a symptom of
// "cannot import the table aliases". An operator sees the two as one problem.
//
// To add a rule, write a function and list it in symptomRules. The rules are independent, so their order does not matter.

import (
	"slices"

	"postraft/ops/api"
)

// A symptomRule reports whether a group of earlier warnings contains the cause of a warning.
type symptomRule func(warning api.Warning, earlier *group) bool

var symptomRules = []symptomRule{
	failedImportMakesTableStale,
	staleTableRejectsRecipients,
	failedDiskStopsTask,
	failedDatabaseActivatesFallbacks,
	missingPassthroughFailsLookups,
	disconnectionBreaksMigration,
	wrongSecretRejectsPeer,
	rejoiningDiscardsData,
	failedMemberReducesVoters,
}

func isSymptom(warning api.Warning, earlier *group) bool {
	for _, rule := range symptomRules {
		if rule(warning, earlier) {
			return true
		}
	}
	return false
}

func failedImportMakesTableStale(warning api.Warning, earlier *group) bool {
	if warning.Kind != api.WarnStaleTable {
		return false
	}
	return earlier.has(func(w api.Warning) bool { return isImportFailure(w) && w.Table == warning.Table })
}

// Postfix rejects the new recipients that a stale table lacks.
func staleTableRejectsRecipients(warning api.Warning, earlier *group) bool {
	return warning.Kind == api.WarnStaleRejects && earlier.hasKind(api.WarnStaleTable)
}

// A background task fails if the disk of its node has failed. A task that cannot reach its database has a different cause.
func failedDiskStopsTask(warning api.Warning, earlier *group) bool {
	if warning.Kind != api.WarnTask || len(warning.Nodes) == 0 || warning.Origin.Kind == api.OriginDatabase {
		return false
	}
	diskOfTask := api.Origin{Kind: api.OriginDisk, Name: warning.Nodes[0]}
	return earlier.origin == diskOfTask
}

// While a database is down, lookups are answered from fallback copies of its tables.
func failedDatabaseActivatesFallbacks(warning api.Warning, earlier *group) bool {
	if !listsFallbacksInUse(warning) || isDeferredLookup(warning) {
		return false
	}
	return earlier.origin.Kind == api.OriginDatabase
}

// The passthrough forwards the lookups in tables such as proxy:mysql:... to Postfix's own proxymap(8). Without it, they fail.
func missingPassthroughFailsLookups(warning api.Warning, earlier *group) bool {
	if warning.Kind != api.WarnDeniedTable && !isDeferredLookup(warning) {
		return false
	}
	return earlier.has(func(w api.Warning) bool { return w.LacksPassthrough })
}

// A migration configures Postfix to use this program. Restoring an old master.cf reverts the migration, and also disconnects Postfix.
func disconnectionBreaksMigration(warning api.Warning, earlier *group) bool {
	if !isBrokenMigration(warning) {
		return false
	}
	return earlier.has(func(w api.Warning) bool {
		return w.Kind == api.WarnDisconnected && slices.Equal(w.Nodes, warning.Nodes)
	})
}

// Two nodes with different secrets refuse each other, so each reports a failed connection in both directions.
func wrongSecretRejectsPeer(warning api.Warning, earlier *group) bool {
	return warning.Kind == api.WarnRejectedPeer && earlier.hasKind(api.WarnRefused)
}

// A node discards its data in order to join its cluster again.
func rejoiningDiscardsData(warning api.Warning, earlier *group) bool {
	return warning.Kind == api.WarnDiscarded && earlier.hasKind(api.WarnRejoining)
}

// A member that is unreachable or faulty cannot serve as a Raft voter.
func failedMemberReducesVoters(warning api.Warning, earlier *group) bool {
	if warning.Kind != api.WarnFewVoters {
		return false
	}
	return earlier.hasKind(api.WarnUnreachable) || earlier.hasKind(api.WarnFault)
}

// listsFallbacksInUse reports whether a warning is the summary of all fallback copies in use, which names no single table.
func listsFallbacksInUse(warning api.Warning) bool {
	return warning.Kind == api.WarnFallback && warning.Table == ""
}

// isBrokenMigration reports whether mail is deferred because the configuration of Postfix has changed since its migration.
func isBrokenMigration(warning api.Warning) bool {
	return warning.Kind == api.WarnAdoptedFile && warning.Table == "" && warning.Impact == api.ImpactDeferred
}
