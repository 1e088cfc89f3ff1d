package tables

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// ImportTable is the Operation that replaces the content of a table, or adds to it with
// Options.Merge. It creates the table if necessary, and writes nothing if nothing differs. If the
// table has expire-after, every imported entry counts as written now.
//
// The entries are permanent values. The table keeps its temporary ones, and the notes of the keys that remain.
//
// Options.DryRun is ignored; ExecuteOptions.DryRun decides.
type ImportTable struct {
	Table   string
	Options ImportOptions

	// Entries yields the new content in strictly ascending order of keys. It is iterated at most
	// once. If it ends prematurely, the context must be canceled first. Otherwise a partial
	// table would be taken for a complete one.
	Entries iter.Seq2[[]byte, []byte]

	// ReadAt, if not nil, holds the tables as they were when the entries were read from their source. A key whose permanent value has
	// changed since then keeps that newer value.
	ReadAt *fsm.State

	loaded *packed.Table // Entries, once they have been read
	step   *Step         // if not nil, the import also copies the temporary values of this step

	hasAllNotes bool // a permanent value of a hash table loses its note unless an annotation has one
}

// Targets implements Operation.
func (op *ImportTable) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *ImportTable) validate() error {
	if op.Options.Type == "" {
		op.Options.Type = dict.TypeHash
	}
	if op.Options.Way == fsm.WayUnknown {
		op.Options.Way = fsm.WayImport
	}
	if err := dict.CheckTableName(op.Table); err != nil {
		return err
	}
	if err := dict.CheckTableType(op.Options.Type); err != nil {
		return err
	}
	if op.Options.Merge && dict.IsPattern(op.Options.Type) {
		return fmt.Errorf("%w: a pattern table cannot be merged, because the order of its rules matters", dict.ErrBadSource)
	}
	if len(op.Options.Annotations) > 0 && dict.IsPattern(op.Options.Type) {
		return fmt.Errorf("%w: the text of a pattern table has comments instead of notes, and no expiries", dict.ErrBadSource)
	}
	for _, annotation := range op.Options.Annotations {
		if err := annotation.Check(); err != nil {
			return fmt.Errorf("import into %s: %w", op.Table, err)
		}
	}
	return nil
}

// load reads the entries and checks that they suit the type of the table.
func (op *ImportTable) load(ctx context.Context, n Node) error {
	entries := op.Entries
	op.Entries = nil // releases the caller's copy of a large table
	known, err := op.findKnownEntries(ctx, n)
	if known != nil || err != nil {
		op.loaded = known
		return err
	}

	op.loaded, err = n.build(ctx, entries)
	if err != nil {
		return err
	}
	opts := op.Options
	if dict.IsPattern(opts.Type) {
		err = pattern.CheckEntriesWithin(n.Memory, opts.Type, op.loaded.All())
	} else if !opts.Force && !opts.isCopy {
		err = dict.CheckNoRules(op.loaded.All(), op.loaded.Len())
	}
	if err != nil {
		return err
	}
	return n.checkOwn(op.Table, op.loaded)
}

// findKnownEntries returns the permanent entries of the table if they have Options.Digest, and otherwise nil.
func (op *ImportTable) findKnownEntries(ctx context.Context, n Node) (*packed.Table, error) {
	if op.Options.Digest == "" || n.hasDomains() {
		return nil, nil
	}
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	table, exists := n.FSM().State().Table(op.Table)
	if !exists || table.Type != op.Options.Type || op.Options.changesFolding(table) {
		return nil, nil
	}
	permanent := table.Permanent()
	if permanent.Digest().String() != op.Options.Digest {
		return nil, nil
	}
	return permanent, nil
}

func (op *ImportTable) plan(p *Plan) error {
	opts := op.Options
	before, err := p.node.partWithin(op.Table, p.Peek(op.Table))
	if err != nil {
		return err
	}
	if opts.Merge && opts.changesFolding(before) {
		return fmt.Errorf("%w: a merge cannot change how keys are folded; import the whole table", dict.ErrBadSource)
	}
	wanted, err := op.contentFor(before, p.now)
	if err != nil {
		return err
	}

	p.Forced = opts.Force
	p.way = opts.Way
	table, changed, err := p.addContent(wanted)
	if err != nil {
		return err
	}
	table.limits = newImportLimits(opts, before, op.loaded, changed)
	p.result.Import.NoUTF8 = opts.NoUTF8
	if opts.NewVersion && !table.writes() && opts.Type == dict.TypeHash {
		table.stored = firstEntryAgain(before)
		p.readPermanent(op.Table)
	}
	p.finishImport(op.Table, op.loaded)
	p.release = func() { op.loaded = nil }
	return nil
}

