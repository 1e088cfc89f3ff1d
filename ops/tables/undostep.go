package tables

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
)

// Undone says what UndoStep has done.
type Undone struct {
	Index   uint64   `json:"index"` // of the undo, which can be undone too
	Tables  []string `json:"tables"`
	Entries int      `json:"entries"` // that were put back or deleted
}

// A Guard returns an error for what the caller may not change.
type Guard struct {
	Table func(table string) error
	Key   func(table string, key []byte) error // the key is nil for the table as a whole
}

// A tableStep is what one log entry has done to one table.
type tableStep struct {
	name       string
	records    []fsm.Record // at least one
	after, now *fsm.Table   // nil if the table does not exist; after is only set for a change of the whole table
}

// UndoStep puts back, in one step, all that the log entry at index has changed: a batch, a replacement, an import, or one entry.
// It leaves out the changes of caches. If an entry is not as that step left it, nothing is changed, and the error is an
// ErrChanged that says who changed the entry since. If the history lacks a part of the step, the error is ErrForgotten.
func (n Node) UndoStep(ctx context.Context, index uint64, guard Guard) (Undone, error) {
	for {
		if err := n.Barrier(ctx); err != nil {
			return Undone{}, err
		}
		steps, err := n.findSteps(index, guard)
		if err != nil {
			return Undone{}, err
		}
		var u Undone
		for _, step := range steps {
			entries, err := n.checkUndo(step, guard)
			if err != nil {
				return Undone{}, err
			}
			u.Tables, u.Entries = append(u.Tables, step.name), u.Entries+entries
		}
		switch {
		case len(steps) == 1 && steps[0].isCheaperToReplace(u.Entries) && guard.Key(steps[0].name, nil) == nil:
			u.Index, err = n.undoTables(ctx, index, steps, guard)
		case len(steps) == 1 && steps[0].records[0].Whole:
			u.Index, err = n.undoWhole(ctx, steps[0])
		case u.Entries > maxEdits || slices.ContainsFunc(steps, tableStep.isIndivisible):
			u.Index, err = n.undoTables(ctx, index, steps, guard)
		default:
			u.Index, err = n.undoEntries(ctx, steps)
		}
		if !errors.Is(err, ErrChanged) { // else somebody has written since the check
			return u, err
		}
	}
}

// findSteps returns what the log entry at index has done to each table.
func (n Node) findSteps(index uint64, guard Guard) ([]tableStep, error) {
	s, history := n.FSM().State(), n.FSM().History()
	var steps []tableStep
	var incomplete error
	for _, name := range history.Names() {
		step := tableStep{name: name}
		records, begin := history.Records(s, name)
		for i := range records {
			if r := &records[i]; r.Index == index && !r.ByCache() {
				step.records = append(step.records, *r)
			}
		}
		if step.records == nil {
			continue
		}
		step.now, _ = s.Table(name)
		if step.records[0].Whole {
			var known bool
			step.after, known = history.At(s, name, index)
			if !known {
				incomplete = step.resultForgotten(begin)
			}
		}
		if err := guard.Table(name); err != nil && !step.isEmpty() {
			return nil, err
		}
		steps = append(steps, step)
	}
	since := history.CompleteSince()
	if len(steps) == 0 && index > since {
		return nil, fmt.Errorf("nobody made a change at index %d, or it is %w", index, ErrForgotten)
	}
	if len(steps) == 0 {
		return nil, fmt.Errorf("nobody made a change at index %d, or it is %w, which is complete only after index %d",
			index, ErrForgotten, since)
	}
	switch first := steps[0].records[0]; {
	case first.Way == fsm.WayRename:
		return nil, fmt.Errorf("%w: change %d has renamed a table; see: postraft table rename", cluster.ErrRefused, index)
	case len(steps) < int(first.Together):
		return nil, fmt.Errorf("a part of change %d is %w, which is complete only after index %d", index, ErrForgotten, max(since, index))
	case incomplete != nil:
		return nil, incomplete
	case first.Way == fsm.WayCommand && first.Together == 0 && (len(steps) > 1 || len(steps[0].records) > 1):
		return nil, fmt.Errorf("%w: separate changes share index %d; name table and key", cluster.ErrRefused, index)
	}
	steps = slices.DeleteFunc(steps, tableStep.isEmpty)
	if len(steps) == 0 {
		return nil, fmt.Errorf("%w: change %d has left all entries alone, so there is nothing to undo", cluster.ErrRefused, index)
	}
	return steps, nil
}

// resultForgotten returns the error for a change of a whole table that cannot be told from later changes, because some of those
// were evicted. begin is the index after which the table's history is complete.
func (s tableStep) resultForgotten(begin uint64) error {
	r := s.records[0]
	err := fmt.Errorf("what change %d made of table %s is %w, which is complete only after index %d", r.Index, s.name, ErrForgotten, begin)
	if r.Before == nil {
		return err
	}
	return fmt.Errorf("%w; to undo it together with all later changes, run: postraft table restore %s --at-version %d",
		err, s.name, r.Before.Version)
}

// isEmpty reports whether the step has written only what the table had already.
func (s tableStep) isEmpty() bool {
	if before := s.records[0].Before; s.records[0].Whole {
		return before != nil && s.after != nil && before.Digest() == s.after.Digest() && before.Type == s.after.Type &&
			before.Settings.NoUTF8 == s.after.Settings.NoUTF8
	}
	return !slices.ContainsFunc(s.records, func(r fsm.Record) bool { return !sameValue(r.Old, r.New) })
}

