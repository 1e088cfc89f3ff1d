package tables

// "postraft apply" merges a file into a table that people may have edited since the last apply. This file does that three-way merge for
// the types cidr, regexp and pcre. Their rules are ordered, so they are merged as lines of text.
//
// A cidr table can also have single networks, which "postraft put" stores apart from the text. Lookups try them before the text:
//
//	single network   192.0.2.7/32 OK        from "postraft put"; it wins for 192.0.2.7
//	text             192.0.2.0/24 REJECT    from the file
//
// As a line of the text, a single network would lose that precedence. So the steps are:
//
//  1. Set aside the single networks that neither the old nor the new file mentions. One that would hide a new rule of the file, as a ban
//     hides an exception, must follow that rule. It is not set aside, and so becomes a line of the text.
//  2. Merge the three texts.
//  3. Add the networks of step 1 to the result.

import (
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// mergePatternTable returns the current table with the edits that lead from oldFile, which was applied last, to newFile.
func (p *Plan) mergePatternTable(oldFile, current, newFile *fsm.Table) (*fsm.Table, error) {
	oldRules := oldFile.Permanent()
	newRules := newFile.Permanent()
	if newRules.Digest() == oldRules.Digest() {
		return current, nil // The file is unchanged.
	}
	currentDigest := current.Permanent().Digest()
	if currentDigest == oldRules.Digest() || currentDigest == newRules.Digest() {
		return newFile, nil // The table has no edit that the new file lacks.
	}

	setAside, err := p.networksToSetAside(oldFile, current, newFile)
	if err != nil {
		return nil, err
	}
	currentRules := withoutNetworks(current, setAside).Permanent()
	mergedRules, err := p.mergeRuleTexts(current.Type, oldRules, currentRules, newRules)
	if err != nil {
		return nil, err
	}
	merged := current.Reimported(mergedRules) // This replaces the permanent rules, and keeps the temporary ones.
	merged = withRuleNotes(merged, current)
	return withNetworksFrom(merged, current, setAside), nil
}

// networksToSetAside returns the single networks of the current table that can stay before the merged text.
func (p *Plan) networksToSetAside(oldFile, current, newFile *fsm.Table) (map[netip.Prefix]bool, error) {
	candidates := singleNetworksNotIn(current, oldFile, newFile)
	if len(candidates) == 0 {
		return nil, nil
	}
	versions, err := p.compareRules(current.Type, oldFile.Permanent(), current.Permanent(), newFile.Permanent())
	if err != nil {
		return nil, err
	}
	return versions.LeadingNetworks(candidates), nil
}

// mergeRuleTexts merges three versions of a text rule by rule. The new file wins a conflict. The merge fails if it would exceed the
// plan's memory budget.
func (p *Plan) mergeRuleTexts(tableType string, oldRules, currentRules, newRules *packed.Table) (*packed.Table, error) {
	versions, err := p.compareRules(tableType, oldRules, currentRules, newRules)
	if err != nil {
		return nil, err
	}
	mergedText := versions.MergePreferringWanted()
	return changeset.Pack(p.memory, pattern.Entries(mergedText))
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
		text := pattern.Text(file.Permanent().After(nil)) // After(nil) yields all lines.
		for rule := range pattern.NetworkRules(text) {
			delete(networks, rule.Network)
		}
	}
	return networks
}

// isPermanentSingleNetwork reports whether an item is a single network without an expiry date. Only single networks have a rank, which
// orders them among themselves.
func isPermanentSingleNetwork(item dict.Item) bool {
	return item.Permanent.Rank > 0
}

// withoutNetworks returns a copy of table in which the networks have no permanent values.
func withoutNetworks(table *fsm.Table, networks map[netip.Prefix]bool) *fsm.Table {
	editor := table.EditItems()
	for network := range networks {
		key := pattern.AppendNetwork(nil, network)
		editor.Set(key, table.Item(key).WithPermanent(nil))
	}
	return editor.Table()
}

// withNetworksFrom returns a copy of table in which the networks have their items from source.
func withNetworksFrom(table, source *fsm.Table, networks map[netip.Prefix]bool) *fsm.Table {
	editor := table.EditItems()
	for network := range networks {
		key := pattern.AppendNetwork(nil, network)
		editor.Set(key, source.Item(key))
	}
	return editor.Table()
}
