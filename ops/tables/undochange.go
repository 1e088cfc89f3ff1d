package tables

import (
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
	"postraft/ops/tables/threeway"
)

// A Guard returns an error for each table or key that the caller may not change. Both functions must be set.
type Guard struct {
	Table func(table string) error
	Key   func(table string, key []byte) error // the key is nil for the table as a whole
}

// UndoChange is the Operation that atomically reverts everything that one log entry has changed: a
// batch, a replacement, an import, an apply, a restore or a single entry. Writes of Postfix are left out, and
// so are some tables of a snapshot restore; see undosnapshot.go.
//
// If an entry has changed again since, the operation fails with an ErrChanged that says who
// changed it, unless KeepModified is set. If the history lacks a part of the change, it fails with ErrForgotten.
type UndoChange struct {
	Index uint64

	// KeepModified reverts the rest of the change if some of its entries have been modified again. It does not apply to rules
	// other than networks, or to a table that the change has dropped, unless the change is a restore or an undo; see undomerge.go.
	KeepModified bool

	Amend Amender // may be nil

	// Guard is asked before an error is built that would name a table or key. Only the history
	// knows what the change touched, so the caller cannot check that in advance.
	Guard Guard
}

// Targets implements Operation. The request names only an index.
func (op *UndoChange) Targets() []Target {
	return nil
}

func (op *UndoChange) request() Request {
	return Request{SparesTokens: true}
}

func (op *UndoChange) validate() error {
	return nil
}

func (op *UndoChange) plan(p *Plan) error {
	parts, err := op.findParts(p.node, p.state)
	if err != nil {
		return err
	}
	reverted, err := op.selectParts(p, parts)
	if err != nil {
		return err
	}
	switch {
	case parts[0].kind == limitedTable:
		err = op.planLimitUndo(p, parts[0])
	case parts[0].isMergeable() && op.KeepModified:
		err = op.planMerge(p, reverted)
	case parts[0].isMergeable():
		err = op.planMergeIfUnmodified(p, reverted)
	default:
		err = op.planParts(p, reverted)
	}
	if err != nil {
		return err
	}
	switch parts[0].records[0].Way {
	case fsm.WayApply:
		err = op.restoreBases(p, parts)
	case fsm.WayRestore, fsm.WaySnapshot:
		err = op.restoreBasesBeforeRestore(p, reverted)
	}
	if err != nil {
		return err
	}

	p.result.Undone.Sample = p.sampleOfUndo()
	p.result.Undone.listNamed()
	if parts[0].isFromSnapshot() {
		for _, difference := range p.unrevertedSettings(parts) {
			if op.Guard.Table(difference.Table) == nil {
				p.result.Undone.KeptSettings = append(p.result.Undone.KeptSettings, difference.Table)
				p.result.Undone.SettingsToRevert = append(p.result.Undone.SettingsToRevert, difference)
			}
		}
	}
	return nil
}

// planMergeIfUnmodified adds the undo of a restore to the plan, unless a value that it would revert differs from what the restore has left.
// Such a value may still have been written since, so the undo is a merge.
func (op *UndoChange) planMergeIfUnmodified(p *Plan, parts []tablePart) error {
	for _, part := range parts {
		if part.isNewest() || part.isReimported {
			continue
		}
		if _, _, err := op.prepareUndo(p, part); err != nil {
			return op.adviseKeepModified(part, err)
		}
	}
	return op.planMerge(p, parts)
}

// planParts adds the undo of each part to the plan, or returns why one of them cannot be undone.
func (op *UndoChange) planParts(p *Plan, parts []tablePart) error {
	undone := &p.result.Undone
	var undos []tableUndo
	for _, part := range parts {
		undo, outcome, err := op.prepareUndo(p, part)
		if err != nil {
			return op.adviseKeepModified(part, err)
		}
		if undo.changesNothing() && outcome.Kept == 0 {
			continue // For example, the values that would return have expired.
		}
		undos = append(undos, undo)
		undone.add(outcome)
	}
	if undone.Entries == 0 && undone.Kept > 0 {
		return summarizedError{
			error: fmt.Errorf("nothing is left to undo of change %d, because each of its entries is different now: %w",
				op.Index, opresult.ErrChanged),
			cause: fmt.Sprintf("each entry of change %d was changed again", op.Index),
		}
	}
	p.way = fsm.WayUndo
	return op.planUndos(p, undos, undone.Entries)
}

