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
	details := fsm.TableCommit{Action: t.action, CheckedVersion: t.checkedVersion()}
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
	if t.action != fsm.ActionImport || t.plan.Forced || !mayHaveLimit {
		return nil
	}
	return new(versionOf(before))
}

// parts returns the three parts that an fsm.Commit expects for a table.
func (t *TableChange) parts() ([]part, error) {
	conditions, err := t.keyConditions()
	if err != nil {
		return nil, err
	}
	keys, err := t.packWrittenKeys()
	if err != nil {
		return nil, err
	}
	entries := part{table: t.Name, typ: dict.TypeHash, entries: keys.written, items: keys.items}
	switch t.action {
	case fsm.ActionEdit, fsm.ActionDrop:
	case fsm.ActionRestore:
		entries = restoredPart(t.Name, t.after, t.plan.now)
	default:
		entries = t.importedPart()
		entries.items = keys.items
	}
	// A release without notes would misread a condition on a whole item. It refuses any part with items, so an empty one is a guard.
	hasItemConditions := conditions.Len() > 0 && t.plan.Peek(t.Name).HasMetadata()
	if hasItemConditions && entries.items == nil {
		entries.items = &packed.Table{}
	}
	return []part{
		{table: t.Name, typ: dict.TypeHash, entries: conditions},
		{table: t.Name, typ: dict.TypeHash, entries: keys.removed},
		entries,
	}, nil
}

// keyConditions returns the condition of each key that the change has read or writes.
func (t *TableChange) keyConditions() (*packed.Table, error) {
	dependency := t.plan.dependencyOn(t.Name)
	if dependency.wholeTable {
		return &packed.Table{}, nil
	}
	before := t.plan.Peek(t.Name)
	conditionOf := func(key []byte) []byte {
		if before.HasMetadata() {
			return []byte(fsm.IfItem(before.Item(key)))
		}
		return []byte(fsm.IfValue(before.Item(key).Permanent.Value))
	}

	conditions, err := t.plan.node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.writtenKeys {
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

// packedKeys has the keys of TableChange.writtenKeys, by what happens to them.
type packedKeys struct {
	removed *packed.Table
	written *packed.Table
	items   *packed.Table // nil if there are none
}

// packWrittenKeys partitions writtenKeys. An edit sends an item without a note or an expiry as its bare value.
func (t *TableChange) packWrittenKeys() (packedKeys, error) {
	isBare := func(change fsm.Change) bool {
		return change.Items == nil && t.action == fsm.ActionEdit
	}
	node := t.plan.node
	written, removed, err := node.packChanges(filter(t.writtenKeys, isBare))
	if err != nil {
		return packedKeys{}, err
	}
	keys := packedKeys{removed: removed, written: written}

	// Each pass over writtenKeys may compare two large tables. If neither has notes or expiries, every key of an edit is bare.
	isPlain := t.after != nil && !t.after.HasMetadata() && !t.plan.Peek(t.Name).HasMetadata()
	if isPlain && written.Len()+removed.Len() > 0 {
		return keys, nil
	}

	items, err := node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.writtenKeys {
			if !isBare(change) && !yield(change.Key, change.NewItem().Encode()) {
				return
			}
		}
	})
	if err == nil && items.Len() > 0 {
		keys.items = items
	}
	return keys, err
}
