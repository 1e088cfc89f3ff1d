package commit

import (
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// This file encodes the changes of a change as the parts of a stage, for formEdit and formCommit. See fsm.Commit for their layout.

func (c *Change) editStage() (*stage, error) {
	stage, err := c.commitStage()
	if err != nil {
		return nil, err
	}
	stage.final = &fsm.StageEdit{ID: stage.id}
	return stage, nil
}

func (c *Change) commitStage() (*stage, error) {
	stage := c.newStage()
	commit := &fsm.Commit{ID: stage.id, Tables: map[string]fsm.TableCommit{}}
	for _, table := range c.Tables {
		parts, err := c.parts(table)
		if err != nil {
			return nil, err
		}
		stage.parts = append(stage.parts, parts...)
		commit.Tables[table.Name] = c.commitDetails(table)
	}
	stage.final = commit
	return stage, nil
}

// commitDetails returns the action and the conditions on the whole table, for an fsm.Commit.
func (c *Change) commitDetails(t *Table) fsm.TableCommit {
	dependency := c.Dependencies.On(t.Name)
	details := fsm.TableCommit{Action: t.Action, CheckedVersion: c.checkedVersion(t)}
	if dependency.Permanent {
		details.IfPermanent = t.Before.PermanentSignature()
	}
	if dependency.Text {
		details.IfText = t.Before.TextSignature()
	}
	if dependency.Base {
		details.IfBase = t.Before.Base().Signature()
	}
	return details
}

// checkedVersion returns the version for which max-removal was checked, if the state machine has to check any other one again.
func (c *Change) checkedVersion(t *Table) *uint64 {
	mayHaveLimit := t.Before == nil || t.Before.Settings.HasRemovalLimit()
	if t.Action != fsm.ActionImport || c.Forced || !mayHaveLimit {
		return nil
	}
	return new(changeset.VersionOf(t.Before))
}

// parts returns the conditions, the removed keys and the entries of a table. Its items travel inside the third part.
func (c *Change) parts(t *Table) ([]part, error) {
	conditions, err := c.keyConditions(t)
	if err != nil {
		return nil, err
	}
	changes, err := c.packChanges(t)
	if err != nil {
		return nil, err
	}
	entries := c.entriesPart(t, changes)

	// A release without notes would misread a condition on a whole item. It refuses a stage with items, even if there are none in it.
	// The edit of a cidr table needs that part too.
	isCIDREdit := t.Action == fsm.ActionEdit && t.Before.Type == dict.TypeCIDR
	if entries.items == nil && (isCIDREdit || conditions.Len() > 0 && t.comparesItems()) {
		entries.items = &packed.Table{}
	}
	return []part{
		{table: t.Name, typ: dict.TypeHash, entries: conditions},
		{table: t.Name, typ: dict.TypeHash, entries: changes.deletes},
		entries,
	}, nil
}

func (c *Change) entriesPart(t *Table, changes packedChanges) part {
	switch t.Action {
	case fsm.ActionImport, fsm.ActionMerge, fsm.ActionText:
		imported := t.importedPart()
		imported.items = changes.items
		return imported
	case fsm.ActionRestore:
		return restoredPart(t.Name, t.After, c.Now) // It has all items of the table, and thus the changed ones.
	default:
		return part{table: t.Name, typ: dict.TypeHash, entries: changes.values, items: changes.items}
	}
}

// comparesItems reports whether the conditions on keys must cover notes and expiries too.
func (t *Table) comparesItems() bool {
	return t.Before.HasMetadata()
}

// keyConditions returns the condition of each key that the change has read or writes.
func (c *Change) keyConditions(t *Table) (*packed.Table, error) {
	dependency := c.Dependencies.On(t.Name)
	if dependency.WholeTable {
		return &packed.Table{}, nil
	}
	before := t.Before
	conditionOf := func(key []byte) []byte {
		if t.comparesItems() {
			return []byte(fsm.IfItem(before.Item(key)))
		}
		return []byte(fsm.IfValue(before.Item(key).Permanent.Value))
	}

	conditions, err := changeset.Pack(c.Memory, func(yield func(key, value []byte) bool) {
		for change := range t.Writes {
			if !yield(change.Key, conditionOf(change.Key)) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	editor := conditions.Edit()
	for _, key := range dependency.Keys {
		editor.Put(key, conditionOf(key))
	}
	return editor.Table(), nil
}

// packedChanges has Table.Writes in the form in which they are sent.
type packedChanges struct {
	deletes *packed.Table // keys
	values  *packed.Table // key -> value
	items   *packed.Table // key -> encoded item; nil if there are none
}

// packChanges partitions the writes of a table in one pass, because each pass may compare two large tables.
func (c *Change) packChanges(t *Table) (packedChanges, error) {
	var deletes, values, items packed.Builder
	input := c.Memory.NewInput()
	for change := range t.encodedWrites() {
		builder, content := &values, change.Value
		if change.Item != nil {
			builder, content = &items, change.Item
		} else if change.Value == nil {
			builder = &deletes
		}
		if err := input.AddEntry(change.Key, content); err != nil {
			return packedChanges{}, err
		}
		builder.Add(change.Key, content)
	}
	if err := c.Memory.Err(); err != nil {
		return packedChanges{}, err
	}

	packedDeletes, err := deletes.Table()
	if err != nil {
		return packedChanges{}, err
	}
	packedValues, err := values.Table()
	if err != nil {
		return packedChanges{}, err
	}
	packedItems, err := items.Table()
	if err != nil {
		return packedChanges{}, err
	}
	changes := packedChanges{deletes: packedDeletes, values: packedValues}
	if packedItems.Len() > 0 {
		changes.items = packedItems
	}
	return changes, nil
}

// encodedWrites yields Writes in the form in which they are sent.
func (t *Table) encodedWrites() iter.Seq[fsm.EncodedChange] {
	if t.WritesAllChanges {
		if changes, ok := fsm.DiffForSending(t.Before, t.After); ok {
			return changes
		}
	}
	return func(yield func(fsm.EncodedChange) bool) {
		for change := range t.Writes {
			encoded := fsm.EncodedChange{Key: change.Key}
			if t.sendsValueOnly(change) {
				encoded.Value = change.New
			} else {
				encoded.Item = change.NewItem().Encode()
			}
			if !yield(encoded) {
				return
			}
		}
	}
}

// sendsValueOnly reports whether writing or deleting the bare value gives a key its new item. That is shorter, and every release
// understands it. Only an edit can do so: any other action sends its values as entries.
func (t *Table) sendsValueOnly(change fsm.Change) bool {
	if t.Action != fsm.ActionEdit {
		return false
	}
	if change.Items == nil {
		return true
	}
	before := change.Items.Old
	return t.Before.Type == dict.TypeHash && !before.IsTemporary() && before.Put(change.New).Equal(change.Items.New)
}
