package tables

import (
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file expresses a plan as an fsm.StageCommit, which every release can apply. Its only condition is the version of a table.

// differenceStage returns the commands for formDifference.
func (p *Plan) differenceStage() (*stage, error) {
	table := p.Tables[0]
	changes, err := table.packChanges()
	if err != nil {
		return nil, err
	}
	stage := newStage(p.requiredVersions())
	stage.parts = []part{{table: table.Name, typ: dict.TypeHash, entries: changes.values, items: changes.items}}
	if changes.deletes.Len() > 0 {
		stage.parts = append(stage.parts, part{table: table.Name, typ: dict.TypeHash, entries: changes.deletes})
	}
	stage.final = &fsm.StageCommit{ID: stage.id, IfVersion: stage.versions[table.Name]}
	delete(stage.versions, table.Name)
	return stage, nil
}

// wholeStage returns the commands for formWhole. The plan must have no narrow conditions.
func (p *Plan) wholeStage() *stage {
	stage := newStage(p.requiredVersions())
	commit := &fsm.StageCommit{ID: stage.id, DropOthers: p.dropsOthers}
	stage.final = commit

	if len(p.Tables) == 1 {
		table := p.Tables[0]
		version, isRead := stage.versions[table.Name]
		if (table.payload.action == fsm.ActionImport || table.payload.action == fsm.ActionMerge) && !isRead {
			commit.Merge = table.payload.action == fsm.ActionMerge
			commit.CheckedVersion = table.checkedVersion()
			stage.parts = []part{table.importedPart()}
			return stage
		}
		// The command's own condition spares it an fsm.IfUnchanged, which older nodes lack.
		commit.IfVersion = version
		commit.MustNotExist = isRead && version == 0
		delete(stage.versions, table.Name)
	}

	// For a known version of a table, every action gives a known result, which can be restored.
	commit.Restore = true
	for _, table := range p.Tables {
		after := table.After()
		if after != nil && table.needsCommit() {
			stage.parts = append(stage.parts, restoredPart(table.Name, after, p.now))
		}
	}
	return stage
}

// importedPart returns the part for fsm.ActionImport, fsm.ActionMerge or fsm.ActionText, without items.
func (t *TableChange) importedPart() part {
	entries := t.payload.after.Table
	switch {
	case t.payload.action == fsm.ActionMerge:
		entries = t.payload.merged
	case t.payload.after.Type == dict.TypeHash:
		entries = t.payload.after.Permanent()
	}
	return part{table: t.Name, typ: t.payload.after.Type, settings: t.payload.after.Settings, entries: entries}
}

// restoredPart returns the part that restores a version of a table. It leaves out the temporary values that have expired, which an
// earlier version or a snapshot may have.
func restoredPart(name string, table *fsm.Table, now time.Time) part {
	restored := part{table: name, typ: table.Type, settings: table.Settings, entries: table.Table}
	if !table.HasMetadata() {
		return restored
	}
	// Build cannot fail, because the keys ascend.
	restored.items, _ = packed.Build(func(yield func(key, value []byte) bool) {
		for key, item := range table.AnnotatedItems() {
			if !yield(key, item.At(now).Encode()) {
				return
			}
		}
	})
	return restored
}
