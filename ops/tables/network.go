package tables

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// This file writes single networks of a cidr table. A new network is an item that precedes the imported text. A network that the
// text already has is changed there, because its position among the other rules matters.

// itemKey returns the key under which a table holds an item. Only the networks of a cidr table have several spellings.
func itemKey(table *fsm.Table, key []byte) []byte {
	if table == nil || table.Type != dict.TypeCIDR {
		return key
	}
	network, err := pattern.ParseNetwork(string(key))
	if err != nil {
		return key
	}
	return pattern.AppendNetwork(nil, network)
}

// itemWithText returns the item of a network, completed by the rule that the text has for it.
func itemWithText(table *fsm.Table, network netip.Prefix) dict.Item {
	item := table.Item(pattern.AppendNetwork(nil, network))
	if item.Permanent.Rank > 0 {
		return item
	}
	return item.WithPermanent(pattern.FindNetwork(pattern.Text(table.After(nil)), network))
}

// withoutText is the inverse of itemWithText. A rule of the text needs an item only for its note.
func withoutText(item dict.Item) dict.Item {
	if item.Permanent.Rank == 0 && item.Permanent.Note == "" {
		return item.WithPermanent(nil)
	}
	return item
}

// planNetwork plans the write of one network. The plan's tables must be current, so that a new rule outranks all earlier ones.
func (op *WriteEntry) planNetwork(n Node, plan *Plan, table *fsm.Table) (*Plan, error) {
	// Anything that is not even meant as an address, such as a line number, fails as in the other pattern tables.
	if !bytes.ContainsAny(op.Key, ".:") {
		return nil, fmt.Errorf("%w, except by networks such as 192.0.2.0/24", readOnlyError(op.Table))
	}
	network, err := pattern.ParseNetwork(string(op.Key))
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", op.Table, err)
	}
	key := pattern.AppendNetwork(nil, network)
	if op.Value != nil {
		if err := pattern.CheckResult(key, op.Value); err != nil {
			return nil, fmt.Errorf("table %s: %w", op.Table, err)
		}
	}

	// A ban must not take longer in a long table, so it does not read the text.
	before := table.Item(key)
	if op.isConditional() || op.DropPermanent || op.Expires.IsZero() && !op.OnlyTemporary {
		before = itemWithText(table, network)
	}
	after, err := op.nextItem(plan, before)
	if err != nil {
		return nil, err
	}
	isInText := before.Permanent.Value != nil && before.Permanent.Rank == 0
	// A table that was restored from another cluster can have ranks above the index.
	topRank := max(plan.state.Index, table.TopRank()) + 1
	switch {
	case !op.Expires.IsZero():
		after.Temporary.Rank = topRank
	case op.Value != nil && before.Permanent.Value == nil:
		after.Permanent.Rank = topRank
	}

	// A rule that precedes the text can hide one in the text, which a deletion must not uncover.
	deletesAll := op.Value == nil && !op.OnlyTemporary
	if deletesAll || isInText && !bytes.Equal(before.Permanent.Value, after.Permanent.Value) {
		text := pattern.Text(table.After(nil))
		rewritten := pattern.RewriteNetwork(text, network, after.Permanent.Value)
		if !bytes.Equal(text, rewritten) {
			return op.planText(n, plan, rewritten, key, withoutText(after))
		}
	}
	change := fsm.NewChange(key, table.Item(key), withoutText(after))
	if change.IsEmpty() {
		plan.addTable(op.Table, noChanges)
	} else {
		n.planEdits(plan, []Edit{exactEdit(op.Table, change)})
	}
	return plan, nil
}

