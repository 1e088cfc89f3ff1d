package tables

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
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

// planNetwork plans the write of one network.
func (op *WriteEntry) planNetwork(p *Plan, table *fsm.Table) error {
	if p.MayBeStale() {
		return fsm.ErrConflict // A new rule must outrank all that were acknowledged before.
	}
	network, err := op.network()
	if err != nil {
		return err
	}

	// A ban must not take longer in a long table, so it does not read the text.
	readsText := op.DropPermanent || op.Expires.IsZero() && !op.OnlyTemporary
	before := table.Item(pattern.AppendNetwork(nil, network))
	if readsText {
		before = itemWithText(table, network)
	}
	p.result.Found = op.finds(before)
	// A table that was restored from another cluster can have ranks above the index.
	after := op.ranked(before, op.apply(before, op.Value), max(p.state.Index, table.TopRank())+1)
	p.result.Tag = fsm.TagOf(after)

	// A rule that precedes the text can hide one in the text, which a deletion must not uncover.
	deletesAll := op.Value == nil && !op.OnlyTemporary
	isInText := before.Permanent.Value != nil && before.Permanent.Rank == 0
	change := fsm.NewChange(pattern.AppendNetwork(nil, network), before, after)
	if deletesAll || isInText && !bytes.Equal(before.Permanent.Value, after.Permanent.Value) {
		text := pattern.RewriteNetwork(pattern.Text(table.After(nil)), network, after.Permanent.Value)
		return p.addNetworkWithText(op.Table, change, text)
	}
	p.addNetwork(op.Table, change)
	return nil
}

// network validates the key and the value as the parts of a rule.
func (op *WriteEntry) network() (netip.Prefix, error) {
	// Anything that is not even meant as an address, such as a line number, fails as in the other pattern tables.
	if !bytes.ContainsAny(op.Key, ".:") {
		return netip.Prefix{}, fmt.Errorf("%w, except by networks such as 192.0.2.0/24", readOnlyError(op.Table))
	}
	network, err := pattern.ParseNetwork(string(op.Key))
	if err == nil && op.Value != nil {
		err = pattern.CheckResult(pattern.AppendNetwork(nil, network), op.Value)
	}
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("table %s: %w", op.Table, err)
	}
	return network, nil
}

// ranked returns the item after the write with a rank for its new rule. A rule that exists keeps its place.
func (op *WriteEntry) ranked(before, after dict.Item, rank uint64) dict.Item {
	isSameTemporary := bytes.Equal(before.Temporary.Value, after.Temporary.Value) && before.Expires.Equal(after.Expires)
	switch {
	case after.IsTemporary() && after.Permanent.Value != nil && before.Permanent.Value == nil:
		after.Permanent.Rank = rank
		after.Temporary.Rank = rank + 1 // It must still cover the new rule.
	case after.IsTemporary() && isSameTemporary:
		after.Temporary.Rank = before.Temporary.Rank
	case after.IsTemporary():
		after.Temporary.Rank = rank
	case op.Value != nil && before.Permanent.Value == nil:
		after.Permanent.Rank = rank
	}
	return after
}

// addNetwork adds a change of one network that leaves the text as it is. The items of the change may include the rule in the text.
func (p *Plan) addNetwork(name string, change fsm.Change) {
	table := p.addEdit(name, slices.Values([]fsm.Change{change}))
	table.writtenKeys = p.storedNetwork(name, change)
}

// addNetworkWithText adds a change of one network after which the table has the given text.
func (p *Plan) addNetworkWithText(name string, change fsm.Change, text []byte) error {
	lines, err := p.node.pack(pattern.Entries(text))
	if err != nil {
		return err
	}
	before := p.Peek(name)
	if lines.Digest() == before.Digest() {
		p.addNetwork(name, change)
		return nil
	}
	editor := before.WithText(lines).EditItems()
	editor.Set(change.Key, withoutText(change.NewItem()))

	table := p.addReplacement(name, fsm.ActionText, editor.Table())
	table.changes = slices.Values([]fsm.Change{change})
	table.writtenKeys = p.storedNetwork(name, change)
	p.dependOnText(name)
	p.dependOnKey(name, change.Key)
	return nil
}

// storedNetwork yields what the change of a network means for the items that precede the text.
func (p *Plan) storedNetwork(name string, change fsm.Change) iter.Seq[fsm.Change] {
	stored := fsm.NewChange(change.Key, p.Peek(name).Item(change.Key), withoutText(change.NewItem()))
	return filter(slices.Values([]fsm.Change{stored}), isEffective)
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

// keepRuleNotes gives the rules in the text of an imported cidr table the notes that their networks had before. editor edits that table.
func keepRuleNotes(editor *fsm.ItemEditor, imported, before *fsm.Table) {
	notes := map[string]string{}
	for network, item := range before.AnnotatedItems() {
		if item.Permanent.Note != "" {
			notes[string(network)] = item.Permanent.Note
		}
	}
	if len(notes) == 0 {
		return
	}
	var network []byte
	for rule := range pattern.NetworkRules(pattern.Text(imported.After(nil))) {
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
	return itemOf(table, key)
}

// itemOf is Node.Item for one version of a table, which may be nil.
func itemOf(table *fsm.Table, key []byte) dict.Item {
	if table == nil || table.Type != dict.TypeCIDR {
		return table.Item(key)
	}
	network, err := pattern.ParseNetwork(string(key))
	if err != nil {
		return dict.Item{}
	}
	return itemWithText(table, network)
}
