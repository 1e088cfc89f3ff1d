package tables

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/fsm"
)

// Undone is the result of an UndoChange.
type Undone struct {
	Index   uint64   `json:"index"` // of the undo, which can be undone in turn
	Tables  []string `json:"tables"`
	Entries int      `json:"entries"` // that were restored or deleted

	// Kept is the number of entries that were left as they are, because they had been modified again; see UndoChange.KeepModified.
	Kept int `json:"kept,omitempty"`

	KeptSample []Target `json:"-"` // the first of those entries
}

// maxKeptSample limits Undone.KeptSample.
const maxKeptSample = 200

// A Guard returns an error for each table or key that the caller may not change.
type Guard struct {
	Table func(table string) error
	Key   func(table string, key []byte) error // the key is nil for the table as a whole
}

// UndoChange is the Operation that atomically reverts everything that one log entry has changed: a
// batch, a replacement, an import or a single entry. Changes of caches are left out.
//
// If an entry has changed again since, the operation fails with an ErrChanged that says who
// changed it, unless KeepModified is set. If the history lacks a part of the change, it fails with ErrForgotten.
type UndoChange struct {
	Index uint64

	// KeepModified reverts the rest of the change if some of its entries have been modified again. It does not apply to the text
	// of a pattern table, or to a table that the change has dropped.
	KeepModified bool

	// Guard is asked before an error is built that would name a table or key. Only the history
	// knows what the change touched, so the caller cannot check that in advance.
	Guard Guard
}

// Targets implements Operation. The request names only an index.
func (op *UndoChange) Targets() []Target {
	return nil
}

func (op *UndoChange) validate() error {
	return nil
}

func (op *UndoChange) plan(ctx context.Context, n Node, _ int) (*Plan, error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	state := n.FSM().State()
	parts, err := op.findParts(n, state)
	if err != nil {
		return nil, err
	}
	var undone Undone
	for _, part := range parts {
		if err := op.checkPart(n, part, &undone); err != nil {
			return nil, err
		}
		undone.Tables = append(undone.Tables, part.name)
	}
	if undone.Entries == 0 && undone.Kept > 0 {
		return nil, fmt.Errorf("nothing is left to undo of change %d, because each of its entries is different now: %w", op.Index, ErrChanged)
	}

	plan, err := op.planRevert(ctx, n, state, parts, undone.Entries)
	if err != nil {
		return nil, replanIfChanged(err)
	}
	plan.result.Undone = undone
	commit := plan.commit
	plan.commit = func(ctx context.Context) error {
		if err := commit(ctx); err != nil {
			return replanIfChanged(err)
		}
		// An import that finds nothing to do leaves the table at its version.
		plan.result.Undone.Index = max(plan.result.Index, plan.result.Import.Version)
		return nil
	}
	return plan, nil
}

// planRevert chooses how to revert the parts, which together have changed the given number of entries.
func (op *UndoChange) planRevert(ctx context.Context, n Node, state *fsm.State, parts []tablePart, entries int) (*Plan, error) {
	first := parts[0]
	switch {
	case len(parts) == 1 && first.isCheaperToReplace(entries) && op.Guard.Key(first.name, nil) == nil:
		return op.planUndoByRestore(n, state, parts)
	case len(parts) == 1 && first.isWhole():
		return planUndoByImport(ctx, n, first)
	case entries > MaxEdits || slices.ContainsFunc(parts, tablePart.isStructural):
		return op.planUndoByRestore(n, state, parts)
	default:
		return planUndoByEdits(n, state, parts), nil
	}
}

// replanIfChanged asks for another attempt if somebody has written since the undo was checked. The
// next attempt either succeeds or names the entry that is in the way.
func replanIfChanged(err error) error {
	if errors.Is(err, ErrChanged) {
		return fsm.ErrConflict
	}
	return err
}

func (op *UndoChange) refuse(reason error, table, why string) error {
	return &Refusal{
		Reason: reason,
		Text:   fmt.Sprintf("change %d cannot be undone, because %s", op.Index, why),
		Table:  table,
		Index:  op.Index,
	}
}

// findParts returns what the log entry has done to each table that it has changed.
func (op *UndoChange) findParts(n Node, state *fsm.State) ([]tablePart, error) {
	history := n.FSM().History()
	var parts []tablePart
	for _, name := range history.Names() {
		part, ok := findPart(history, state, name, op.Index)
		if !ok {
			continue
		}
		if !part.isEmpty() {
			if err := op.Guard.Table(name); err != nil {
				return nil, err
			}
		}
		parts = append(parts, part)
	}
	completeAfter := history.CompleteSince()
	if len(parts) == 0 {
		subject := fmt.Sprintf("there was no change at index %d, or it is", op.Index)
		if op.Index > completeAfter {
			return nil, fmt.Errorf("%s %w", subject, ErrForgotten)
		}
		return nil, incompleteHistoryError(subject, completeAfter)
	}

	first := parts[0].records[0]
	if first.Way == fsm.WayRename {
		return nil, op.refuse(ErrUndoRename, "", "it renamed a table")
	}
	if first.EndsTemporary() {
		return nil, undoExpiryError(op.Index)
	}
	if len(parts) < int(first.Together) {
		return nil, incompleteHistoryError(fmt.Sprintf("a part of change %d is", op.Index), max(completeAfter, op.Index))
	}
	for _, part := range parts {
		if part.evicted != nil {
			return nil, part.evicted
		}
	}
	// Independent single writes can be replicated in the same log entry.
	severalRecords := len(parts) > 1 || len(parts[0].records) > 1
	if first.Way == fsm.WayCommand && first.Together == 0 && severalRecords {
		return nil, fmt.Errorf("%w: separate changes share index %d; name the table and key", cluster.ErrRefused, op.Index)
	}
	parts = slices.DeleteFunc(parts, tablePart.isEmpty)
	if len(parts) == 0 {
		return nil, fmt.Errorf("%w: change %d did not modify any entry, so there is nothing to undo", cluster.ErrRefused, op.Index)
	}
	return parts, nil
}

