package tables

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// This file presents one network of a cidr table as one item, whether its rule is stored as an item or as a line of the text.

// textOf returns the text of a pattern table: the rules that were imported, without the single networks that precede them.
func textOf(table *fsm.Table) []byte {
	return pattern.Text(table.After(nil))
}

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

// withoutText is the inverse of changeset.ItemOfNetwork. A rule of the text needs an item only for its note.
func withoutText(item dict.Item) dict.Item {
	if item.Permanent.Rank == 0 && item.Permanent.Note == "" {
		return item.WithPermanent(nil)
	}
	return item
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
	table, _ := n.FSM().State().Table(name)
	return changeset.ItemOfKey(table, key)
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
		return changeset.ItemOfNetwork(table, network)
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

// withRuleNotes returns an imported cidr table in which the rules of the text have the notes that their networks had before.
func withRuleNotes(imported, before *fsm.Table) *fsm.Table {
	editor := imported.EditItems()
	notes := map[string]string{}
	for network, item := range before.AnnotatedItems() {
		if item.Permanent.Note != "" {
			notes[string(network)] = item.Permanent.Note
		}
	}
	if len(notes) == 0 {
		return editor.Table()
	}
	var network []byte
	for rule := range pattern.NetworkRules(textOf(imported)) {
		network = pattern.AppendNetwork(network[:0], rule.Network)
		note := notes[string(network)]
		if note == "" {
			continue
		}
		item := editor.Item(network)
		item.Permanent = dict.Layer{Value: []byte(rule.Result), Note: note}
		editor.Set(network, item)
		delete(notes, string(network)) // Only the first rule of a network counts.
	}
	return editor.Table()
}
