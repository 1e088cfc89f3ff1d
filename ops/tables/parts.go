package tables

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file encodes the changes of a plan as the parts of a stage, for formEdit and formCommit. See fsm.Commit for their layout.

// editStage returns the commands for formEdit.
func (p *Plan) editStage() (*stage, error) {
	stage, err := p.commitStage()
	if err != nil {
		return nil, err
	}
	stage.final = &fsm.StageEdit{ID: stage.id}
	return stage, nil
}

// commitStage returns the commands for formCommit.
func (p *Plan) commitStage() (*stage, error) {
	stage := newStage(p.requiredVersions())
	commit := &fsm.Commit{ID: stage.id, Tables: map[string]fsm.TableCommit{}}
	for _, table := range p.Tables {
		parts, err := table.parts()
		if err != nil {
			return nil, err
		}
		stage.parts = append(stage.parts, parts...)
		commit.Tables[table.Name] = table.commitDetails()
	}
	stage.final = commit
	return stage, nil
}

// commitDetails returns the action and the conditions on the whole table, for an fsm.Commit.
func (t *TableChange) commitDetails() fsm.TableCommit {
	before := t.plan.Peek(t.Name)
	dependency := t.plan.dependencyOn(t.Name)
	details := fsm.TableCommit{Action: t.payload.action, CheckedVersion: t.checkedVersion()}
	if dependency.permanent {
		details.IfPermanent = before.PermanentSignature()
	}
	if dependency.text {
		details.IfText = before.TextSignature()
	}
	return details
}

// checkedVersion returns the version for which max-removal was checked, if the state machine has to check any other one again.
func (t *TableChange) checkedVersion() *uint64 {
	before := t.plan.Peek(t.Name)
	mayHaveLimit := before == nil || before.Settings.HasRemovalLimit()
	if t.payload.action != fsm.ActionImport || t.plan.Forced || !mayHaveLimit {
		return nil
	}
	return new(versionOf(before))
}

// parts returns the conditions, the removed keys and the entries of a table. Its items travel inside the third part.
func (t *TableChange) parts() ([]part, error) {
	conditions, err := t.keyConditions()
	if err != nil {
		return nil, err
	}
	changes, err := t.packChanges()
	if err != nil {
		return nil, err
	}
	entries := t.entriesPart(changes)

	// A release without notes would misread a condition on a whole item. It refuses a stage with items, even if there are none in it.
	if entries.items == nil && conditions.Len() > 0 && t.comparesItems() {
		entries.items = &packed.Table{}
	}
	return []part{
		{table: t.Name, typ: dict.TypeHash, entries: conditions},
		{table: t.Name, typ: dict.TypeHash, entries: changes.deletes},
		entries,
	}, nil
}

func (t *TableChange) entriesPart(changes packedChanges) part {
	switch t.payload.action {
	case fsm.ActionImport, fsm.ActionMerge, fsm.ActionText:
		imported := t.importedPart()
		imported.items = changes.items
		return imported
	case fsm.ActionRestore:
		return restoredPart(t.Name, t.payload.after, t.plan.now) // It has all items of the table, and thus the changed ones.
	default:
		return part{table: t.Name, typ: dict.TypeHash, entries: changes.values, items: changes.items}
	}
}

// comparesItems reports whether the conditions on keys must cover notes and expiries too.
func (t *TableChange) comparesItems() bool {
	return t.plan.Peek(t.Name).HasMetadata()
}

// keyConditions returns the condition of each key that the change has read or writes.
func (t *TableChange) keyConditions() (*packed.Table, error) {
	dependency := t.plan.dependencyOn(t.Name)
	if dependency.wholeTable {
		return &packed.Table{}, nil
	}
	before := t.plan.Peek(t.Name)
	conditionOf := func(key []byte) []byte {
		if t.comparesItems() {
			return []byte(fsm.IfItem(before.Item(key)))
		}
		return []byte(fsm.IfValue(before.Item(key).Permanent.Value))
	}

	conditions, err := t.plan.node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.payload.itemWrites {
			if !yield(change.Key, conditionOf(change.Key)) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	editor := conditions.Edit()
	for _, key := range dependency.keys {
		editor.Put(key, conditionOf(key))
	}
	return editor.Table(), nil
}

// packedChanges has payload.itemWrites in the form in which they are sent.
type packedChanges struct {
	deletes *packed.Table // keys
	values  *packed.Table // key -> value
	items   *packed.Table // key -> encoded item; nil if there are none
}

// packChanges partitions itemWrites. An edit sends only the value of a key that has no note or expiry, which is shorter, and which every
// release understands. Any other action sends its values as entries, so all its written keys are items.
func (t *TableChange) packChanges() (packedChanges, error) {
	isEdit := t.payload.action == fsm.ActionEdit
	sendsValueOnly := func(change fsm.Change) bool { return isEdit && change.Items == nil }
	values, deletes, err := t.plan.node.packChanges(filter(t.payload.itemWrites, sendsValueOnly))
	if err != nil {
		return packedChanges{}, err
	}
	changes := packedChanges{deletes: deletes, values: values}

	// An import that is sent as an edit has after, and each pass over its keys compares two large tables. So this pass is skipped if it
	// cannot find anything.
	neitherHasMetadata := t.payload.after != nil && !t.payload.after.HasMetadata() && !t.comparesItems()
	if isEdit && neitherHasMetadata {
		return changes, nil
	}
	items, err := t.plan.node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.payload.itemWrites {
			if !sendsValueOnly(change) && !yield(change.Key, change.NewItem().Encode()) {
				return
			}
		}
	})
	if err == nil && items.Len() > 0 {
		changes.items = items
	}
	return changes, err
}
