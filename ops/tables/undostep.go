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

// Undone is the result of an UndoChange.
type Undone struct {
	Index   uint64   `json:"index"` // of the undo, which can be undone in turn
	Tables  []string `json:"tables"`
	Entries int      `json:"entries"` // that were restored or deleted
}

// A Guard returns an error for each table or key that the caller may not change.
type Guard struct {
	Table func(table string) error
	Key   func(table string, key []byte) error // the key is nil for the table as a whole
}

// UndoChange is the Operation that atomically reverts everything that one log entry has changed: a
// batch, a replacement, an import or a single entry. Changes of caches are left out.
//
// If an entry has changed again since, the operation fails with an ErrChanged that says who
// changed it. If the history lacks a part of the change, it fails with ErrForgotten.
type UndoChange struct {
	Index uint64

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
		entries, err := op.checkPart(n, part)
		if err != nil {
			return nil, err
		}
		undone.Tables = append(undone.Tables, part.name)
		undone.Entries += entries
	}

	var plan *Plan
	switch {
	case len(parts) == 1 && parts[0].isWhole():
		plan, err = planUndoByImport(ctx, n, parts[0])
		if err != nil {
			return nil, replanIfChanged(err)
		}
	case undone.Entries > maxEdits || slices.ContainsFunc(parts, tablePart.isStructural):
		return nil, op.refuse(ErrUndoRestore, "", "restored several tables")
	default:
		plan = planUndoByEdits(n, state, parts)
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

// replanIfChanged asks for another attempt if somebody has written since the undo was checked. The
// next attempt either succeeds or names the entry that is in the way.
func replanIfChanged(err error) error {
	if errors.Is(err, ErrChanged) {
		return fsm.ErrConflict
	}
	return err
}

func (op *UndoChange) refuse(reason error, table, what string) error {
	return &Refusal{
		Reason: reason,
		Text:   fmt.Sprintf("change %d cannot be undone, because it has %s", op.Index, what),
		Table:  table,
		Index:  op.Index,
	}
}

// findParts returns what the log entry has done to each table that it has changed.
func (op *UndoChange) findParts(n Node, state *fsm.State) ([]tablePart, error) {
	history := n.FSM().History()
	var parts []tablePart
	complete := true
	for _, name := range history.Names() {
		part := tablePart{name: name}
		records, _ := history.Records(state, name)
		for i := range records {
			if records[i].Index == op.Index && !records[i].ByCache() {
				part.records = append(part.records, records[i])
			}
		}
		if len(part.records) == 0 {
			continue
		}
		part.current, _ = state.Table(name)
		if part.isWhole() && complete {
			part.after, complete = history.At(state, name, op.Index)
		}
		if !part.isEmpty() {
			if err := op.Guard.Table(name); err != nil {
				return nil, err
			}
		}
		parts = append(parts, part)
	}
	if len(parts) == 0 {
		return nil, fmt.Errorf("nobody made a change at index %d, or it is %w", op.Index, ErrForgotten)
	}

	first := parts[0].records[0]
	if first.Way == fsm.WayRename {
		return nil, op.refuse(ErrUndoRename, "", "renamed a table")
	}
	if !complete || len(parts) < int(first.Together) {
		return nil, fmt.Errorf("a part of change %d is %w", op.Index, ErrForgotten)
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

// checkPart returns the number of entries that a part has changed, or why it cannot be undone.
func (op *UndoChange) checkPart(n Node, part tablePart) (int, error) {
	entries := 0
	for change := range part.changes() {
		if err := op.Guard.Key(part.name, change.Key); err != nil {
			return 0, err
		}
		entries++
	}
	if part.isStructural() {
		return entries, op.checkStructuralPart(part)
	}

	if part.current == nil {
		return 0, noTableError(part.name)
	}
	for change := range part.changes() {
		current, _ := part.current.Get(change.Key)
		if !sameValue(current, change.New) {
			who := n.whoChanged(part.name, change.Key, op.Index)
			return 0, fmt.Errorf("table %s, key %q: %w: %s", part.name, change.Key, ErrChanged, who)
		}
	}
	return entries, nil
}

func (op *UndoChange) checkStructuralPart(part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil {
		return err
	}
	if part.before() == nil {
		// Postfix would defer mail without the table, and bounce it with an empty one.
		return op.refuse(ErrUndoCreate, part.name, "created table "+part.name)
	}
	if !part.isUntouchedSince() {
		return fmt.Errorf("table %s: %w", part.name, ErrChanged)
	}
	return nil
}

// planUndoByEdits reverts each entry on the condition that it still has the value it was given.
func planUndoByEdits(n Node, state *fsm.State, parts []tablePart) *Plan {
	var edits []Edit
	for _, part := range parts {
		for change := range part.changes() {
			edits = append(edits, Edit{
				Table: part.name,
				Key:   bytes.Clone(change.Key),
				Value: change.Old,
				If:    fsm.IfValue(change.New),
			})
		}
	}
	plan := newPlan(state)
	groups := plan.addEdits(edits)
	plan.commit = func(ctx context.Context) error {
		_, err := n.commitEdits(ctx, plan, groups)
		return err
	}
	return plan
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

	next := before.Edit()
	for later := range fsm.Diff(entriesOf(part.after), entriesOf(part.current)) {
		if later.New == nil {
			next.Delete(later.Key)
		} else {
			next.Put(later.Key, later.New)
		}
	}
	op := &ImportTable{Table: part.name, Options: opts, Entries: next.Table().All()}
	return op.plan(ctx, n, 1)
}

// A tablePart is what one log entry has done to one table.
type tablePart struct {
	name    string
	records []fsm.Record // at least one
	after   *fsm.Table   // the table just after the log entry; only set if isWhole
	current *fsm.Table   // nil if the table does not exist now
}

// isWhole reports whether the history has one record for the whole table instead of one per entry.
func (p tablePart) isWhole() bool {
	return p.records[0].Whole
}

// before returns the table before a change of the whole table, or nil if it did not exist.
func (p tablePart) before() *fsm.Table {
	return p.records[0].Before
}

// isEmpty reports whether the log entry only wrote what the table already had.
func (p tablePart) isEmpty() bool {
	if p.isWhole() {
		return p.before() != nil && Signature(p.before()) == Signature(p.after)
	}
	return !slices.ContainsFunc(p.records, func(r fsm.Record) bool { return !sameValue(r.Old, r.New) })
}

// isStructural reports whether the part cannot be undone entry by entry: it changed rules, or the
// existence, type or key folding of the table.
func (p tablePart) isStructural() bool {
	if !p.isWhole() {
		return false
	}
	before := p.before()
	if before == nil || p.after == nil || dict.IsPattern(before.Type) {
		return true
	}
	return before.Type != p.after.Type || before.Settings.NoUTF8 != p.after.Settings.NoUTF8
}

// isUntouchedSince reports whether the table is still as a change of the whole table left it.
func (p tablePart) isUntouchedSince() bool {
	if p.current == nil || p.after == nil {
		return p.current == p.after
	}
	return p.current.Digest() == p.after.Digest()
}

// changes yields the changed entries. A key is valid only until the next iteration.
func (p tablePart) changes() iter.Seq[fsm.Change] {
	if p.isWhole() {
		return fsm.Diff(entriesOf(p.before()), entriesOf(p.after))
	}
	return func(yield func(fsm.Change) bool) {
		for _, record := range p.records {
			if sameValue(record.Old, record.New) {
				continue
			}
			if !yield(record.Change) {
				return
			}
		}
	}
}
