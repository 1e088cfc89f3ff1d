package plan

// During an outage, postraft defers an unknown recipient by failing the last lookup of Postfix's search. It cannot do that if a parameter
// ends with a watched file, which Postfix reads itself. So a migration appends an empty raft table, called a last table:
//
//	relay_recipient_maps = proxy:raft:recipients, hash:/var/lib/mailman3/data/postfix_lmtp, proxy:raft:last_relay_recipient
//
// The table is appended to the baseline, as if main.cf had it already. The rest of the plan then treats it like any raft table of an
// earlier migration: it is approved in proxy_read_maps, mirrored for virtual(8), and tested before Postfix depends on it.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
)

// AddLastTables appends a last table to each parameter that needs one after the migration of the given tables. Call it after
// KeepWatchedInUse. A second call with the same tables changes nothing.
func (p *Plan) AddLastTables(tables []*Table) error {
	hasWatchedFile := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.WatchedFor != "" })
	if !hasWatchedFile || p.Observed.RejectsStaleRecipients() {
		return nil
	}
	wanted := p.Wanted(tables)
	without, err := p.deriveStaleRule(wanted)
	if err != nil {
		return err
	}
	names := map[string]string{} // of the last tables, by parameter
	for _, gap := range without.Gaps {
		if gap.NeedsLastTable && p.endsWithWatchedFile(gap.Parameter) && names[gap.Parameter] == "" {
			names[gap.Parameter] = p.unusedLastTableName(gap.Parameter)
			wanted.Values[gap.Parameter] = withLastTable(wanted.Values[gap.Parameter], names[gap.Parameter])
		}
	}

	// A last table does not always help. With "canonical_maps = $virtual_alias_maps", its failure would defer valid mail too.
	with, err := p.deriveStaleRule(wanted)
	if err != nil {
		return err
	}
	for _, param := range slices.Sorted(maps.Keys(names)) {
		if _, helps := with.Rule.Deciders[dict.RaftType+":"+names[param]]; helps {
			p.appendLastTable(param, names[param])
		}
	}
	return nil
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

// endsWithWatchedFile reports whether the last table of a parameter is a watched file, or a unionmap or pipemap that has one.
func (p *Plan) endsWithWatchedFile(param string) bool {
	words := dict.Words(p.Settings.Value(param))
	words = slices.DeleteFunc(words, func(word string) bool { return p.IsLastTable(strings.TrimPrefix(word, observe.RaftPrefix)) })
	if len(words) == 0 {
		return false
	}
	lastNames := maincf.Names(words[len(words)-1])
	return slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.WatchedFor != "" && lastNames[t.Name.String()] })
}

// unusedLastTableName returns the name for a parameter's new last table. An empty table of another relay can be shared, but one with
// entries would make Postfix accept additional recipients.
func (p *Plan) unusedLastTableName(param string) string {
	for number := 1; ; number++ {
		name := stale.LastTableName(param, number)
		info, exists := p.Observed.Agent.Table(name)
		isEmpty := !exists || info.Entries == 0 && info.Type == dict.TypeHash
		isUsedHere := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.AnsweredBy() == name || t.WatchedFor == name })
		if isEmpty && !isUsedHere && p.IsLastTable(name) {
			return name
		}
	}
}

// withLastTable returns a list with a raft table after its last word. A comma at the end of the list stays there, so that a revert
// restores the exact text.
func withLastTable(list, raftTable string) string {
	end := len(strings.TrimRight(list, dict.Separators))
	return list[:end] + ", " + observe.RaftPrefix + raftTable + list[end:]
}

// appendLastTable adds a last table to the baseline and to p.Tables. The offsets of the existing uses remain valid, because the new word
// follows them all.
func (p *Plan) appendLastTable(param, raftTable string) {
	parameter := p.Settings.Parameter(param)
	previous := parameter.Raw
	p.Settings.Set(parameter, withLastTable(previous, raftTable))

	found := p.Scan()
	name := dict.Name{Type: dict.RaftType, Map: raftTable}
	t := newTable(name, found.Named(name.String()).Uses...)
	p.decide(t)
	p.upgradeRaftTable(t, dict.TypeHash)
	lacksMirror := t.Mirror == "" && slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.RequiresMirror })
	if lacksMirror {
		p.Settings.Set(parameter, previous) // virtual(8) could not open the table, and would defer valid mail.
		return
	}

	// The next run finds the tables in the order of the scan. It must derive the same overrides, whose text depends on that order.
	position := map[dict.Name]int{}
	for i, table := range found {
		position[table.Name] = i
	}
	p.Tables = append(p.Tables, t)
	slices.SortStableFunc(p.Tables, func(a, b *Table) int { return position[a.Name] - position[b.Name] })

	p.appendedTables = append(p.appendedTables, t)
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