// prepareUndo returns the undo of one part and its outcome, or why the part cannot be undone.
func (op *UndoChange) prepareUndo(p *Plan, part tablePart) (tableUndo, Undone, error) {
	outcome, err := op.checkPart(p, part)
	if err != nil {
		return tableUndo{}, Undone{}, err
	}
	undo := tableUndo{tablePart: part, entries: outcome.Entries, mayReplace: op.authorizeWholeTable(part.name) == nil}
	if part.isStructural() && part.before != nil {
		undo.reverted, err = op.revertedTable(p, part, &outcome)
		if err != nil {
			return tableUndo{}, Undone{}, err
		}
	}
	return undo, outcome, nil
}

// adviseKeepModified adds the remedy to the error about a part, if KeepModified would avoid that error.
func (op *UndoChange) adviseKeepModified(part tablePart, err error) error {
	_, isAboutEntry := errors.AsType[entryChangedError](err)
	isLaterChange := errors.Is(err, opresult.ErrChanged) || errors.Is(err, dict.ErrNoTable)
	if isAboutEntry || isLaterChange && part.isMergeable() {
		return withKeepModifiedHint(err)
	}
	return err
}

func (op *UndoChange) refuse(reason error, table, why string) error {
	return &opresult.Refusal{
		Reason: reason,
		Text:   fmt.Sprintf("change %d cannot be undone, because %s", op.Index, why),
		Table:  table,
		Index:  op.Index,
	}
}

// findParts returns what the log entry has done to each table that it has written. There is at least one.
func (op *UndoChange) findParts(n Node, state *fsm.State) ([]tablePart, error) {
	history := n.FSM().History()
	var parts []tablePart
	for _, name := range history.Names() {
		part, isChanged := findPart(history, state, name, op.Index)
		if !isChanged {
			continue
		}
		if n.HidesPast(name, op.Index) {
			return nil, hiddenPastError(op.Index)
		}
		parts = append(parts, op.Amend.amendPart(part))
	}
	if len(parts) > 0 {
		return parts, nil
	}

	if isCacheChange(history, state, op.Index) {
		return nil, refusedError(fmt.Sprintf("change %d is an eviction or a write by Postfix, which cannot be undone", op.Index),
			`to revert a new limit, undo the "table set" itself`)
	}
	subject := fmt.Sprintf("there was no change at index %d, or it is", op.Index)
	if completeAfter := history.CompleteSince(); op.Index <= completeAfter {
		return nil, incompleteHistoryError(subject, completeAfter)
	}
	return nil, summarizedError{
		error: fmt.Errorf("%s %w", subject, opresult.ErrForgotten),
		cause: fmt.Sprintf("this node's history has no change %d", op.Index),
		hint:  "see: postraft history",
	}
}

// selectParts returns the parts to revert, or why the change cannot be undone. It sets Undone.Skipped, and adds the renamed tables to
// Undone.KeptTables.
func (op *UndoChange) selectParts(p *Plan, all []tablePart) ([]tablePart, error) {
	var renamed []KeptTable
	if all[0].isMergeable() && op.KeepModified {
		renamed = p.renamedTables(all)
	}
	modified := slices.DeleteFunc(slices.Clone(all), func(part tablePart) bool {
		return part.isEmpty() || slices.ContainsFunc(renamed, func(kept KeptTable) bool { return kept.Table == part.name })
	})
	reverted := modified
	var skipped []string
	if all[0].isFromSnapshot() {
		reverted, skipped = p.selectRestoredParts(modified, renamed)
	}
	if err := op.authorize(reverted, skipped, renamed); err != nil {
		return nil, err
	}
	if err := op.checkHistory(p, all); err != nil {
		return nil, err
	}
	if len(modified) == 0 && len(renamed) == 0 {
		return nil, refusedError(fmt.Sprintf("change %d did not modify any entry, so there is nothing to undo", op.Index), "")
	}
	for _, part := range reverted {
		if part.kind == evictedResult {
			return nil, op.resultEvictedError(part)
		}
	}
	p.result.Undone.Skipped = skipped
	p.result.Undone.KeptTables = renamed
	return reverted, nil
}

// authorize returns an error unless the caller may change the reverted tables, and may learn of the skipped and renamed ones.
func (op *UndoChange) authorize(reverted []tablePart, skipped []string, renamed []KeptTable) error {
	for _, part := range reverted {
		if err := op.Guard.Table(part.name); err != nil {
			return err
		}
	}
	for _, name := range skipped {
		if err := op.authorizeWholeTable(name); err != nil {
			return err
		}
	}
	for _, kept := range renamed {
		if err := op.authorizeWholeTable(kept.Table); err != nil {
			return err
		}
	}
	return nil
}