// changes yields the changes of entries. A key is valid until the next change is yielded.
func (s tableStep) changes() iter.Seq[fsm.Change] {
	if s.records[0].Whole {
		return fsm.Diff(entriesOf(s.records[0].Before), entriesOf(s.after))
	}
	return func(yield func(fsm.Change) bool) {
		for _, r := range s.records {
			if !sameValue(r.Old, r.New) && !yield(r.Change) {
				return
			}
		}
	}
}

// isIndivisible reports whether the step cannot be undone entry by entry: it has changed rules, or what kind of table there is.
func (s tableStep) isIndivisible() bool {
	before := s.records[0].Before
	return s.records[0].Whole && (before == nil || s.after == nil || dict.IsPattern(before.Type) || before.Type != s.after.Type ||
		before.Settings.NoUTF8 != s.after.Settings.NoUTF8)
}

// isUntouched reports whether the table is as a change of the whole table has left it.
func (s tableStep) isUntouched() bool {
	return s.now == s.after || s.now != nil && s.after != nil && s.now.Digest() == s.after.Digest()
}

// isCheaperToReplace reports whether the step, which has changed so many entries, is best undone by putting the previous version
// back as it is. An import would hold two more copies of most of the table in memory. A cache would lose its write order.
func (s tableStep) isCheaperToReplace(entries int) bool {
	r := s.records[0]
	return r.Before != nil && entries > r.Before.Len()/2 &&
		s.now != nil && s.now.Version == r.Index && s.now.Settings == r.Before.Settings && !s.now.Settings.IsCache()
}

// checkUndo returns how many entries the step has changed, or why it cannot be undone.
func (n Node) checkUndo(s tableStep, guard Guard) (entries int, err error) {
	for c := range s.changes() {
		if err := guard.Key(s.name, c.Key); err != nil {
			return 0, err
		}
		entries++
	}
	first := s.records[0]
	if s.isIndivisible() {
		switch err = guard.Key(s.name, nil); {
		case err != nil:
		case first.Before == nil: // Postfix would defer mail without the table, and bounce it with an empty one
			err = fmt.Errorf("%w: change %d has created table %s; if Postfix does not need it, run: postraft table drop %s",
				cluster.ErrRefused, first.Index, s.name, s.name)
		case !s.isUntouched():
			err = fmt.Errorf("table %s: %w", s.name, ErrChanged)
		}
		return entries, err
	}
	if s.now == nil {
		return 0, fmt.Errorf("table %s: %w", s.name, dict.ErrNoTable)
	}
	for c := range s.changes() {
		if now, _ := s.now.Get(c.Key); !sameValue(now, c.New) {
			return 0, fmt.Errorf("table %s, key %q: %w: %s", s.name, c.Key, ErrChanged, n.whoChanged(s.name, c.Key, first.Index))
		}
	}
	return entries, nil
}

func (n Node) undoEntries(ctx context.Context, steps []tableStep) (index uint64, err error) {
	var edits []Edit
	for _, s := range steps {
		for c := range s.changes() {
			edits = append(edits, Edit{s.name, bytes.Clone(c.Key), c.Old, fsm.IfValue(c.New)})
		}
	}
	return n.Edit(ctx, edits)
}

// undoTables undoes a change of whole tables by restoring their previous versions atomically.
// A commit has one condition for all of its tables, so each must still have the version that the change gave it.
func (n Node) undoTables(ctx context.Context, index uint64, steps []tableStep, guard Guard) (uint64, error) {
	var loads []load
	for _, s := range steps {
		err := guard.Key(s.name, nil) // The settings are restored too.
		if err != nil {
			return 0, err
		}
		before := s.records[0].Before
		if before == nil || s.now == nil || s.now.Version != index {
			return 0, fmt.Errorf("%w: change %d cannot be undone atomically, because it dropped table %s or that has changed since; "+
				"for each of its tables, run: postraft table restore NAME --at-version %d", cluster.ErrRefused, index, s.name, index-1)
		}
		loads = append(loads, load{name: s.name, typ: before.Type, table: before.Table, settings: before.Settings})
	}
	r, err := n.stage(ctx, loads, fsm.WayRestore, fsm.StageCommit{Restore: true, IfVersion: index})
	if errors.Is(err, fsm.ErrConflict) {
		return 0, ErrChanged
	}
	return r.Index, err
}

// undoWhole undoes a change of a whole table by an import, which has no limit of size. Later changes of other entries stay.
func (n Node) undoWhole(ctx context.Context, s tableStep) (index uint64, err error) {
	before := s.records[0].Before
	opts := ImportOptions{Type: before.Type, Force: true, Way: fsm.WayRestore, settings: before.Settings}
	if s.now != nil {
		opts.IfVersion = &s.now.Version
	} else {
		opts.Accept = func(digest string) bool { return digest == "" }
	}
	if s.isIndivisible() {
		opts.NoUTF8, opts.UTF8 = before.Settings.NoUTF8, !before.Settings.NoUTF8
	}
	next := before.Edit()
	for later := range fsm.Diff(entriesOf(s.after), entriesOf(s.now)) {
		if later.New == nil {
			next.Delete(later.Key)
		} else {
			next.Put(later.Key, later.New)
		}
	}
	r, err := n.Import(ctx, s.name, opts, next.Table().All())
	return r.Version, err
}
