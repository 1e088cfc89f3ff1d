package tables

// This file computes the rules that a cidr table has after the undo of a restore.
//
// A cidr table stores a rule in one of two forms. An import writes "lines", which make up the text of the table. A put or a ban writes an
// "item", which is stored under its network as the key. The undo decides each network separately, whatever its form:
//
//	network       before the restore   after the restore   current         after the undo
//	192.0.2.1     line: OK             none                none            line: OK
//	192.0.2.2     line: OK             none                item: REJECT    item: REJECT
//
// Invariant: a rule that was written after the restore keeps its current result and form. Any other rule returns as it was before the
// restore.
//
// Package threeway decides each network. The items take its results at once, and the text is then merged to match (mergeText).

import (
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// A networkMerge is the result of undoing the restore of a cidr table.
type networkMerge struct {
	table *fsm.Table // after the undo
	named Undone     // has the networks that a later change has touched too
}

// mergeNetworkRules returns a cidr table as it is after the undo. The part holds the three versions of the table: before the restore,
// after the restore, and current. The error is ErrChanged if the texts cannot be merged.
func (p *Plan) mergeNetworkRules(part tablePart, reader *threeway.Reader) (networkMerge, error) {
	versions, err := readVersions(part, reader)
	if err != nil {
		return networkMerge{}, err
	}
	var named Undone
	items := part.before.EditItems()
	rewritten := map[string]bool{} // the networks whose permanent rule somebody has put, imported or deleted since the restore
	for _, network := range changedNetworks(versions) {
		key := []byte(network)
		keyVersions := versions.of(key)
		outcome := part.later.Undo(key, keyVersions, p.now)
		named.recordOverlap(part.name, key, keyVersions.WithoutExpired(p.now), outcome)
		items.Set(key, withoutText(outcome.Item)) // The result of a line is left to mergeText.
		if outcome.HasLaterPermanent {
			rewritten[network] = true
		}
	}

	text, err := p.mergeText(part, rewritten)
	if err != nil {
		return networkMerge{}, err
	}
	return networkMerge{table: withoutExpired(items.Table().WithText(text), p.now), named: named}, nil
}

// changedNetworks returns the sorted keys of the networks that differ between the versions.
func changedNetworks(versions partVersions) []string {
	var networks []string
	for network := range threeway.ChangedNetworks(versions.after, versions.before) {
		networks = append(networks, string(network))
	}
	for network := range threeway.ChangedNetworks(versions.after, versions.current) {
		networks = append(networks, string(network))
	}
	slices.Sort(networks)
	return slices.Compact(networks)
}

// mergeText returns the text from before the restore, except that each rewritten network has its current line.
func (p *Plan) mergeText(part tablePart, rewritten map[string]bool) (*packed.Table, error) {
	if len(rewritten) == 0 && !part.hasEditedText() {
		return part.before.Table, nil
	}
	textBeforeRestore := part.before.Table
	textAfterRestore := part.after.Table
	currentText := part.current.Table
	// The arguments are those of a three-way merge: the common base, the side with the later edits, and the side that the undo wants.
	rules, err := p.compareRules(dict.TypeCIDR, textAfterRestore, currentText, textBeforeRestore)
	if err != nil {
		return nil, err
	}
	keepsCurrentLine := func(network netip.Prefix) bool {
		key := pattern.AppendNetwork(nil, network)
		return rewritten[string(key)]
	}
	merged, ok := rules.MergeNetworks(keepsCurrentLine)
	if !ok {
		return nil, changedError(part.name)
	}
	return changeset.Pack(p.node.Memory, pattern.Entries(merged))
}

// hasEditedText reports whether the current text of a cidr table differs from the text after the restore. Items do not count.
func (part tablePart) hasEditedText() bool {
	return part.after.Digest() != part.current.Digest()
}
