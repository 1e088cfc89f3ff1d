package verdict

// This file decides which warnings have the same cause. The component that reports a warning sets its Origin if it knows one. The rules
// here add what no single component knows, such as that a table is stale because its source fails.

import (
	"slices"
	"time"

	"postraft/ops/api"
)

// A group is the warnings with one origin, in the order of the status. It has at least one.
type group struct {
	origin   api.Origin
	warnings []api.Warning
}

// groupWarnings returns the groups in the order of their first warnings.
func groupWarnings(status api.Status) []*group {
	// A missing table has a warning of its own, whose remedy also repairs the mirror.
	warnings := slices.DeleteFunc(slices.Clone(status.TypedWarnings), func(w api.Warning) bool {
		return isMirrorFailure(w) && slices.Contains(status.Missing, w.Table)
	})

	// A cause must precede its consequences. A Postfix that is disconnected also differs from its migration, and a node that cannot write
	// to its disk also loses its leader.
	warnings = moveToFront(warnings, api.WarnDisconnected)
	warnings = moveToFront(warnings, api.WarnDisk)

	var groups []*group
	for _, warning := range warnings {
		origin := originIn(status, warning)
		i := slices.IndexFunc(groups, func(g *group) bool { return g.explains(warning) })
		if i < 0 && origin != (api.Origin{}) {
			i = slices.IndexFunc(groups, func(g *group) bool { return g.origin == origin })
		}
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{origin: origin})
		}
		groups[i].warnings = append(groups[i].warnings, warning)
	}
	return groups
}

// moveToFront returns the warnings of one kind, followed by the others.
func moveToFront(warnings []api.Warning, kind api.WarningKind) []api.Warning {
	var front, others []api.Warning
	for _, warning := range warnings {
		if warning.Kind == kind {
			front = append(front, warning)
		} else {
			others = append(others, warning)
		}
	}
	return append(front, others...)
}

// originIn returns the origin of a warning, given the other warnings of its status.
func originIn(status api.Status, warning api.Warning) api.Origin {
	origin := originOf(warning)
	isLeaderless := slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool { return isAboutLeader(w.Kind) })
	hasDiskFailure := slices.ContainsFunc(status.TypedWarnings, isOwnDisk)
	hasLostLeader := !hasDiskFailure && slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool {
		return originOf(w).Kind == api.OriginLeader
	})
	isOwnFault := warning.Kind == api.WarnFault && slices.Contains(warning.Nodes, status.Name)
	lastContact := time.Now().Add(-status.Staleness)
	isNewImportFailure := isImportFailure(warning) && warning.Since.After(lastContact)
	switch {
	case origin.Kind == api.OriginCopiesBehind:
		return origin
	case warning.Kind == api.WarnFallback && warning.Impact == api.ImpactDeferred:
		return failingDatabaseOf(status, warning.Table)
	case hasDiskFailure && origin.Kind == api.OriginDatabase:
		return origin // Free space does not bring a database back.
	case hasDiskFailure && (origin.Kind == api.OriginLeader && warning.Kind != api.WarnRefused || warning.Setting == "data_dir"):
		return api.Origin{Kind: api.OriginDisk}
	case hasDiskFailure && (isNewImportFailure || slices.Contains(warning.Nodes, status.Name) && warning.Kind == api.WarnTask):
		return api.Origin{Kind: api.OriginDisk}
	case isOwnFault && hasLostLeader && origin.Kind != api.OriginDisk:
		return api.Origin{Kind: api.OriginLeader} // The leader knows why it does not reach this node.
	case isLeaderless && !hasDiskFailure && (origin.Kind == api.OriginMembers || isNewImportFailure):
		// Members that are down are why there is no leader, and without a leader no import can commit.
		return api.Origin{Kind: api.OriginLeader}
	default:
		return origin
	}
}

// failingDatabaseOf returns the database of a Postfix table if the status reports its failure, and otherwise the zero value.
func failingDatabaseOf(status api.Status, table string) api.Origin {
	for _, dependency := range status.Dependencies {
		database := api.Origin{Kind: api.OriginDatabase, Name: dependency.Without}
		hasTable := slices.ContainsFunc(dependency.Obstacles, func(o api.Obstacle) bool { return o.Table == table })
		if hasTable && slices.ContainsFunc(status.TypedWarnings, func(w api.Warning) bool { return w.Origin == database }) {
			return database
		}
	}
	return api.Origin{}
}

