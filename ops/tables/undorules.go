package tables

import (
	"net/netip"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// revertedTable returns the version of a table before a log entry that has replaced it, with what others have written since. It records
// the networks that both have changed in outcome, or fails because of them.
//
// For example, an import removes the rule "192.0.2.1 OK", and fail2ban then blocks that address for an hour. After the undo of the import,
// the address is still blocked, and the rule applies again when the hour is over.
func (op *UndoChange) revertedTable(p *Plan, part tablePart, outcome *Undone) (*fsm.Table, error) {
	editor := restoredOver(part.current, part.before, p.now).EditItems()
	for later := range fsm.DiffMetadata(part.after, part.current) {
		items := threeway.Items{Base: later.OldItem(), Current: later.NewItem(), Wanted: editor.Item(later.Key)}
		editor.Set(later.Key, items.At(p.now).Merged())
	}
	if !part.hasNetworks() || part.after.PermanentSignature() == part.current.PermanentSignature() {
		return editor.Table(), nil
	}

	// A network can be a line of the text in one version and an item in another. Permanent lists both as lines.
	rules, err := p.compareRules(dict.TypeCIDR, part.after.Permanent(), part.current.Permanent(), part.before.Permanent())
	if err != nil {
		return nil, err
	}
	var hidden []netip.Prefix // networks whose previous rule in the text could never match again
	for change := range rules.Theirs() {
		if !change.Network.IsValid() {
			return nil, changedError(part.name)
		}
		key := pattern.AppendNetwork(nil, change.Network)
		if change.Conflicts() {
			if !op.mayKeep(part) {
				return nil, op.modifiedAgainError(p, part.name, key)
			}
			versions := threeway.KeyVersions{
				BeforeRestore: resultOfRule(change.Wanted),
				AfterRestore:  resultOfRule(change.Base),
				Current:       resultOfRule(change.Current),
			}
			outcome.recordOverlap(part.name, key, versions, threeway.Outcome{Item: versions.Current, Overlap: threeway.Kept})
			outcome.Entries = max(0, outcome.Entries-1)
		}
		item := editor.Item(key)
		item.Permanent = part.current.Item(key).Permanent
		editor.Set(key, item)
		if change.Conflicts() && item.Permanent.Rank > 0 {
			hidden = append(hidden, change.Network)
		}
	}
	lines, err := part.revertedText(p)
	if err != nil {
		return nil, err
	}
	lines, err = p.withoutNetworks(lines, hidden)
	if err != nil {
		return nil, err
	}
	return editor.Table().WithText(lines), nil
}

// withoutNetworks returns the text of a cidr table without the rules for some networks.
func (p *Plan) withoutNetworks(lines *packed.Table, networks []netip.Prefix) (*packed.Table, error) {
	if len(networks) == 0 {
		return lines, nil
	}
	text := pattern.Text(lines.After(nil))
	for _, network := range networks {
		text = pattern.RewriteNetwork(text, network, nil)
	}
	return changeset.Pack(p.node.Memory, pattern.Entries(text))
}

// revertedText returns the previous text of a cidr table, with the networks that others have rewritten in the text since.
func (part tablePart) revertedText(p *Plan) (*packed.Table, error) {
	if !part.hasEditedText() {
		return part.before.Table, nil
	}
	rules, err := p.compareRules(dict.TypeCIDR, part.after.Table, part.current.Table, part.before.Table)
	if err != nil {
		return nil, err
	}
	merged, ok := rules.Merged()
	if !ok {
		return nil, changedError(part.name)
	}
	return changeset.Pack(p.node.Memory, pattern.Entries(merged))
}

// resultOfRule returns the result in a line of a cidr table, such as REJECT in "192.0.2.0/24 REJECT". An empty line gives no value.
func resultOfRule(line string) dict.Item {
	words := strings.Fields(line)
	if len(words) < 2 {
		return dict.Item{}
	}
	return dict.PlainItem([]byte(strings.Join(words[1:], " ")))
}
