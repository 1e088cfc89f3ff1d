package adopted

import (
	"fmt"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/source"
)

// The original of an SQL or LDAP table has no entries, but a password and a query. The agent reads a copy of it, so an edit of the
// original has no effect until a repeated migration takes it over. See source.Copy for how the edit is noticed.

// copyFindingsLocked returns a finding for each original of a migrated instance that has an edit which its copy lacks.
func (m *Monitor) copyFindingsLocked(instances []instance) []finding {
	var findings []finding
	for _, in := range instances {
		if !slices.Contains(m.migrated, in.dir) {
			continue
		}
		tables := in.tablesByOriginal()
		for _, original := range slices.Sorted(maps.Keys(tables)) {
			name, err := dict.ParseName(original)
			if err == nil && (source.Copy{Kind: name.Type, Original: name.Map}).IsOutdated() {
				findings = append(findings, m.copyFinding(tables[original], name.Map, in.dir))
			}
		}
	}
	return findings
}

// tablesByOriginal returns the raft table that has replaced each type:name.
func (in instance) tablesByOriginal() map[string]string {
	tables := map[string]string{}
	maps.Copy(tables, in.record.Aliases)
	for _, x := range in.record.ActiveReplacements() {
		tables[in.live.OriginalOf(x).String()] = x.RaftTable
	}
	return tables
}

func (m *Monitor) copyFinding(table, original, configDir string) finding {
	return finding{
		Table:   table,
		Summary: fmt.Sprintf("%s has changed since it was copied for the source of table %s", original, table),
		Details: fmt.Sprintf("the agent reads %s, which may lack a new password or query", original+source.CopySuffix),
		Advice:  fmt.Sprintf(`to take the edit over, run "%s" on that relay`, m.adoptCommand(configDir, "--repair")),
	}
}
