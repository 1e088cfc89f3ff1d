package tables

import (
	"fmt"
	"time"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// RestoreTable is the Operation that replaces the content of a table with its content as of a
// raft index. It fails if the table did not exist then.
type RestoreTable struct {
	Table string
	Index uint64

	previous *fsm.Table // the version to restore, once it has been found
}

// Targets implements Operation.
func (op *RestoreTable) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *RestoreTable) request() Request {
	return Request{}
}

func (op *RestoreTable) validate() error {
	return dict.CheckTableName(op.Table)
}

func (op *RestoreTable) plan(p *Plan) error {
	if op.previous == nil {
		previous, err := op.findVersion(p)
		if err != nil {
			return fmt.Errorf("restore table %s at %d: %w", op.Table, op.Index, err)
		}
		op.previous = previous
	}
	before, err := p.node.partWithin(op.Table, p.Peek(op.Table))
	if err != nil {
		return err
	}
	previous, err := p.node.partWithin(op.Table, op.previous)
	if err != nil {
		return err
	}

	p.Forced = true
	p.way = fsm.WayRestore
	after := restoredOver(before, previous, p.now)
	table, changed, err := p.addContent(content{
		table:           op.Table,
		before:          before,
		after:           after,
		values:          previous.Len(),
		action:          fsm.ActionRestore,
		items:           changeset.None,
		mayWriteBlindly: before != nil,
	})
	if err != nil {
		return err
	}
	if err := p.planBaseFromHistory(table, op.Index, after); err != nil {
		return err
	}
	table.limits = newImportLimits(ImportOptions{Type: previous.Type}, before, after.Table, changed)
	p.result.Import.NoUTF8 = after.Settings.NoUTF8
	p.renewAfterCommit(op.Table, after.Permanent())
	return nil
}

// restoredOver returns a previous version of a table as it is restored over the current one, which may be nil. It keeps the current
// settings, except for the key folding, and lacks the temporary values that have expired.
func restoredOver(current, previous *fsm.Table, now time.Time) *fsm.Table {
	// The history keeps the newest settings, not those as of the version.
	settings := previous.Settings
	if current != nil {
		settings = current.Settings
		settings.NoUTF8 = previous.Settings.NoUTF8
	} else if int64(previous.Len()) > settings.MaxEntries {
		// The limit would evict the restored entries again.
		settings.MaxEntries = 0
	}
	allKeys := func([]byte) bool { return true }
	return withItemsOf(fsm.DraftTable(previous.Table, previous.Type, settings), previous, allKeys, now)
}

func (op *RestoreTable) findVersion(p *Plan) (*fsm.Table, error) {
	if op.Index > p.state.Index {
		return nil, summarizedError{
			error: fmt.Errorf("%w: the newest index is %d", clustererr.ErrRefused, p.state.Index),
			cause: fmt.Sprintf("there is no change %d yet", op.Index),
			hint:  "see: postraft history " + op.Table,
		}
	}
	if p.node.HidesPast(op.Table, op.Index) {
		return nil, hiddenPastError(op.Index)
	}
	previous, known := p.node.FSM().History().At(p.state, op.Table, op.Index)
	if !known {
		return nil, p.node.forgotten(op.Table)
	}
	if previous == nil {
		return nil, refusedError(fmt.Sprintf("the table did not exist at change %d", op.Index), "")
	}
	return previous, nil
}

// withItemsOf returns a table that has no metadata with the items that source has for some keys, as they are at a time.
func withItemsOf(table, source *fsm.Table, isWanted func(key []byte) bool, now time.Time) *fsm.Table {
	if !source.HasMetadata() {
		return table
	}
	editor := table.EditSorted()
	for key, item := range source.AnnotatedItems() {
		if isWanted(key) {
			editor.Set(key, item.At(now))
		}
	}
	return editor.Table()
}
