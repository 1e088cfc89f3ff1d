package tables

// This file finds the change in a table's history that has produced the answer to a lookup, so that "route" can name its author.
//
// The history has an event for each change of an entry. A pattern table, such as pcre or cidr, instead has its rules in one text, which each
// import replaces as a whole. The author of such a rule is that of the newest import before which the text lacked it. A cidr table can also
// have single networks beside its text, which were written with "put", and have events like any entry.

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
)

// LastChange returns the newest change of the entry or the rule that a lookup has found. For a pattern table and no Rule, it is the
// newest change of the table. The Event is zero if the history may lack that change.
func (n Node) LastChange(e Explanation) Event {
	state := n.FSM().State()
	events, completeAfter := n.FSM().History().Records(state, e.Table) // Changes before that raft index may have been evicted.
	words := strings.Fields(e.Rule)
	isSingleNetwork := len(words) > 0 && e.Line == 0 // A rule of the text has a line number.
	switch {
	case !dict.IsPattern(e.Type):
		events = n.keyHistory(state, e.Table, []byte(e.Asked)).Events
	case isSingleNetwork:
		network := words[0]
		events = n.keyHistory(state, e.Table, []byte(network)).Events
	case len(words) > 0:
		events = untilRuleWasAdded(events, words)
		if len(events) > 0 && e.Type == dict.TypeCIDR {
			events = orUntilPut(events, n.keyHistory(state, e.Table, []byte(words[0])).Events, words)
		}
	}
	if len(events) == 0 {
		return Event{}
	}
	newest := events[len(events)-1]
	if newest.Index < completeAfter {
		return Event{}
	}
	return newest
}

// untilRuleWasAdded returns the changes of a pattern table up to the one that has added a rule, or nil if the rule is older than all.
func untilRuleWasAdded(events []Event, rule []string) []Event {
	for i, event := range slices.Backward(events) {
		// A rename also makes a whole table appear under its new name, but adds no rule.
		replacesText := event.Whole && event.Way != fsm.WayRename
		if replacesText && !hasRule(event.Before, rule) {
			return events[:i+1]
		}
	}
	return nil
}

// orUntilPut returns the changes of a cidr table, of which the last has added a rule to the text. If that has only turned a single network
// into a line, as the import of an export does, it instead returns the changes of the network up to the one that has written its value.
func orUntilPut(ofTable, ofNetwork []Event, rule []string) []Event {
	imported := ofTable[len(ofTable)-1]
	if imported.Before == nil {
		return ofTable
	}
	isValue := func(value []byte) bool { return slices.Equal(strings.Fields(string(value)), rule[1:]) }
	if !isValue(imported.Before.Item(itemKey(imported.Before, []byte(rule[0]))).Permanent.Value) {
		return ofTable
	}
	for i, event := range slices.Backward(ofNetwork) {
		if event.Index < imported.Index && isValue(event.New) {
			return ofNetwork[:i+1]
		}
	}
	return nil
}

// hasRule reports whether the text of a table, which may be nil, has a line with the given words.
func hasRule(table *fsm.Table, rule []string) bool {
	if table == nil {
		return false
	}
	for line, err := range dict.LogicalLines(bytes.NewReader(textOf(table))) {
		if err == nil && slices.Equal(strings.Fields(string(line.Text)), rule) {
			return true
		}
	}
	return false
}