// checkHistory returns an error unless the parts are the whole of one change, of a kind that can be undone.
func (op *UndoChange) checkHistory(p *Plan, parts []tablePart) error {
	first := parts[0].records[0]
	if first.Way == fsm.WayRename {
		return op.refuse(opresult.ErrUndoRename, "", "it renamed a table")
	}
	if first.EndsTemporary() {
		return undoExpiryError(op.Index)
	}
	if lacksParts(parts) {
		return op.checkMissingParts(p, parts)
	}
	// Independent single writes can be replicated in the same log entry.
	severalRecords := len(parts) > 1 || len(parts[0].records) > 1
	if first.Way == fsm.WayCommand && first.Together == 0 && severalRecords {
		return refusedError(fmt.Sprintf("separate changes share index %d", op.Index), "name the table and key")
	}
	return nil
}

// checkMissingParts returns an error unless the undo can do without the parts that the history lacks.
func (op *UndoChange) checkMissingParts(p *Plan, parts []tablePart) error {
	completeAfter := max(p.node.FSM().History().CompleteSince(), op.Index)
	err := incompleteHistoryError(fmt.Sprintf("a part of change %d is", op.Index), completeAfter)
	switch {
	case !parts[0].isMergeable() || !p.renameExplainsMissingParts(parts):
		return err
	case !op.KeepModified:
		return withKeepModifiedHint(err)
	default:
		return nil
	}
}

// resultEvictedError returns the error for a change of a whole table that cannot be told apart from later changes, because some of those
// were evicted.
func (op *UndoChange) resultEvictedError(part tablePart) error {
	subject := fmt.Sprintf("the result of change %d in table %s is", op.Index, part.name)
	err := incompleteHistoryError(subject, part.completeAfter)
	if part.before == nil {
		return err
	}
	return &opresult.Refusal{
		Reason: opresult.ErrResultEvicted,
		Text:   err.Error(),
		Table:  part.name,
		Index:  part.before.Version,
	}
}

// checkPart returns what undoing one part would do, or why the part cannot be undone.
func (op *UndoChange) checkPart(p *Plan, part tablePart) (Undone, error) {
	outcome := Undone{Tables: []string{part.name}}
	changed := 0
	for change := range part.previewChanges() {
		if err := op.Guard.Key(part.name, change.Key); err != nil {
			return Undone{}, err
		}
		changed++
	}
	if part.isStructural() {
		outcome.Entries = changed
		return outcome, op.checkStructuralPart(part)
	}

	if part.current == nil {
		return Undone{}, noTableError(part.name)
	}
	for change := range part.changes() {
		current := part.current.Item(change.Key).At(p.now)
		undone := part.undoKey(change, current, p.now)
		if undone.Overlap == threeway.Kept && !op.mayKeep(part) {
			return Undone{}, op.modifiedAgainError(p, part.name, change.Key)
		}
		versions := threeway.KeyVersions{BeforeRestore: change.OldItem(), AfterRestore: change.NewItem(), Current: current}
		outcome.recordOverlap(part.name, change.Key, versions.WithoutExpired(p.now), undone)
		// If only one value of the key is kept, the other is still reverted. A value that has expired does not return.
		if !undone.Item.Equal(current) {
			outcome.Entries++
		}
	}
	return outcome, nil
}

// An entryChangedError is the ErrChanged for a single entry that was modified after the change to undo.
type entryChangedError struct {
	summarizedError
}

// mayKeep reports whether the undo of a part may keep an entry that was modified again, instead of failing.
func (op *UndoChange) mayKeep(part tablePart) bool {
	isMerge := part.later != nil
	return op.KeepModified || isMerge
}

func (op *UndoChange) modifiedAgainError(p *Plan, table string, key []byte) error {
	return entryChangedError{summarizedError: summarizedError{
		error: fmt.Errorf("table %s, key %q: %w: %s", table, key, opresult.ErrChanged, p.node.whoChanged(table, key, op.Index)),
		cause: fmt.Sprintf("the entry %q in %s was changed again after change %d", key, table, op.Index),
		hint:  "see: postraft history " + table,
	}}
}

func (op *UndoChange) checkStructuralPart(part tablePart) error {
	if err := op.Guard.Key(part.name, nil); err != nil {
		return err
	}
	if part.kind == createdTable && !part.promisesOneUndo() {
		// Postfix would defer mail without the table, and bounce it with an empty one.
		return op.refuse(opresult.ErrUndoCreate, part.name, "it created table "+part.name)
	}
	if part.isModifiedSince() {
		return summarizedError{
			error: fmt.Errorf("table %s: %w", part.name, opresult.ErrChanged),
			cause: fmt.Sprintf("table %s was changed again after change %d", part.name, op.Index),
			hint:  "see: postraft history " + part.name,
		}
	}
	return nil
}
