package tables

// An apply writes only what its file has changed since the last one. This file merges those edits into a table, in the manner of git. It
// works with three versions of the table:
//
//   - The base is the file of the last apply (applybase.go).
//   - The current version also has the changes of others.
//   - The wanted version is what an import of the new file would leave.
//
// Invariant: the result has every edit of the file. So a change of others that the result lacks is a conflict, which drift.go finds.

import (
	"net/netip"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// keepChangesOfOthers returns the content of a file with the changes that others have made since the base, which must be known.
func (p *Plan) keepChangesOfOthers(file content, base applyBase) (content, error) {
	merged := file
	if file.after.Type == dict.TypeHash {
		merged.after = mergeEntries(base, file.before, file.after, p.now)
		return merged, nil
	}
	after, err := p.mergeRules(base.table, file.before, file.after)
	if err != nil {
		return content{}, err
	}
	merged.after = after
	merged.items = fsm.DiffMetadata(file.before.Reimported(after.Table), after)
	return merged, nil
}

// mergeEntries merges the versions of a hash table.
func mergeEntries(base applyBase, current, wanted *fsm.Table, now time.Time) *fsm.Table {
	// Usually nobody else has written, and then no key of a large file needs a lookup.
	if len(base.dated) == 0 && !changeset.HasAny(fsm.DiffItems(base.table, current)) {
		return wanted
	}
	editor := wanted.EditSorted()
	for change := range fsm.DiffItems(current, wanted) {
		items := threeway.Items{Base: base.item(change.Key), Current: change.OldItem(), Wanted: change.NewItem()}
		if deployed := items.Deployed(now); !deployed.Equal(items.Wanted) {
			editor.Set(change.Key, deployed)
		}
	}
	return editor.Table()
}

// mergeRules merges the versions of a pattern table.
func (p *Plan) mergeRules(base, current, wanted *fsm.Table) (*fsm.Table, error) {
	baseRules := base.Permanent()
	wantedRules := wanted.Permanent()
	if wantedRules.Digest() == baseRules.Digest() {
		return current, nil
	}
	if currentDigest := current.Permanent().Digest(); currentDigest == baseRules.Digest() || currentDigest == wantedRules.Digest() {
		return wanted, nil
	}

	// A network that only "put" has written stays outside the text. As a line, it would lose its precedence over earlier bans.
	putRules := putRulesBesides(current, base, wanted)
	withoutPutRules := current.EditItems()
	for network := range putRules {
		key := pattern.AppendNetwork(nil, network)
		withoutPutRules.Set(key, current.Item(key).WithPermanent(nil))
	}
	rules, err := p.compareRules(current.Type, baseRules, withoutPutRules.Table().Permanent(), wantedRules)
	if err != nil {
		return nil, err
	}
	lines, err := changeset.Pack(p.memory, pattern.Entries(rules.Deployed()))
	if err != nil {
		return nil, err
	}

	merged := withRuleNotes(current.Reimported(lines), current).EditItems()
	for network := range putRules {
		key := pattern.AppendNetwork(nil, network)
		merged.Set(key, current.Item(key))
	}
	return merged.Table(), nil
}

// putRulesBesides returns the permanent networks that were put into a table one by one, and that the other versions lack.
func putRulesBesides(table *fsm.Table, others ...*fsm.Table) map[netip.Prefix]bool {
	networks := map[netip.Prefix]bool{}
	for key, item := range table.AnnotatedItems() {
		if item.Permanent.Rank > 0 {
			network, _ := pattern.ParseNetwork(string(key)) // The state machine has verified it.
			networks[network] = true
		}
	}
	if len(networks) == 0 {
		return nil
	}
	for _, other := range others {
		for rule := range pattern.NetworkRules(pattern.Text(other.Permanent().After(nil))) {
			delete(networks, rule.Network)
		}
	}
	return networks
}

// withOmittedNotes returns the wanted version of a hash table with the notes of the base, if it has none of those. Its file is then an
// export without notes, in which a missing comment is no edit.
func withOmittedNotes(wanted, base *fsm.Table) *fsm.Table {
	if wanted.Type != dict.TypeHash || !base.HasMetadata() {
		return wanted
	}
	editor := wanted.EditSorted()
	for key, deployed := range base.AnnotatedItems() {
		note := deployed.Permanent.Note
		item := editor.Item(key)
		if note == "" || item.Permanent.Value == nil {
			continue
		}
		if item.Permanent.Note == note {
			return wanted
		}
		if item.Permanent.Note == "" {
			item.Permanent.Note = note
			editor.Set(key, item)
		}
	}
	return editor.Table()
}
