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
// The steps are: decide each network (decideNetworks), build the text (mergeText), and build the items (mergeItems).

import (
	"net/netip"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/changeset"
	"postraft/ops/internal/threeway"
)

// A networkMerge is the result of undoing the restore of a cidr table.
type networkMerge struct {
	table *fsm.Table  // after the undo
	kept  []keptEntry // the networks to report as not reverted
}

// A networkDecision is what the undo does to one network.
type networkDecision struct {
	network []byte    // as a key, such as "192.0.2.0/24"
	current dict.Item // before the undo
	outcome threeway.Outcome
}

// mergeNetworkRules returns a cidr table as it is after the undo. The part holds the three versions of the table: before the restore,
// after the restore, and current. The error is ErrChanged if the texts cannot be merged.
func (p *Plan) mergeNetworkRules(part tablePart, reader *threeway.Reader) (networkMerge, error) {
	versions, err := readVersions(part, reader)
	if err != nil {
		return networkMerge{}, err
	}
	decisions := decideNetworks(versions, part.later, p.now)
	text, err := p.mergeText(part, rewrittenNetworks(decisions))
	if err != nil {
		return networkMerge{}, err
	}
	table := mergeItems(part.before, decisions).WithText(text)
	return networkMerge{
		table: withoutExpired(table, p.now),
		kept:  keptNetworks(part.name, decisions),
	}, nil
}

// decideNetworks returns a decision for each network that the restore or a later change has touched, sorted by key.
func decideNetworks(versions partVersions, laterChanges *threeway.LaterChanges, now time.Time) []networkDecision {
	var decisions []networkDecision
	for _, network := range changedNetworks(versions) {
		key := []byte(network)
		items := versions.of(key)
		decisions = append(decisions, networkDecision{
			network: key,
			current: items.Current.At(now),
			outcome: laterChanges.Undo(key, items, now),
		})
	}
	return decisions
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

// rewrittenNetworks returns the networks whose permanent rule somebody has put, imported or deleted since the restore. Bans do not count.
func rewrittenNetworks(decisions []networkDecision) map[string]bool {
	rewritten := map[string]bool{}
	for _, decision := range decisions {
		if decision.outcome.HasLaterPermanent {
			rewritten[string(decision.network)] = true
		}
	}
	return rewritten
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

// mergeItems returns the table from before the restore with the decided items. A decided item may include the result of a line; withoutText
// removes the result unless it has a note, because mergeText supplies the lines.
func mergeItems(beforeRestore *fsm.Table, decisions []networkDecision) *fsm.Table {
	editor := beforeRestore.EditItems()
	for _, decision := range decisions {
		editor.Set(decision.network, withoutText(decision.outcome.Item))
	}
	return editor.Table()
}

// keptNetworks returns the networks of a table that the undo does not revert, because they were written after the restore.
func keptNetworks(tableName string, decisions []networkDecision) []keptEntry {
	var kept []keptEntry
	for _, decision := range decisions {
		if decision.outcome.IsKept {
			kept = append(kept, newKeptEntry(tableName, decision.network, decision.current, decision.outcome.Item))
		}
	}
	return kept
}
