package tables

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// ImportTable is the Operation that replaces the content of a table, or adds to it with
// Options.Merge. It creates the table if necessary, and writes nothing if nothing differs. If the
// table has expire-after, every imported entry counts as written now.
//
// The entries are permanent values. The table keeps its temporary ones, and the notes of the keys that remain.
//
// Options.DryRun is ignored; ExecuteOptions.DryRun decides.
//
// An ImportTable serves one call of Execute, which changes it in this order:
//
//  1. validate fills in the defaults of Options.
//  2. load consumes Entries.
//  3. plan runs once for each attempt, and changes nothing.
//  4. If the commit is a stage that cannot conflict, it releases the loaded entries.
type ImportTable struct {
	Table   string
	Options ImportOptions

	// Entries yields the new content in strictly ascending order of keys. It is iterated at most
	// once. If it ends prematurely, the context must be canceled first. Otherwise a partial
	// table would be taken for a complete one.
	Entries iter.Seq2[[]byte, []byte]

	// Content, if not nil, takes the place of Entries. It saves a copy of a large table that the caller has in memory.
	Content *packed.Table

	// ReadAt, if not nil, holds the tables as they were when the entries were read from their source. A key whose permanent value has
	// changed since then keeps that newer value.
	ReadAt *fsm.State

	loaded *packed.Table // Entries, once they have been read
	step   *Step         // if not nil, the import also copies the temporary values of this step

	annotations []*dict.Annotation // those of Options, sorted by key
	hasAllNotes bool               // a permanent value of a hash table loses its note unless an annotation has one
}

// Targets implements Operation.
func (op *ImportTable) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *ImportTable) setDefaults() {
	op.Options.Type = cmp.Or(op.Options.Type, dict.TypeHash)
	if op.Options.Way == fsm.WayUnknown {
		op.Options.Way = fsm.WayImport
	}
}

func (op *ImportTable) request() Request {
	return Request{preconditions: op.Options.preconditions(op.Table)}
}

func (op *ImportTable) validate() error {
	op.setDefaults()
	if err := dict.CheckTableName(op.Table); err != nil {
		return err
	}
	if err := dict.CheckTableType(op.Options.Type); err != nil {
		return err
	}
	if op.Options.Merge && dict.IsPattern(op.Options.Type) {
		return invalidf("a pattern table cannot be merged, because the order of its rules matters")
	}
	if len(op.Options.Annotations) > 0 && dict.IsPattern(op.Options.Type) {
		return invalidf("the text of a pattern table has comments instead of notes, and no expiries")
	}
	for _, annotation := range op.Options.Annotations {
		if err := annotation.Check(); err != nil {
			return fmt.Errorf("import into %s: %w", op.Table, err)
		}
	}
	op.sortAnnotations()
	return nil
}

// load reads the entries and checks them. If the table already has entries with Options.Digest, it takes those and reads nothing.
func (op *ImportTable) load(ctx context.Context, n Node) error {
	entries := op.Entries
	op.Entries = nil // releases the caller's copy of a large table
	known, err := op.findKnownEntries(ctx, n)
	if known != nil || err != nil {
		op.loaded = known
		return err
	}

	op.loaded = op.Content
	if op.loaded == nil {
		op.loaded, err = n.build(ctx, entries)
	}
	if err != nil {
		return err
	}
	opts := op.Options
	if dict.IsPattern(opts.Type) {
		err = pattern.CheckEntries(n.Memory, opts.Type, op.loaded.All())
	} else if !opts.Force && !opts.isReplica {
		err = dict.CheckNoRules(op.loaded.All(), op.loaded.Len())
	}
	if err != nil {
		return err
	}
	return n.checkOwn(op.Table, op.loaded)
}

// findKnownEntries returns the permanent entries of the table if they have Options.Digest, and otherwise nil.
func (op *ImportTable) findKnownEntries(ctx context.Context, n Node) (*packed.Table, error) {
	// A caller that is limited to some domains must not learn whether it has guessed the digest of the whole table.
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
	// before is nil if the table does not exist.
	before, err := p.node.partWithin(op.Table, p.Peek(op.Table))
	if err != nil {
		return err
	}
	if opts.Merge && opts.changesFolding(before) {
		return invalidf("a merge cannot change how keys are folded; import the whole table")
	}
	if opts.Merge {
		// Only a merge copies entries. Once the copy exists, the budget finds it in the heap.
		memory := p.node.Memory.Sibling()
		defer memory.Release()
		if err := memory.Reserve(before.MergeSize(op.loaded)); err != nil {
			return err
		}
	}
	wanted, err := op.contentFor(before, p.now, p.memory)
	if err != nil {
		return err
	}

	p.Forced = opts.Force
	p.way = opts.Way
	// An import with a precondition saves an edit of the table as its caller has seen it, so it keeps the changes of others as a merge does.
	if opts.Way == fsm.WayImport && (opts.Merge || p.isConditional) {
		p.way = fsm.WayMerge
	}
	table, changed, err := p.addContent(wanted)
	if err != nil {
		return err
	}
	table.limits = newImportLimits(opts, before, op.loaded, changed)
	p.result.Import.NoUTF8 = opts.NoUTF8
	p.result.Import.Drift = op.revertedChanges(p, table)

	if opts.NewVersion && opts.Type == dict.TypeHash {
		table.ensureNewVersion(before)
	}
	p.renewAfterCommit(op.Table, op.loaded)
	p.onRelease = func() { op.loaded = nil }
	return nil
}

// ensureNewVersion makes the commit give a hash table a new version even if no entry differs, by writing one entry of visible again.
// visible is the part of the table that the caller may write. If it is empty, the table keeps its version.
func (t *TableChange) ensureNewVersion(visible *fsm.Table) {
	if t.needsCommit() {
		return
	}
	t.plan.dependOnPermanent(t.Name)
	key, _, found := visible.Next(nil)
	if !found {
		return
	}
	item := visible.Item(key)
	t.payload.Writes = slices.Values([]fsm.Change{fsm.NewChange(key, item, item)})
}

// build is changeset.Pack for entries from outside. It fails if ctx has ended, because entries may then be missing.
func (n Node) build(ctx context.Context, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := changeset.Pack(n.Memory, entries)
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", dict.ErrBadSource, err)
	}
	return table, nil
}