func isImportFailure(warning api.Warning) bool {
	return warning.Kind == api.WarnTask && warning.Table != "" && !isMirrorFailure(warning)
}

func isMirrorFailure(warning api.Warning) bool {
	return warning.Kind == api.WarnTask && warning.Setting == "mirror"
}

// isLostMigration recognizes the warning about a migrated relay that defers mail, for example because its master.cf was restored.
func isLostMigration(warning api.Warning) bool {
	return warning.Kind == api.WarnAdoptedFile && warning.Table == "" && warning.Impact == api.ImpactDeferred
}

func isOwnDisk(warning api.Warning) bool {
	return warning.Kind == api.WarnDisk
}

// originOf returns the origin that follows from a warning alone.
func originOf(warning api.Warning) api.Origin {
	switch {
	case isAboutLeader(warning.Kind):
		return api.Origin{Kind: api.OriginLeader}
	case isOwnDisk(warning):
		return api.Origin{Kind: api.OriginDisk}
	case warning.Kind == api.WarnUnreachable, warning.Kind == api.WarnQuorumAtRisk:
		return api.Origin{Kind: api.OriginMembers}
	case warning.Kind == api.WarnMissingTable:
		return api.Origin{Kind: api.OriginMissingTables}
	default:
		return warning.Origin
	}
}

// isAboutLeader reports whether a kind of warning says that this node has no leader.
func isAboutLeader(kind api.WarningKind) bool {
	return kind == api.WarnNoLeader || kind == api.WarnRefused || kind == api.WarnRejoining || kind == api.WarnNoCluster
}

// explains reports whether a warning is a consequence of what the group already has.
func (g *group) explains(warning api.Warning) bool {
	switch {
	case warning.Kind == api.WarnStaleTable && warning.Table != "":
		return g.has(func(w api.Warning) bool { return isImportFailure(w) && w.Table == warning.Table })
	case warning.Kind == api.WarnTask && len(warning.Nodes) > 0 && warning.Origin.Kind != api.OriginDatabase:
		return g.origin == api.Origin{Kind: api.OriginDisk, Name: warning.Nodes[0]} // A node that cannot write cannot synchronize a table.
	case warning.Kind == api.WarnDeniedTable, warning.Kind == api.WarnFallback && warning.Impact == api.ImpactDeferred:
		return g.has(func(w api.Warning) bool { return w.LacksPassthrough })
	case isLostMigration(warning):
		return g.has(func(w api.Warning) bool {
			return w.Kind == api.WarnDisconnected && slices.Equal(w.Nodes, warning.Nodes)
		})
	case warning.Kind == api.WarnStaleRejects:
		return g.has(func(w api.Warning) bool { return w.Kind == api.WarnStaleTable })
	case warning.Kind == api.WarnRejectedPeer:
		return g.has(func(w api.Warning) bool { return w.Kind == api.WarnRefused })
	case warning.Kind == api.WarnDiscarded:
		return g.has(func(w api.Warning) bool { return w.Kind == api.WarnRejoining })
	case warning.Kind == api.WarnFewVoters:
		return g.has(func(w api.Warning) bool { return w.Kind == api.WarnUnreachable || w.Kind == api.WarnFault })
	case listsFallbacksInUse(warning):
		return g.origin.Kind == api.OriginDatabase
	default:
		return false
	}
}

// fault returns what the leader has found wrong with a member, if the group has that.
func (g *group) fault() (found api.Warning, exists bool) {
	i := slices.IndexFunc(g.warnings, func(w api.Warning) bool { return w.Kind == api.WarnFault })
	if i < 0 {
		return api.Warning{}, false
	}
	return g.warnings[i], true
}

func (g *group) has(matches func(api.Warning) bool) bool {
	return slices.ContainsFunc(g.warnings, matches)
}

// listsFallbacksInUse recognizes the one warning about fallback copies that does not concern a single table.
func listsFallbacksInUse(warning api.Warning) bool {
	return warning.Kind == api.WarnFallback && warning.Table == ""
}
