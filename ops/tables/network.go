package tables

import (
	"bytes"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// This file writes single networks of a cidr table.
//
// Such a table has two parts. Its text holds the imported rules, in their order. The networks that were written one by one are items,
// and precede the text: the higher the rank of an item, the earlier it matches. Rank 0 marks a rule that is in the text.
//
// Invariant: a permanent rule that exists keeps its place, and a new rule precedes all others. So a new network becomes an item with the
// highest rank, and a network that the text already has is changed there. A temporary rule counts as new when its value or its expiry
// changes, or when a permanent rule is added underneath it.

func (op *WriteEntry) planNetwork(p *Plan, table *fsm.Table) error {
	if p.MayBeStale() {
		return fsm.ErrConflict // A new rule must outrank all that were acknowledged before.
	}
	network, err := op.network()
	if err != nil {
		return err
	}
	key := pattern.AppendNetwork(nil, network)

	// Reading the text takes long in a large table. Temporary writes, such as bans, are frequent and do without it.
	before := table.Item(key)
	if op.mayChangePermanent() {
		before = changeset.ItemOfNetwork(table, network)
	}
	// The rank exceeds the raft index, and also the ranks of a table that was restored from another cluster.
	newRank := max(p.state.Index, table.TopRank()) + 1
	after := op.assignRanks(before, op.apply(before, op.Value), newRank)
	p.result.Found = op.finds(before)
	p.result.Tag = fsm.TagOf(after)

	change := fsm.NewChange(key, before, after)
	if !op.rewritesText(before, after) {
		p.addNetwork(op.Table, change)
		return nil
	}
	text := pattern.RewriteNetwork(textOf(table), network, after.Permanent.Value)
	return p.addNetworkWithText(op.Table, change, text)
}

// mayChangePermanent reports whether the write can concern the permanent value of its key.
func (op *WriteEntry) mayChangePermanent() bool {
	isTemporary := !op.Expires.IsZero() || op.OnlyTemporary
	return !isTemporary || op.DropPermanent
}

// rewritesText reports whether the write, which turns the item before into after, must also be made in the text.
func (op *WriteEntry) rewritesText(before, after dict.Item) bool {
	if op.Value == nil && !op.OnlyTemporary {
		return true // The item may hide a rule of the text for the same network, which its deletion must not uncover.
	}
	isInText := before.Permanent.Value != nil && before.Permanent.Rank == 0
	return isInText && !bytes.Equal(before.Permanent.Value, after.Permanent.Value)
}

// network validates the key and the value as the parts of a rule.
func (op *WriteEntry) network() (netip.Prefix, error) {
	// Anything that is not even meant as an address, such as a line number, fails as in the other pattern tables.
	if !bytes.ContainsAny(op.Key, ".:") {
		return netip.Prefix{}, op.noNetworkError(fmt.Errorf("%w, except by networks such as 192.0.2.0/24", readOnlyError(op.Table)))
	}
	network, err := pattern.ParseNetwork(string(op.Key))
	if err != nil {
		return netip.Prefix{}, op.noNetworkError(fmt.Errorf("table %s: %w", op.Table, err))
	}
	if op.Value == nil {
		return network, nil
	}
	if err := pattern.CheckResult(pattern.AppendNetwork(nil, network), op.Value); err != nil {
		return netip.Prefix{}, summarizedError{
			error: fmt.Errorf("table %s: %w", op.Table, err),
			cause: "the value is not valid as the result of a cidr rule",
			hint:  "give one line of text, without white space at its ends",
		}
	}
	return network, nil
}

// noNetworkError adds a summary to the error for a key that a cidr table cannot have.
func (op *WriteEntry) noNetworkError(err error) error {
	hint := "give an address such as 192.0.2.7, or a network such as 192.0.2.0/24"
	if prefix, parseErr := netip.ParsePrefix(string(op.Key)); parseErr == nil && prefix != prefix.Masked() {
		hint = fmt.Sprintf("you may mean %s or %s", prefix.Masked(), prefix.Addr())
	}
	return summarizedError{
		error: err,
		cause: fmt.Sprintf("the key %.200q is not a network, which the cidr table %s needs", op.Key, op.Table),
		hint:  hint,
	}
}

// assignRanks returns after, the item that the write produces, with ranks from newRank up for the rules that are new.
func (op *WriteEntry) assignRanks(before, after dict.Item, newRank uint64) dict.Item {
	hadPermanent := before.Permanent.Value != nil
	if !after.IsTemporary() {
		if op.Value != nil && !hadPermanent {
			after.Permanent.Rank = newRank
		}
		return after
	}

	isSameTemporary := bytes.Equal(before.Temporary.Value, after.Temporary.Value) && before.Expires.Equal(after.Expires)
	switch {
	case after.Permanent.Value != nil && !hadPermanent:
		// A permanent rule is added underneath a temporary one, which must still match first.
		after.Permanent.Rank = newRank
		after.Temporary.Rank = newRank + 1
	case isSameTemporary:
		// The write changes only a note, or the permanent value underneath.
		after.Temporary.Rank = before.Temporary.Rank
	default:
		// The temporary rule is new, or has another value or expiry.
		after.Temporary.Rank = newRank
	}
	return after
}

// addNetwork adds a change of one network that leaves the text as it is. The items of the change may include the rule in the text.
func (p *Plan) addNetwork(name string, change fsm.Change) {
	table := p.addEdit(name, slices.Values([]fsm.Change{change}))
	table.payload.Writes = p.storedItemChange(name, change)
}

// addNetworkWithText adds a change of one network after which the table has the given text.
func (p *Plan) addNetworkWithText(name string, change fsm.Change, text []byte) error {
	lines, err := changeset.Pack(p.node.Memory, pattern.Entries(text))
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

	// The commit replaces the whole text, but people are shown the one network instead of the lines that differ.
	table := p.addRules(name, editor.Table(), p.storedItemChange(name, change))
	table.changes = slices.Values([]fsm.Change{change})
	p.dependOnKey(name, change.Key)
	return nil
}

// storedItemChange yields the part of a network's change that is stored as an item and not in the text, if there is one.
func (p *Plan) storedItemChange(name string, change fsm.Change) iter.Seq[fsm.Change] {
	stored := fsm.NewChange(change.Key, p.Peek(name).Item(change.Key), withoutText(change.NewItem()))
	return changeset.Filter(slices.Values([]fsm.Change{stored}), changeset.IsEffective)
}
