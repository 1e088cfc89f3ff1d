package plan

// A last table is an empty raft table at the end of a parameter such as relay_recipient_maps. It lets postraft defer unknown recipients
// during an outage (lasttables.go). This file chooses the parameters that get one, and changes nothing in the plan:
//
//  1. proposeLastTables finds the parameters that end with a watched file, and whose unknown recipients postraft therefore cannot defer.
//  2. keepUsefulLastTables drops each proposal that would not help. For example, a last table in virtual_alias_maps is useless with
//     "canonical_maps = $virtual_alias_maps", because failing its lookups would defer valid mail too.
//
// Both steps ask deriveStaleRule how the agent would behave during an outage: the first without the new tables, and the second with them.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
)

// A lastTable is an empty raft table, and the parameter of main.cf to which it is to be appended.
type lastTable struct {
	param     string // such as relay_recipient_maps
	raftTable string // such as last_relay_recipient
}

// chooseLastTables returns the last tables that are needed after the migration of the given tables, sorted by parameter.
func (p *Plan) chooseLastTables(migrated []*Table) []lastTable {
	hasWatchedFile := slices.ContainsFunc(p.Tables, isWatchedFile)
	if !hasWatchedFile || p.Observed.RejectsStaleRecipients() {
		return nil
	}
	wanted := p.Wanted(migrated)
	proposals := p.proposeLastTables(wanted)
	return p.keepUsefulLastTables(wanted, proposals)
}

// proposeLastTables returns a last table for each parameter that lacks one in a wanted configuration, sorted by parameter.
func (p *Plan) proposeLastTables(wanted *Wanted) []lastTable {
	outage := p.deriveStaleRule(wanted)
	var params []string
	for _, gap := range outage.Gaps {
		if gap.NeedsLastTable && p.endsWithWatchedFile(gap.Parameter) {
			params = append(params, gap.Parameter)
		}
	}
	slices.Sort(params)

	var proposals []lastTable
	for _, param := range slices.Compact(params) {
		proposals = append(proposals, lastTable{param: param, raftTable: p.unusedLastTableName(param)})
	}
	return proposals
}

// keepUsefulLastTables returns the proposed tables whose lookups the agent would fail during an outage, if all of them were appended.
func (p *Plan) keepUsefulLastTables(wanted *Wanted, proposals []lastTable) []lastTable {
	trial := *wanted
	trial.Values = maps.Clone(wanted.Values)
	for _, proposal := range proposals {
		trial.Values[proposal.param] = withLastTable(trial.Values[proposal.param], proposal.raftTable)
	}
	outage := p.deriveStaleRule(&trial)

	var useful []lastTable
	for _, proposal := range proposals {
		_, defersRecipients := outage.Rule.Deciders[dict.RaftType+":"+proposal.raftTable]
		if defersRecipients {
			useful = append(useful, proposal)
		}
	}
	return useful
}

// endsWithWatchedFile reports whether the final word of a parameter is a watched file, or a unionmap or pipemap that contains one. It
// ignores the last tables that the parameter already has.
func (p *Plan) endsWithWatchedFile(param string) bool {
	var finalWord string
	for _, word := range dict.Words(p.Settings.Value(param)) {
		if !p.IsLastTable(strings.TrimPrefix(word, observe.RaftPrefix)) {
			finalWord = word
		}
	}
	isInFinalWord := maincf.Names(finalWord)
	return slices.ContainsFunc(p.Tables, func(t *Table) bool { return isWatchedFile(t) && isInFinalWord[t.Name.String()] })
}

// isWatchedFile reports whether Postfix reads a table from its file, while the agent copies that file into a raft table.
func isWatchedFile(t *Table) bool {
	return t.WatchedFor != ""
}

// unusedLastTableName returns the first available name in a series such as last_virtual_alias, last_virtual_alias_2. The search ends
// because only a table that exists, or that the configuration mentions, can occupy a name.
func (p *Plan) unusedLastTableName(param string) string {
	number := 1
	for !p.isAvailableAsLastTable(stale.LastTableName(param, number)) {
		number++
	}
	return stale.LastTableName(param, number)
}

// isAvailableAsLastTable reports whether a new last table may have a name. The empty table of another relay can be shared, but a table with
// entries would make Postfix accept additional recipients.
func (p *Plan) isAvailableAsLastTable(name string) bool {
	info, exists := p.Observed.Agent.Table(name)
	isEmptyHashTable := info.Entries == 0 && info.Type == dict.TypeHash
	if exists && !isEmptyHashTable {
		return false
	}
	isUsedHere := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.AnsweredBy() == name || t.WatchedFor == name })
	return !isUsedHere && p.IsLastTable(name) // IsLastTable is false if a migrated table of this relay has had the name.
}
