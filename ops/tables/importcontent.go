package tables

import (
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables/internal/replica"
)

// This file computes the table that an import wants. In all its functions, before is the current table, or nil if there is none. The
// methods Item, TextSignature and HasMetadata treat a nil table as empty.

// contentFor returns what the import makes of a table. Each step overrides those before it:
//
//  1. The entries become the permanent values.
//  2. Notes that the new content has no place for are kept or removed.
//  3. The annotations set notes and temporary values.
//  4. The keys in Options.Keep get their current items back.
//  5. The temporary values of another cluster are copied.
//  6. The keys that were written since ReadAt get their current items back.
func (op *ImportTable) contentFor(before *fsm.Table, now time.Time, memory *budget.Reservation) (content, error) {
	imported := before
	if !op.isOwnExport(before) {
		imported = op.withPermanentValues(before)
	}

	annotated, err := op.annotate(op.adjustNotes(imported, before), now, memory)
	if err != nil {
		return content{}, err
	}
	editor := annotated.EditItems()
	for _, key := range op.Options.Keep {
		editor.Set(key, before.Item(key))
	}
	if err := op.copyTemporaryValues(editor, imported, now); err != nil {
		return content{}, err
	}
	if err := op.keepNewerValues(editor, before); err != nil {
		return content{}, err
	}
	after := editor.Table()

	wanted := content{
		table:           op.Table,
		before:          before,
		after:           after,
		values:          op.valueCount(),
		action:          fsm.ActionImport,
		items:           fsm.DiffMetadata(imported, after),
		mayWriteBlindly: !op.dependsOnCurrentValues(before),
	}
	if op.Options.Merge && before != nil {
		wanted.action = fsm.ActionMerge
		wanted.merged = op.loaded
	}
	return wanted, nil
}

// isOwnExport reports whether the entries are an unchanged export of a cidr table. Importing it would needlessly turn the networks that
// were put one by one into lines of the text.
func (op *ImportTable) isOwnExport(before *fsm.Table) bool {
	if before == nil || before.Type != dict.TypeCIDR || op.Options.Type != dict.TypeCIDR || op.step != nil {
		return false
	}
	return before.Permanent().Digest() == op.loaded.Digest()
}

// withPermanentValues returns a new version of the table, which it may thus modify: the table as the state machine leaves it after an
// import of the bare entries.
func (op *ImportTable) withPermanentValues(before *fsm.Table) *fsm.Table {
	var imported *fsm.Table
	switch {
	case before == nil || before.Type != op.Options.Type:
		imported = fsm.DraftTable(op.loaded, op.Options.Type, dict.Settings{})
	case op.Options.Merge:
		imported = before.DraftMerge(op.loaded)
	default:
		imported = before.Reimported(op.loaded)
	}
	imported.Settings.NoUTF8 = !dict.IsPattern(imported.Type) && op.Options.TakesBytes(imported.Settings)
	return imported
}

// adjustNotes carries the notes of a cidr table over to its new text, or removes those that a complete file no longer has.
func (op *ImportTable) adjustNotes(imported, before *fsm.Table) *fsm.Table {
	switch {
	case before != nil && before.Type == dict.TypeCIDR && !op.isOwnExport(before):
		return withRuleNotes(imported, before)
	case op.hasAllNotes && imported.Type == dict.TypeHash:
		return op.withoutOtherNotes(imported)
	default:
		return imported
	}
}

func (op *ImportTable) copyTemporaryValues(editor *fsm.ItemEditor, imported *fsm.Table, now time.Time) error {
	if op.step == nil || op.step.Temporary == nil {
		return nil
	}
	changes, err := replica.TemporaryChanges(*op.step, imported, now)
	if err != nil {
		return err
	}
	for _, change := range changes {
		editor.Set(change.Key, change.NewItem())
	}
	return nil
}

// keepNewerValues implements ReadAt. The rules of a pattern table are not independent of each other, so a newer text is an error.
func (op *ImportTable) keepNewerValues(editor *fsm.ItemEditor, before *fsm.Table) error {
	if op.ReadAt == nil || before == nil {
		return nil
	}
	atRead, existed := op.ReadAt.Table(op.Table)
	if !existed || atRead.Type != before.Type {
		return changedError(op.Table) // Somebody has created or replaced the table since.
	}
	if dict.IsPattern(before.Type) {
		return changedUnless(atRead.TextSignature() == before.TextSignature(), op.Table)
	}
	if atRead.Version == before.Version {
		return nil
	}
	for newer := range fsm.Diff(atRead.Permanent(), before.Permanent()) {
		editor.Set(newer.Key, before.Item(newer.Key))
	}
	return nil
}

// valueCount returns how many permanent and temporary values the caller has supplied.
func (op *ImportTable) valueCount() int {
	count := op.loaded.Len()
	for _, annotation := range op.Options.Annotations {
		if annotation.Value != nil {
			count++
		}
	}
	if op.step != nil && op.step.Temporary != nil {
		count += op.step.Temporary.Len()
	}
	return count
}

// dependsOnCurrentValues reports whether the wanted table is right only while the permanent values stay as they are. A merge into a
// missing table, for example, must not replace one that somebody else creates meanwhile.
func (op *ImportTable) dependsOnCurrentValues(before *fsm.Table) bool {
	return len(op.Options.Keep) > 0 || op.ReadAt != nil || op.Options.Merge && before == nil
}
