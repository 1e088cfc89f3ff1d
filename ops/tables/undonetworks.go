package tables

// This file undoes the restore of a cidr table that has changed since. Package threeway decides the values of each network. What remains is
// the place of its rule, because the first matching rule wins; see network.go.
//
// A rule that a later change has written stays an item or a line of the text, as it is now. Any other rule returns in the form that it had
// before the restore. Items precede the text, so that can undo an order which a later import has chosen:
//
//	before the restore              imported since
//	10.0.0.0/8 REJECT (an item)     10.0.0.1 OK
//	                                10.0.0.0/8 REJECT
//
// The merge is then repeated with all items as lines of the text, which is what the import would have made of them without the restore.

import (
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/changeset"
	"postraft/ops/internal/threeway"
)

// A networkMerge is the result of undoing the restore of a cidr table.
type networkMerge struct {
	table *fsm.Table
	kept  []keptEntry
}

// mergeNetworks returns a cidr table as it is after the undo. The error is ErrChanged if the later changes cannot be merged.
func (p *Plan) mergeNetworks(part tablePart, reader *threeway.Reader) (networkMerge, error) {
	merge, keepsOrder, err := p.mergeNetworksOnce(part, reader)
	if err != nil || keepsOrder {
		return merge, err
	}
	part.before = withItemsInText(part.before)
	part.after = withItemsInText(part.after)
	merge, keepsOrder, err = p.mergeNetworksOnce(part, reader)
	if err != nil || keepsOrder {
		return merge, err
	}
	return networkMerge{}, changedError(part.name)
}

// mergeNetworksOnce merges the versions in the form that they have. keepsOrder is false if the result lacks an order that was chosen since.
func (p *Plan) mergeNetworksOnce(part tablePart, reader *threeway.Reader) (merge networkMerge, keepsOrder bool, err error) {
	versions, err := readVersions(part, reader)
	if err != nil {
		return networkMerge{}, false, err
	}
	editor := part.before.EditItems()
	hasLaterRule := map[string]bool{}
	for _, network := range versions.changedNetworks() {
		key := []byte(network)
		items := versions.of(key)
		outcome := part.later.Undo(key, items, p.now)
		editor.Set(key, withoutText(outcome.Item))
		if outcome.HasLaterPermanent {
			hasLaterRule[network] = true
		}
		if outcome.IsKept {
			merge.kept = append(merge.kept, newKeptEntry(part.name, key, items.Current.At(p.now), outcome.Item))
		}
	}
	text, err := p.mergeTexts(part, hasLaterRule)
	if err != nil {
		return networkMerge{}, false, err
	}
	merge.table = withoutExpired(editor.Table().WithText(text), p.now)
	if part.after.Digest() == part.current.Digest() {
		return merge, true, nil // Only an edit of the text can choose an order.
	}
	rules, err := p.compareRules(dict.TypeCIDR, part.after.Permanent(), part.current.Permanent(), merge.table.Permanent())
	if err != nil {
		return networkMerge{}, false, err
	}
	return merge, rules.KeepsTheirOrder(), nil
}

// changedNetworks returns the sorted networks that the restore or a later change has touched.
func (v partVersions) changedNetworks() []string {
	var networks []string
	for _, other := range []threeway.Version{v.before, v.current} {
		for network := range threeway.ChangedNetworks(v.after, other) {
			networks = append(networks, string(network))
		}
	}
	slices.Sort(networks)
	return slices.Compact(networks)
}

// mergeTexts returns the text from before the restore, with the current lines of the networks in hasLaterRule.
func (p *Plan) mergeTexts(part tablePart, hasLaterRule map[string]bool) (*packed.Table, error) {
	if len(hasLaterRule) == 0 && part.after.Digest() == part.current.Digest() {
		return part.before.Table, nil
	}
	rules, err := p.compareRules(dict.TypeCIDR, part.after.Table, part.current.Table, part.before.Table)
	if err != nil {
		return nil, err
	}
	text, ok := rules.MergeNetworks(func(network netip.Prefix) bool {
		return hasLaterRule[string(pattern.AppendNetwork(nil, network))]
	})
	if !ok {
		return nil, changedError(part.name)
	}
	return changeset.Pack(p.node.Memory, pattern.Entries(text))
}

// withItemsInText returns a cidr table whose permanent rules are all lines of its text, in the same order.
func withItemsInText(table *fsm.Table) *fsm.Table {
	imported := table.Reimported(table.Permanent())
	editor := imported.EditItems()
	keepRuleNotes(editor, imported, table)
	return editor.Table()
}
