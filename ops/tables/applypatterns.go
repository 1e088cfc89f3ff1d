package tables

// This file is the three-way merge of an apply for a pattern table, such as cidr or regexp. Its rules are ordered, so they are merged as a
// text, and not key by key as in applymerge.go.
//
// A cidr table can also have single networks, which "postraft put clients 192.0.2.0/24 OK" stores outside the text. The merge must not turn
// one into a line, because it would then lose its precedence over earlier bans. So the steps are:
//
//  1. Set aside the single networks that neither the old nor the new file has.
//  2. Merge the three texts.
//  3. Add those networks to the result again.

import (
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// mergePatternTable returns the current table with the edits that lead from base, the last applied file, to wanted, the new file.
func (p *Plan) mergePatternTable(base, current, wanted *fsm.Table) (*fsm.Table, error) {
	baseRules := base.Permanent()
	wantedRules := wanted.Permanent()
	if wantedRules.Digest() == baseRules.Digest() {
		return current, nil // The file is unchanged.
	}
	currentDigest := current.Permanent().Digest()
	if currentDigest == baseRules.Digest() || currentDigest == wantedRules.Digest() {
		return wanted, nil // The table has no change of its own.
	}

	networks := singleNetworksNotIn(current, base, wanted)
	currentRules := withoutNetworks(current, networks).Permanent()
	rules, err := p.compareRules(current.Type, baseRules, currentRules, wantedRules)
	if err != nil {
		return nil, err
	}
	mergedRules, err := changeset.Pack(p.memory, pattern.Entries(rules.MergePreferringWanted()))
	if err != nil {
		return nil, err
	}
	merged := withRuleNotes(current.Reimported(mergedRules), current)
	return withNetworksFrom(merged, current, networks), nil
}

// singleNetworksNotIn returns the permanent single networks of a table for which none of the files has a rule.
func singleNetworksNotIn(table *fsm.Table, files ...*fsm.Table) map[netip.Prefix]bool {
	networks := map[netip.Prefix]bool{}
	for key, item := range table.AnnotatedItems() {
		if isPermanentSingleNetwork(item) {
			network, _ := pattern.ParseNetwork(string(key)) // The state machine has verified the key.
			networks[network] = true
		}
	}
	if len(networks) == 0 {
		return nil
	}
	for _, file := range files {
		allLines := file.Permanent().After(nil)
		for rule := range pattern.NetworkRules(pattern.Text(allLines)) {
			delete(networks, rule.Network)
		}
	}
	return networks
}

// isPermanentSingleNetwork reports whether put has written the permanent value of an item. Only put assigns a rank, which orders the
// single networks among themselves.
func isPermanentSingleNetwork(item dict.Item) bool {
	return item.Permanent.Rank > 0
}

// withoutNetworks returns a table without the permanent values of some single networks.
func withoutNetworks(table *fsm.Table, networks map[netip.Prefix]bool) *fsm.Table {
	editor := table.EditItems()
	for network := range networks {
		key := pattern.AppendNetwork(nil, network)
		editor.Set(key, table.Item(key).WithPermanent(nil))
	}
	return editor.Table()
}

// withNetworksFrom returns a table with some single networks as source has them.
func withNetworksFrom(table, source *fsm.Table, networks map[netip.Prefix]bool) *fsm.Table {
	editor := table.EditItems()
	for network := range networks {
		key := pattern.AppendNetwork(nil, network)
		editor.Set(key, source.Item(key))
	}
	return editor.Table()
}
