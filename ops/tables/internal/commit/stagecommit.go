package commit

import (
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file expresses a change as an fsm.StageCommit. Its only condition is the version of a table.

func (c *Change) differenceStage() (*stage, error) {
	table := c.Tables[0]
	changes, err := c.packChanges(table)
	if err != nil {
		return nil, err
	}
	stage := c.newStage()
	stage.parts = []part{{table: table.Name, typ: dict.TypeHash, entries: changes.values, items: changes.items}}
	if changes.deletes.Len() > 0 {
		stage.parts = append(stage.parts, part{table: table.Name, typ: dict.TypeHash, entries: changes.deletes})
	}
	stage.final = &fsm.StageCommit{ID: stage.id, IfVersion: stage.versions[table.Name]}
	delete(stage.versions, table.Name)
	return stage, nil
}

// wholeStage returns the commands for formWhole. The change must have no narrow conditions.
func (c *Change) wholeStage() *stage {
	stage := c.newStage()
	commit := &fsm.StageCommit{ID: stage.id, DropOthers: c.DropsOthers}
	stage.final = commit

	if len(c.Tables) == 1 {
		table := c.Tables[0]
		version, isRead := stage.versions[table.Name]
		if (table.Action == fsm.ActionImport || table.Action == fsm.ActionMerge) && !isRead {
			commit.Merge = table.Action == fsm.ActionMerge
			commit.CheckedVersion = c.checkedVersion(table)
			stage.parts = []part{table.importedPart()}
			return stage
		}
		// The command's own condition spares it an fsm.IfUnchanged.
		commit.IfVersion = version
		commit.MustNotExist = isRead && version == 0
		delete(stage.versions, table.Name)
	}

	// For a known version of a table, every action gives a known result, which can be restored.
	commit.Restore = true
	for _, table := range c.Tables {
		after := table.Result()
		if after != nil && table.HasWork() {
			stage.parts = append(stage.parts, restoredPart(table.Name, after, c.Now))
		}
	}
	return stage
}

// importedPart returns the part for fsm.ActionImport, fsm.ActionMerge or fsm.ActionText, without items.
func (t *Table) importedPart() part {
	entries := t.After.Table
	switch {
	case t.Action == fsm.ActionMerge:
		entries = t.Merged
	case t.After.Type == dict.TypeHash:
		entries = t.After.Permanent()
	}
	return part{table: t.Name, typ: t.After.Type, settings: t.After.Settings, entries: entries}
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
