package tables

// This file finds who has last changed what a lookup has found. A pattern table has its rules in one text, which each import replaces. So
// the author of a rule is that of the newest change before which the text lacked the rule.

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
	events, completeAfter := n.FSM().History().Records(state, e.Table)
	words := strings.Fields(e.Rule)
	switch {
	case !dict.IsPattern(e.Type):
		events = n.keyHistory(state, e.Table, []byte(e.Asked)).Events
	case len(words) > 0 && e.Line == 0: // It is a network that was put on its own.
		events = n.keyHistory(state, e.Table, []byte(words[0])).Events
	case len(words) > 0:
		events = untilRuleWasAdded(events, words)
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
		if event.Whole && event.Way != fsm.WayRename && !hasRule(event.Before, rule) {
			return events[:i+1]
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
