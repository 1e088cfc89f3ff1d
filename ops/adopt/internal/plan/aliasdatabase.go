package plan

// newaliases(1) rebuilds the databases that alias_database names, and fails at a raft table. Debian spells the file out there, but
// many sites refer to the parameter that the migration changes:
//
//	alias_maps = hash:/etc/aliases
//	alias_database = $alias_maps
//
// Packages and list managers run newaliases, and fail with it. So such a reference is replaced by the original tables. Like every
// override, that is recorded, and undone in a revert.

import (
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// keepAliasDatabase gives alias_database the original tables in place of raft tables and mirrors. One whose original is unknown is
// left out. replacements are those of this migration, which the record does not have yet.
func (o *overrider) keepAliasDatabase(replacements []migration.Replacement) {
	record := o.plan.Record.Clone()
	for _, replacement := range replacements {
		record.AddReplacement(replacement)
	}
	parameter := o.plan.Settings.Parameter("alias_database")

	var tables []string
	isChanged := false
	for _, table := range dict.Words(o.expand("", o.rawValue(parameter))) {
		raftTable := o.raftTableBehind(table)
		if raftTable == "" {
			tables = append(tables, strings.ReplaceAll(table, "$", "$$"))
			continue
		}
		isChanged = true
		if original := record.OriginalInAnyParameter("alias_maps", raftTable); original != "" {
			tables = append(tables, dict.TrimProxy(original))
		}
	}
	if isChanged {
		o.set(parameter, strings.Join(tables, ", "))
	}
}

// raftTableBehind returns the name of the raft table that a table is or mirrors, or "".
func (o *overrider) raftTableBehind(table string) string {
	if name, isRaft := strings.CutPrefix(table, observe.RaftPrefix); isRaft {
		return name
	}
	for _, t := range o.mirrored {
		if t.Mirror == table {
			return t.AnsweredBy()
		}
	}
	return ""
}
