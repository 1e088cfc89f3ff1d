package plan

// During an outage, postraft defers an unknown recipient by failing the final lookup of Postfix's search. It cannot do that if a parameter
// ends with a watched file, which Postfix reads itself. So a migration appends an empty raft table as a sentinel, called a last table:
//
//	relay_recipient_maps = proxy:raft:recipients, hash:/var/lib/mailman3/data/postfix_lmtp, proxy:raft:last_relay_recipient
//
// chooseLastTables says which parameters need one. This file adds each to the plan's copy of main.cf, as if an earlier migration had put it
// there. The rest of the plan thus needs no special case: it approves the table in proxy_read_maps, mirrors it for virtual(8), and tests it.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
)

// AddLastTables appends a last table to each parameter that needs one after the migration of the given tables. Call it after
// KeepWatchedInUse, once it is known which files are watched. A second call with the same tables changes nothing.
func (p *Plan) AddLastTables(migrated []*Table) {
	for _, last := range p.chooseLastTables(migrated) {
		p.appendLastTable(last)
	}
}

// appendLastTable adds a last table to p.Settings and p.Tables, unless some daemon would be unable to open it. Only a scan of the changed
// settings shows which daemons open it, so the parameter is changed first, and restored if necessary.
func (p *Plan) appendLastTable(last lastTable) {
	parameter := p.Settings.Parameter(last.param)
	previous := parameter.Raw
	p.Settings.Set(parameter, withLastTable(previous, last.raftTable)) // The other tables keep their offsets, because they precede it.

	t := p.planLastTable(last.raftTable)
	if lacksRequiredMirror(t) {
		p.Settings.Set(parameter, previous)
		return
	}
	p.Tables = p.sortedAsScanned(append(p.Tables, t))
	p.appendedTables = append(p.appendedTables, t)
}

// planLastTable returns the Table for a last table that p.Settings mentions, with a mirror if it needs one and can get one.
func (p *Plan) planLastTable(raftTable string) *Table {
	name := dict.Name{Type: dict.RaftType, Map: raftTable}
	uses := p.Scan().Named(name.String()).Uses
	t := newTable(name, uses...)
	p.decide(t)
	p.upgradeRaftTable(t, dict.TypeHash)
	return t
}

// lacksRequiredMirror reports whether a daemon such as virtual(8) would fail to open a raft table, and would defer valid mail.
func lacksRequiredMirror(t *Table) bool {
	return t.Mirror == "" && slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.RequiresMirror })
}

// sortedAsScanned returns tables in the order in which the next run of adopt will find them. The text of the options -o in master.cf
// depends on the order of p.Tables, so with any other order the next run would rewrite those options.
func (p *Plan) sortedAsScanned(tables []*Table) []*Table {
	position := map[dict.Name]int{}
	for i, found := range p.Scan() {
		position[found.Name] = i
	}
	return slices.SortedStableFunc(slices.Values(tables), func(a, b *Table) int { return position[a.Name] - position[b.Name] })
}

// withLastTable returns a list with a raft table after its final word. A comma at the end of the list stays there, so that a revert
// restores the exact text.
func withLastTable(list, raftTable string) string {
	end := len(strings.TrimRight(list, dict.Separators))
	return list[:end] + ", " + observe.RaftPrefix + raftTable + list[end:]
}

// MissingLastTables returns the last tables that Postfix uses after the migration, and that the cluster lacked when it was observed.
func (p *Plan) MissingLastTables() []string {
	var names []string
	for _, t := range p.Tables {
		if t.Name.Type == dict.RaftType && p.IsLastTable(t.MigratedTo) && !p.Observed.Agent.HasTable(t.MigratedTo) {
			names = append(names, t.MigratedTo)
		}
	}
	return names
}

// HasAppended reports whether a raft table is a last table that this plan adds to main.cf.
func (p *Plan) HasAppended(raftTable string) bool {
	return slices.ContainsFunc(p.appendedTables, func(t *Table) bool { return t.MigratedTo == raftTable })
}

// lastTableReasons returns a sentence for each last table that this plan adds to main.cf.
func (p *Plan) lastTableReasons() []string {
	var reasons []string
	for _, t := range p.appendedTables {
		reasons = append(reasons, fmt.Sprintf("the empty table %s is appended to %s, which ends with a watched file, so that "+
			"this relay defers unknown recipients during an outage, and does not reject them", t.MigratedTo, t.Uses[0].Parameter))
	}
	return reasons
}