// firstEntryAgain yields a write without effect, which gives a table a new version. It yields nothing for an empty table.
func firstEntryAgain(table *fsm.Table) iter.Seq[fsm.Change] {
	key, _, found := table.Next(nil)
	if !found {
		return noChanges
	}
	return slices.Values([]fsm.Change{fsm.NewChange(key, table.Item(key), table.Item(key))})
}

// contentFor returns what the import makes of a table, which is nil if it does not exist.
func (op *ImportTable) contentFor(before *fsm.Table, now time.Time) (content, error) {
	imported := op.withEntries(before)
	editor := imported.EditItems()
	if before != nil && before.Type == dict.TypeCIDR && imported != before {
		keepRuleNotes(editor, imported, before)
	}
	if op.hasAllNotes && imported.Type == dict.TypeHash {
		op.removeOtherNotes(editor, imported)
	}
	values := op.loaded.Len()
	// If a file repeats a key, its first line counts.
	for _, annotation := range slices.Backward(op.Options.Annotations) {
		if annotation.Value != nil {
			values++
		}
		item := editor.Item(annotation.Key)
		annotated := annotation.Apply(item)
		if !annotated.Equal(item) && (annotation.Value == nil || annotation.Expires.After(now)) {
			editor.Set(annotation.Key, annotated)
		}
	}
	for _, key := range op.Options.Keep {
		editor.Set(key, before.Item(key))
	}
	if op.step != nil && op.step.Temporary != nil {
		changes, err := op.step.temporaryChanges(imported, now)
		if err != nil {
			return content{}, err
		}
		for _, change := range changes {
			editor.Set(change.Key, change.NewItem())
		}
		values += op.step.Temporary.Len()
	}
	if err := op.keepNewerValues(editor, before); err != nil {
		return content{}, err
	}

	after := editor.Table()
	wanted := content{
		table:      op.Table,
		before:     before,
		after:      after,
		values:     values,
		action:     fsm.ActionImport,
		items:      fsm.DiffMetadata(imported, after),
		isAbsolute: len(op.Options.Keep) == 0 && op.ReadAt == nil,
	}
	if op.Options.Merge && before == nil {
		wanted.isAbsolute = false // It must not replace a table that somebody else has created meanwhile.
	} else if op.Options.Merge {
		wanted.action = fsm.ActionMerge
		wanted.merged = op.loaded
	}
	return wanted, nil
}

// removeOtherNotes removes the notes of the permanent values that have no annotation. editor edits the imported table.
func (op *ImportTable) removeOtherNotes(editor *fsm.ItemEditor, imported *fsm.Table) {
	if !imported.HasMetadata() {
		return
	}
	isNoted := make(map[string]bool, len(op.Options.Annotations))
	for _, annotation := range op.Options.Annotations {
		if annotation.Value == nil {
			isNoted[string(annotation.Key)] = true
		}
	}
	for key, item := range imported.AnnotatedItems() {
		if item.Permanent.Note != "" && !isNoted[string(key)] {
			item.Permanent.Note = ""
			editor.Set(key, item)
		}
	}
}

// withEntries returns a table as the state machine leaves it after an import of the bare entries. before may be nil.
func (op *ImportTable) withEntries(before *fsm.Table) *fsm.Table {
	var imported *fsm.Table
	switch {
	case before == nil || before.Type != op.Options.Type:
		imported = fsm.DraftTable(op.loaded, op.Options.Type, dict.Settings{})
	case op.Options.Merge:
		imported = before.DraftMerge(op.loaded)
	case before.Type == dict.TypeCIDR && op.step == nil && before.Permanent().Digest() == op.loaded.Digest():
		return before // The text is the table's own export.
	default:
		imported = before.Reimported(op.loaded)
	}
	imported.Settings.NoUTF8 = !dict.IsPattern(imported.Type) && op.Options.TakesBytes(imported.Settings)
	return imported
}

// keepNewerValues implements ReadAt. The rules of a pattern table are not independent of each other, so a newer text is an error.
func (op *ImportTable) keepNewerValues(editor *fsm.ItemEditor, before *fsm.Table) error {
	if op.ReadAt == nil || before == nil {
		return nil
	}
	read, existed := op.ReadAt.Table(op.Table)
	if !existed || dict.IsPattern(before.Type) || read.Type != before.Type {
		return changedUnless(read.TextSignature() == before.TextSignature(), op.Table)
	}
	if read.Version == before.Version {
		return nil
	}
	for newer := range fsm.Diff(read.Permanent(), before.Permanent()) {
		editor.Set(newer.Key, before.Item(newer.Key))
	}
	return nil
}
