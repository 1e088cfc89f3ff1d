package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// This file carries temporary values from a table to its replica in another cluster. They are temporary there too, so they end on time
// even if the connection is down by then.
//
// The replica may also have temporary values of its own, which take precedence. It tells the two kinds apart by their notes.

// copiedNote returns the note of a copied value. A write inherits the note of the value that it replaces, so the note names the
// expiry, and no longer fits once somebody has written another.
func copiedNote(expires time.Time) string {
	return "copied from the source, until " + expires.UTC().Format(time.RFC3339)
}

// isCopied reports whether the temporary value of an item has come from another cluster.
func isCopied(item dict.Item) bool {
	return item.IsTemporary() && item.Temporary.Note == copiedNote(item.Expires)
}

// AltersCopiedValue reports whether a change ends or edits a copied value, which the next step would undo.
func AltersCopiedValue(change fsm.Change) bool {
	after := change.NewItem()
	return isCopied(change.OldItem()) && (!after.IsTemporary() || isCopied(after))
}

// temporaryToCopy returns Step.Temporary for a version of a table.
func (o Original) temporaryToCopy(memory *budget.Reservation, table *fsm.Table) (*packed.Table, error) {
	if table.TemporaryLen() == 0 || o.Owner != nil && dict.IsPattern(table.Type) {
		return &packed.Table{}, nil
	}
	owns := o.owner()
	temporary, err := changeset.Pack(memory, func(yield func(key, value []byte) bool) {
		for key, item := range table.AnnotatedItems() {
			if item.IsTemporary() && owns(key) && !yield(key, encodeTemporary(item.Temporary, item.Expires)) {
				return
			}
		}
	})
	if err != nil || table.Type != dict.TypeCIDR {
		return temporary, err
	}

	editor := temporary.Edit()
	for _, rule := range exceptionsIn(table) {
		editor.Put(pattern.AppendNetwork(nil, rule.network), encodeTemporary(rule.layer, rule.expires))
	}
	return editor.Table(), nil
}

// encodeTemporary returns an element of Step.Temporary. Notes stay in their cluster.
func encodeTemporary(layer dict.Layer, expires time.Time) []byte {
	layer.Note = ""
	return dict.Item{Temporary: layer, Expires: expires}.Encode()
}

// A networkRule is one layer of a network that precedes the text of a cidr table.
type networkRule struct {
	network netip.Prefix
	layer   dict.Layer
	expires time.Time // zero for a permanent rule
}

// exceptionsIn returns the permanent rules of a cidr table that precede an overlapping temporary rule, such as an address that was
// allowed while its network was banned. In a replica, the permanent rules are text, which all temporary rules precede. So the replica needs
// these rules as temporary ones too. Each is returned with the latest expiry among the rules that it overrides.
func exceptionsIn(table *fsm.Table) []networkRule {
	var temporary, permanent []networkRule
	for key, item := range table.AnnotatedItems() {
		network, _ := pattern.ParseNetwork(string(key)) // The state machine has verified it.
		if item.IsTemporary() {
			temporary = append(temporary, networkRule{network: network, layer: item.Temporary, expires: item.Expires})
		}
		if item.Permanent.Rank > item.Temporary.Rank {
			permanent = append(permanent, networkRule{network: network, layer: item.Permanent})
		}
	}

	// An exception can have exceptions itself, so the rules are visited from the lowest rank up, and each joins the temporary ones.
	slices.SortFunc(permanent, func(a, b networkRule) int { return cmp.Compare(a.layer.Rank, b.layer.Rank) })
	firstException := len(temporary)
	for _, rule := range permanent {
		for _, other := range temporary {
			if other.layer.Rank <= rule.layer.Rank && other.network.Overlaps(rule.network) && other.expires.After(rule.expires) {
				rule.expires = other.expires
			}
		}
		if !rule.expires.IsZero() {
			temporary = append(temporary, rule)
		}
	}
	return temporary[firstException:]
}

func (s Step) hasTemporaryValue(key []byte) bool {
	if s.Temporary == nil {
		return false
	}
	_, found := s.Temporary.Get(key)
	return found
}

// TemporaryChanges returns the changes that give a table the temporary values of the step, ordered by key.
func TemporaryChanges(s Step, table *fsm.Table, now time.Time) ([]fsm.Change, error) {
	if s.Temporary == nil {
		return nil, nil
	}
	var changes []fsm.Change
	for key, encoded := range s.Temporary.After(nil) {
		before := table.Item(key)
		if before.IsTemporary() && !isCopied(before) {
			continue
		}
		sent, err := dict.DecodeItem(encoded)
		if err != nil {
			return nil, err
		}
		after := before
		after.Expires = sent.Expires.Add(s.ClockOffset)
		after.Temporary = dict.Layer{Value: sent.Temporary.Value, Note: copiedNote(after.Expires), Rank: sent.Temporary.Rank}
		// A value that has expired here must not return because the sender has yet to end it.
		if after.Equal(before) || !before.IsTemporary() && !after.Expires.After(now) {
			continue
		}
		if err := changeset.CheckTemporary(table.Type, key, after); err != nil {
			return nil, fmt.Errorf("a temporary value from the other cluster: %w", err)
		}
		changes = append(changes, fsm.NewChange(bytes.Clone(key), before, after))
	}

	for key, item := range table.AnnotatedItems() {
		// A value that is due is left to the local leader, whose commits would otherwise conflict with this one.
		if item.Expires.After(now) && !s.hasTemporaryValue(key) && isCopied(item) {
			changes = append(changes, fsm.NewChange(bytes.Clone(key), item, item.WithoutTemporary()))
		}
	}
	slices.SortFunc(changes, func(a, b fsm.Change) int { return bytes.Compare(a.Key, b.Key) })
	return changes, nil
}