// planText plans to replace the text of a cidr table, and the item of one network.
func (op *WriteEntry) planText(n Node, plan *Plan, text, key []byte, item dict.Item) (*Plan, error) {
	lines, err := n.pack(pattern.Entries(text))
	if err != nil {
		return nil, err
	}
	table := plan.Peek(op.Table)
	editor := withItemsOf(fsm.DraftTable(lines, table.Type, table.Settings), table, allKeys).EditItems()
	editor.Set(key, item)
	next := editor.Table()

	plan.addWholeTable(op.Table, next)
	plan.commit = func(ctx context.Context) error {
		change := stagedChange{loads: []load{loadOf(op.Table, next)}, way: op.way, pinned: plan.pinned}
		result, err := n.commitStage(ctx, change, fsm.StageCommit{Restore: true, IfVersion: table.Version})
		plan.result.Index = result.Index
		return err
	}
	return plan, nil
}

func allKeys([]byte) bool {
	return true
}

// addTextEvents adds the changes of a cidr table's text that have concerned one network to the history of that network.
func (n Node) addTextEvents(history *fsm.KeyHistory, state *fsm.State, name string, key []byte) {
	network, err := pattern.ParseNetwork(string(key))
	if err != nil {
		return
	}
	itemIn := func(table *fsm.Table) dict.Item {
		if table == nil || table.Type != dict.TypeCIDR {
			return dict.Item{}
		}
		return itemWithText(table, network)
	}

	records, _ := n.FSM().History().Records(state, name)
	for _, record := range records {
		if !record.Whole || record.Way == fsm.WayRename {
			continue
		}
		after, known := n.FSM().History().At(state, name, record.Index)
		record.Change = fsm.NewChange(pattern.AppendNetwork(nil, network), itemIn(record.Before), itemIn(after))
		position, isListed := slices.BinarySearchFunc(history.Events, record.Index, func(event Event, index uint64) int {
			return cmp.Compare(event.Index, index)
		})
		if !known || isListed || record.IsEmpty() {
			continue
		}
		history.Events = slices.Insert(history.Events, position, record)
		if history.Newest == nil || history.Newest.Index < record.Index {
			history.Newest = new(record)
		}
	}
}

// ruleNotes returns the notes of a cidr table's permanent rules, by network. table may be nil, or of another type.
func ruleNotes(table *fsm.Table) map[string]string {
	if table == nil || table.Type != dict.TypeCIDR {
		return nil
	}
	notes := map[string]string{}
	for key, item := range table.AnnotatedItems() {
		if item.Permanent.Note != "" {
			notes[string(key)] = item.Permanent.Note
		}
	}
	return notes
}

// withRuleNotes returns a cidr table with notes on the rules of its text.
func withRuleNotes(table *fsm.Table, notes map[string]string) *fsm.Table {
	editor := table.EditItems()
	for rule := range pattern.NetworkRules(pattern.Text(table.After(nil))) {
		key := pattern.AppendNetwork(nil, rule.Network)
		item := editor.Item(key)
		if note := notes[string(key)]; note != "" && item.Permanent.Value == nil {
			item.Permanent = dict.Layer{Value: []byte(rule.Result), Note: note}
			editor.Set(key, item)
		}
	}
	return editor.Table()
}

// matchedItem returns the item that has answered a lookup.
func matchedItem(table *fsm.Table, key []byte, match pattern.Match) dict.Item {
	if !match.Found || !table.HasMetadata() {
		return dict.PlainItem(match.Value)
	}
	if table.Type != dict.TypeCIDR {
		return table.Item(key)
	}
	item := table.Item(itemKey(table, []byte(strings.Fields(match.Rule)[0])))
	if !bytes.Equal(item.Current().Value, match.Value) {
		return dict.PlainItem(match.Value) // a rule for the same network inside an IF
	}
	return item
}

// Item returns everything that a table holds for a folded key. For a cidr table, the key is a network and not an address to look up.
func (n Node) Item(name string, key []byte) dict.Item {
	table, exists := n.FSM().State().Table(name)
	if !exists || table.Type != dict.TypeCIDR {
		return table.Item(key)
	}
	network, err := pattern.ParseNetwork(string(key))
	if err != nil {
		return dict.Item{}
	}
	return itemWithText(table, network)
}