// checkPart adds the entries of a part to the counts in undone, or returns why the part cannot be undone.
func (op *UndoChange) checkPart(n Node, part tablePart, undone *Undone) error {
	for change := range part.changes() {
		if err := op.Guard.Key(part.name, change.Key); err != nil {
			return err
		}
		undone.Entries++
	}
	if part.isStructural() {
		return op.checkStructuralPart(part)
	}

	if part.current == nil {
		return noTableError(part.name)
	}
	now := time.Now()
	for change := range part.changes() {
		_, canRevert := Revert(change, part.current.Item(change.Key), now)
		switch {
		case canRevert:
		case op.KeepModified:
			undone.Entries--
			undone.Kept++
			if len(undone.KeptSample) < maxKeptSample {
				undone.KeptSample = append(undone.KeptSample, Target{Table: part.name, Key: bytes.Clone(change.Key)})
			}
		default:
			who := n.whoChanged(part.name, change.Key, op.Index)
			return fmt.Errorf("table %s, key %q: %w: %s", part.name, change.Key, ErrChanged, who)
		}
	}
	return nil
}

func (op *UndoChange) checkStructuralPart(part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil {
		return err
	}
	if part.before() == nil {
		// Postfix would defer mail without the table, and bounce it with an empty one.
		return op.refuse(ErrUndoCreate, part.name, "it created table "+part.name)
	}
	if !part.isUntouchedSince() {
		return fmt.Errorf("table %s: %w", part.name, ErrChanged)
	}
	return nil
}

// planUndoByEdits reverts each entry that has not been modified again.
func planUndoByEdits(n Node, state *fsm.State, parts []tablePart) *Plan {
	var edits []Edit
	now := time.Now()
	for _, part := range parts {
		for change := range part.changes() {
			if revert, ok := Revert(change, part.current.Item(change.Key), now); ok {
				edits = append(edits, exactEdit(part.name, revert))
			}
		}
	}
	plan := newPlan(state)
	n.planEdits(plan, edits)
	return plan
}

// planUndoByRestore atomically puts back the previous versions of whole tables, with their
// settings. The commit has one condition for all tables, so each must still have the version that
// the change gave it.
func (op *UndoChange) planUndoByRestore(n Node, state *fsm.State, parts []tablePart) (*Plan, error) {
	plan := newPlan(state)
	plan.Forced = true
	change := stagedChange{way: fsm.WayRestore, pinned: plan.pinned}
	for _, part := range parts {
		if err := op.Guard.Key(part.name, nil); err != nil {
			return nil, err
		}
		before := part.before()
		if before == nil || part.current == nil || part.current.Version != op.Index {
			why := fmt.Sprintf("it affects several tables, and table %s was dropped by it or has changed since", part.name)
			return nil, op.refuse(ErrUndoRestore, "", why)
		}
		plan.addWholeTable(part.name, before)
		change.loads = append(change.loads, loadOf(part.name, before))
	}
	plan.commit = func(ctx context.Context) error {
		result, err := n.commitStage(ctx, change, fsm.StageCommit{Restore: true, IfVersion: op.Index})
		plan.result.Index = result.Index
		return err
	}
	return plan, nil
}

// planUndoByImport reverts the change of a whole table with an import, which has no size limit.
// Later changes of other entries are preserved.
func planUndoByImport(ctx context.Context, n Node, part tablePart) (*Plan, error) {
	before := part.before()
	opts := ImportOptions{
		Type:     before.Type,
		Force:    true,
		Way:      fsm.WayRestore,
		settings: before.Settings,
	}
	if part.current != nil {
		opts.IfVersion = &part.current.Version
	} else {
		opts.Accept = func(digest string) bool { return digest == "" }
	}
	if part.isStructural() {
		opts.NoUTF8 = before.Settings.NoUTF8
		opts.UTF8 = !before.Settings.NoUTF8
	}

	editor := before.EditItems()
	now := time.Now()
	for later := range fsm.DiffItems(part.after, part.current) {
		was, is := later.OldItem().At(now), later.NewItem().At(now)
		if was.Equal(is) {
			continue
		}
		// Rules are reverted as a whole, so a later ban must not keep the rule underneath it from returning.
		if part.isStructural() && was.WithoutTemporary().Equal(is.WithoutTemporary()) {
			is.Permanent = editor.Item(later.Key).Permanent
		}
		editor.Set(later.Key, is)
	}
	next := editor.Table()
	op := &ImportTable{Table: part.name, Options: opts, Entries: next.All(), exact: next}
	return op.plan(ctx, n, 1)
}
