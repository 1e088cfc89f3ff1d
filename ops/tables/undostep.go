package tables

import (
	"bytes"
	"fmt"
	"slices"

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
// batch, a replacement, an import, an apply or a single entry. Changes of caches are left out.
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

func (op *UndoChange) plan(p *Plan) error {
	parts, err := op.findParts(p.node, p.state)
	if err != nil {
		return err
	}
	undone := &p.result.Undone
	entries := map[string]int{} // by table
	for _, part := range parts {
		earlier := undone.Entries
		if err := op.checkPart(p, part, undone); err != nil {
			return err
		}
		entries[part.name] = undone.Entries - earlier
		undone.Tables = append(undone.Tables, part.name)
	}
	if undone.Entries == 0 && undone.Kept > 0 {
		return fmt.Errorf("nothing is left to undo of change %d, because each of its entries is different now: %w", op.Index, ErrChanged)
	}

	p.way = fsm.WayUndo
	if op.canRestore(p, parts, undone.Entries) {
		for _, part := range parts {
			part.planRestore(p)
		}
		return nil
	}
	if len(parts) > 1 && undone.Entries > MaxEdits && !parts[0].isAlwaysRevertible() {
		return op.refuse(ErrUndoRestore, "", fmt.Sprintf("it has more than %d entries in several tables, which have changed since", MaxEdits))
	}
	for _, part := range parts {
		if op.canRestore(p, []tablePart{part}, entries[part.name]) {
			part.planRestore(p)
		} else {
			part.planRevert(p)
		}
	}
	return nil
}

// canRestore reports whether the parts, which have changed the given number of entries, are best undone by putting back the previous
// versions of their tables, with their settings. That is only right while nothing else has changed those tables.
func (op *UndoChange) canRestore(p *Plan, parts []tablePart, entries int) bool {
	for _, part := range parts {
		isNewest := part.current != nil && part.current.Version == op.Index
		if !isNewest || part.before() == nil || op.Guard.Key(part.name, nil) != nil {
			return false
		}
	}
	if len(parts) == 1 {
		return parts[0].isCheaperToReplace(entries)
	}
	return entries > MaxEdits || slices.ContainsFunc(parts, tablePart.isStructural)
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
func (op *UndoChange) checkPart(p *Plan, part tablePart, undone *Undone) error {
	for change := range part.visibleChanges() {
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
	for change := range part.changes() {
		_, canRevert := Revert(change, part.current.Item(change.Key), p.now)
		switch {
		case canRevert:
		case op.KeepModified:
			undone.Entries--
			undone.Kept++
			if len(undone.KeptSample) < maxKeptSample {
				undone.KeptSample = append(undone.KeptSample, Target{Table: part.name, Key: bytes.Clone(change.Key)})
			}
		default:
			who := p.node.whoChanged(part.name, change.Key, op.Index)
			return fmt.Errorf("table %s, key %q: %w: %s", part.name, change.Key, ErrChanged, who)
		}
	}
	return nil
}

func (op *UndoChange) checkStructuralPart(part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil {
		return err
	}
	if part.before() == nil && !part.isAlwaysRevertible() {
		// Postfix would defer mail without the table, and bounce it with an empty one.
		return op.refuse(ErrUndoCreate, part.name, "it created table "+part.name)
	}
	if !part.isUntouchedSince() {
		return fmt.Errorf("table %s: %w", part.name, ErrChanged)
	}
	return nil
}
