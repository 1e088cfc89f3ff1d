package verdict

// This file finds the origin of a warning: the component that has failed, such as the disk, a database or the Raft leader.
//
// A warning alone can point to the wrong component. For example, "cannot import the table aliases" points to the database. But an import
// must commit through the leader, so if the node has just lost its leader, the origin is the leader. The rules below make these
// corrections. They are tried in order, and the first one that applies decides.

import (
	"slices"
	"time"

	"postraft/ops/api"
)

// An originRule returns the origin of one warning in the status of a node. It returns false if it does not apply to the warning.
type originRule func(warning api.Warning, status api.Status) (api.Origin, bool)

var rulesForWorkingDisk = []originRule{
	keepLaggingCopy,
	blameDatabaseForDeferredLookups,
	blameLeaderForOwnFault,
	blameLeaderForUnreachableMembers,
	blameLeaderForFailedImport,
}

// A node with a failed disk always loses its leader, so these rules never blame the leader.
var rulesForFailedDisk = []originRule{
	keepLaggingCopy,
	blameDatabaseForDeferredLookups,
	keepFailedDatabase,
	blameDiskForLostLeader,
	blameDiskForFailedWrite,
}

func findOrigin(warning api.Warning, status api.Status) api.Origin {
	rules := rulesForWorkingDisk
	if slices.ContainsFunc(status.TypedWarnings, isDiskFailure) {
		rules = rulesForFailedDisk
	}
	for _, rule := range rules {
		if origin, applies := rule(warning, status); applies {
			return origin
		}
	}
	return defaultOrigin(warning)
}

// defaultOrigin returns the origin to which a warning alone points. It is the zero value if the origin is unknown.
func defaultOrigin(warning api.Warning) api.Origin {
	switch {
	case meansNoLeader(warning.Kind):
		return api.Origin{Kind: api.OriginLeader}
	case isDiskFailure(warning):
		return api.Origin{Kind: api.OriginDisk}
	case warning.Kind == api.WarnUnreachable, warning.Kind == api.WarnQuorumAtRisk:
		return api.Origin{Kind: api.OriginMembers}
	case warning.Kind == api.WarnMissingTable:
		return api.Origin{Kind: api.OriginMissingTables}
	default:
		return warning.Origin
	}
}

// The cluster keeps copies of database tables. A copy that lags behind its database is always reported as a problem of its own.
func keepLaggingCopy(warning api.Warning, _ api.Status) (api.Origin, bool) {
	origin := defaultOrigin(warning)
	return origin, origin.Kind == api.OriginCopiesBehind
}

// Repairing the disk would not repair a database.
func keepFailedDatabase(warning api.Warning, _ api.Status) (api.Origin, bool) {
	origin := defaultOrigin(warning)
	return origin, origin.Kind == api.OriginDatabase
}

// Postfix defers the lookups in a table such as mysql:/etc/postfix/alias.cf while its database is down.
func blameDatabaseForDeferredLookups(warning api.Warning, status api.Status) (api.Origin, bool) {
	if !isDeferredLookup(warning) {
		return api.Origin{}, false
	}
	for _, dependency := range status.Dependencies {
		// A dependency lists the tables (Obstacles) that cannot answer without one database (Without).
		database := api.Origin{Kind: api.OriginDatabase, Name: dependency.Without}
		servesTable := slices.ContainsFunc(dependency.Obstacles, func(o api.Obstacle) bool { return o.Table == warning.Table })
		isDown := slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool { return w.Origin == database })
		if servesTable && isDown {
			return database, true
		}
	}
	return api.Origin{}, true // No database of the table is known to be down, so the origin is unknown.
}

// A fault that the leader reports about this node, such as a blocked port, explains why the node has lost contact with the leader.
func blameLeaderForOwnFault(warning api.Warning, status api.Status) (api.Origin, bool) {
	isOwnFault := warning.Kind == api.WarnFault && slices.Contains(warning.Nodes, status.Name)
	if !isOwnFault || defaultOrigin(warning).Kind == api.OriginDisk {
		return api.Origin{}, false
	}
	hasLostContact := slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool {
		return defaultOrigin(w).Kind == api.OriginLeader
	})
	return api.Origin{Kind: api.OriginLeader}, hasLostContact
}

// Unreachable members and a missing leader are one problem, because an election needs a quorum.
func blameLeaderForUnreachableMembers(warning api.Warning, status api.Status) (api.Origin, bool) {
	applies := hasNoLeader(status) && defaultOrigin(warning).Kind == api.OriginMembers
	return api.Origin{Kind: api.OriginLeader}, applies
}

// An import cannot commit without a leader.
func blameLeaderForFailedImport(warning api.Warning, status api.Status) (api.Origin, bool) {
	applies := hasNoLeader(status) && isNewImportFailure(warning, status)
	return api.Origin{Kind: api.OriginLeader}, applies
}

// A node cannot follow a leader without writing its Raft log. But WarnRefused means a wrong secret, which no disk explains.
func blameDiskForLostLeader(warning api.Warning, _ api.Status) (api.Origin, bool) {
	applies := defaultOrigin(warning).Kind == api.OriginLeader && warning.Kind != api.WarnRefused
	return api.Origin{Kind: api.OriginDisk}, applies
}

// The data directory, the imports and the background tasks of this node all need its disk.
func blameDiskForFailedWrite(warning api.Warning, status api.Status) (api.Origin, bool) {
	isOwnTask := warning.Kind == api.WarnTask && slices.Contains(warning.Nodes, status.Name)
	applies := warning.Setting == "data_dir" || isNewImportFailure(warning, status) || isOwnTask
	return api.Origin{Kind: api.OriginDisk}, applies
}

// isNewImportFailure reports whether an import began to fail after the node's last contact with a leader.
func isNewImportFailure(warning api.Warning, status api.Status) bool {
	lastContact := time.Now().Add(-status.Staleness)
	return isImportFailure(warning) && warning.Since.After(lastContact)
}

func isImportFailure(warning api.Warning) bool {
	return warning.Kind == api.WarnTask && warning.Table != "" && !isMirrorFailure(warning)
}

func isDeferredLookup(warning api.Warning) bool {
	return warning.Kind == api.WarnFallback && warning.Impact == api.ImpactDeferred
}

func isDiskFailure(warning api.Warning) bool {
	return warning.Kind == api.WarnDisk
}

func hasNoLeader(status api.Status) bool {
	return slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool { return meansNoLeader(w.Kind) })
}

func meansNoLeader(kind api.WarningKind) bool {
	return kind == api.WarnNoLeader || kind == api.WarnRefused || kind == api.WarnRejoining || kind == api.WarnNoCluster
}
