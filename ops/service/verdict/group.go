package verdict

// This file groups the warnings of a node by root cause, so that an operator sees one problem and not each of its symptoms.
//
// Suppose that a MySQL server is down. Three warnings then form one group:
//
//	warning                            what happens to it
//	cannot import the table aliases    it starts a group, whose origin is the MySQL server
//	cannot import the table domains    it joins the group, because it has the same origin (origin.go)
//	the table aliases is stale         it joins the group, because it is a symptom of the first warning (symptom.go)
//
// The warnings are grouped in one pass, so a cause must come before its symptoms.

import (
	"slices"

	"postraft/ops/api"
)

// A group is a list of warnings with one root cause. It is never empty.
type group struct {
	origin   api.Origin // the component that has failed; the zero value if it is unknown
	warnings []api.Warning
}

// groupWarnings returns the groups in the order of their first warnings.
func groupWarnings(status api.Status) []*group {
	warnings := withoutMirrorsOf(status.TypedWarnings, status.Missing)
	warnings = causesFirst(warnings)

	var groups []*group
	for _, warning := range warnings {
		origin := findOrigin(warning, status)
		g, found := findGroup(groups, warning, origin)
		if !found {
			g = &group{origin: origin}
			groups = append(groups, g)
		}
		g.warnings = append(g.warnings, warning)
	}
	return groups
}

// findGroup returns the group that contains the cause of a warning, or else the group with the same origin.
func findGroup(groups []*group, warning api.Warning, origin api.Origin) (*group, bool) {
	for _, g := range groups {
		if isSymptom(warning, g) {
			return g, true
		}
	}
	if origin == (api.Origin{}) {
		return nil, false // Two unknown origins need not be the same.
	}
	for _, g := range groups {
		if g.origin == origin {
			return g, true
		}
	}
	return nil, false
}

// withoutMirrorsOf drops the warnings about the mirrors of missing tables. A missing table has its own warning, and creating the table
// also repairs the mirror.
func withoutMirrorsOf(warnings []api.Warning, missingTables []string) []api.Warning {
	return slices.DeleteFunc(slices.Clone(warnings), func(w api.Warning) bool {
		return isMirrorFailure(w) && slices.Contains(missingTables, w.Table)
	})
}

// isMirrorFailure reports whether the node cannot write a mirror, which is a local file with the content of a replicated table.
func isMirrorFailure(warning api.Warning) bool {
	return warning.Kind == api.WarnTask && warning.Setting == "mirror"
}

// causesFirst moves two kinds of warning to the front, because a status may list them after their symptoms.
func causesFirst(warnings []api.Warning) []api.Warning {
	var disk, disconnected, others []api.Warning
	for _, warning := range warnings {
		switch warning.Kind {
		case api.WarnDisk: // A node that cannot write to its disk also loses its Raft leader.
			disk = append(disk, warning)
		case api.WarnDisconnected: // If Postfix is not connected to the node, its configuration is also reported as wrong.
			disconnected = append(disconnected, warning)
		default:
			others = append(others, warning)
		}
	}
	return slices.Concat(disk, disconnected, others)
}

// has reports whether any warning of the group matches.
func (g *group) has(matches func(api.Warning) bool) bool {
	return slices.ContainsFunc(g.warnings, matches)
}

// firstOfKind returns the first warning of the group that has the given kind.
func (g *group) firstOfKind(kind api.WarningKind) (api.Warning, bool) {
	for _, warning := range g.warnings {
		if warning.Kind == kind {
			return warning, true
		}
	}
	return api.Warning{}, false
}

func (g *group) hasKind(kind api.WarningKind) bool {
	_, found := g.firstOfKind(kind)
	return found
}
