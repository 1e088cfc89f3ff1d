package tables

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// maxDiffAttempts is how often an unconditional import tries to send only the difference. Such an
// attempt fails if somebody else writes to the table meanwhile. After that, the import sends the
// whole table.
const maxDiffAttempts = 4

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

	// exact, if not nil, is a version of the table that has the Entries. Its notes and temporary values replace the current ones.
	exact *fsm.Table

	next *packed.Table         // Entries, once they have been read
	owns func(key []byte) bool // see Node.Owner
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

func (op *ImportTable) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	if n.hasDomains() && op.Options.Accept == nil {
		// A conditional import sends only the difference, which leaves other domains untouched.
		op.Options.Accept = func(string) bool { return true }
	}
	if op.next == nil {
		plan, err := op.planIfKnown(ctx, n)
		if plan != nil || err != nil {
			return plan, err
		}
		if err := op.readEntries(ctx, n); err != nil {
			return nil, err
		}
	}
	// The comparison must see every write that was acknowledged while the entries were read.
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	return op.planDifference(n, attempt)
}

// planIfKnown returns a plan without changes if the table already has Options.Digest. Otherwise it
// returns nil.
func (op *ImportTable) planIfKnown(ctx context.Context, n Node) (*Plan, error) {
	opts := op.Options
	if opts.Digest == "" || opts.Accept != nil || len(opts.Annotations) > 0 {
		return nil, nil
	}
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	plan := newPlan(n.FSM().State())
	table, exists := plan.state.Table(op.Table)
	if !exists || table.Type != opts.Type || opts.changesFolding(table) {
		return nil, nil
	}
	permanent := table.Permanent()
	if permanent.Digest().String() != opts.Digest {
		return nil, nil
	}

	plan.addTable(op.Table, noChanges)
	plan.result.Import = op.result(table, importCounts{unchanged: permanent.Len()})
	plan.commit = func(ctx context.Context) error { return op.finish(ctx, n, plan, permanent) }
	return plan, nil
}

// readEntries packs the entries and checks that they suit the type of the table.
func (op *ImportTable) readEntries(ctx context.Context, n Node) error {
	opts := op.Options
	entries := op.Entries
	op.Entries = nil // releases the caller's copy of a large table
	if opts.Way == fsm.WayRestore {
		// A previous version contains the keys of all domains.
		entries = n.OwnEntries(op.Table, entries)
	}
	next, err := n.build(ctx, entries)
	if err != nil {
		return err
	}

	if dict.IsPattern(opts.Type) {
		err = pattern.CheckEntriesWithin(n.Memory, opts.Type, next.All())
	} else if !opts.Force && !opts.isCopy {
		err = dict.CheckNoRules(next.All(), next.Len())
	}
	if err != nil {
		return err
	}
	if err := n.checkOwn(op.Table, next); err != nil {
		return err
	}
	op.next = next
	op.owns = n.Owner(op.Table)
	return nil
}

// planDifference compares the entries with the current table.
func (op *ImportTable) planDifference(n Node, attempt int) (*Plan, error) {
	opts := op.Options
	plan := newPlan(n.FSM().State())
	plan.Forced = opts.Force
	current, exists := plan.state.Table(op.Table)
	refolds := opts.changesFolding(current)
	if n.hasDomains() && (!exists || dict.IsPattern(current.Type) || refolds) {
		return nil, n.otherDomain("it cannot create a table, or change how a table folds its keys")
	}

	current, err := n.partWithin(op.Table, current)
	if err != nil {
		return nil, err
	}
	if !opts.accepts(current) {
		return nil, fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}
	if exists && current.Type != opts.Type {
		return nil, fmt.Errorf("%w: %s is of type %s", fsm.ErrExists, op.Table, current.Type)
	}
	if refolds && opts.Merge {
		return nil, fmt.Errorf("%w: a merge cannot change how keys are folded; import the whole table", dict.ErrBadSource)
	}

	effect := op.effectOn(current)
	counts := countChanges(effect.changes, op.rows())
	table := plan.addTable(op.Table, effect.changes)
	if !n.hasDomains() {
		table.draft = effect.draft
	}
	table.Creates = !exists
	table.Structural = !exists || refolds || dict.IsPattern(opts.Type)
	if dict.IsPattern(opts.Type) {
		table.rules = &newRules{typ: opts.Type, entries: op.next}
	}
	table.limits = newImportLimits(opts, current, op.next, counts)
	plan.result.Import = op.result(current, counts)

	commit := &importCommit{
		op:        op,
		node:      n,
		plan:      plan,
		current:   current,
		effect:    effect,
		counts:    counts,
		allowDiff: attempt <= maxDiffAttempts,
	}
	plan.commit = commit.run
	return plan, nil
}

// result returns the result of the import as it is before the commit.
func (op *ImportTable) result(current *fsm.Table, counts importCounts) ImportResult {
	return ImportResult{
		Table:     op.Table,
		Added:     counts.added,
		Changed:   counts.changed,
		Removed:   counts.removed,
		Unchanged: counts.unchanged,
		Version:   versionOf(current),
		Was:       versionOf(current),
		NoUTF8:    op.Options.NoUTF8,
	}
}

// finish completes an import whose entries are in the table. If imported is not nil, its entries
// are refreshed so that they do not expire earlier than new ones.
func (op *ImportTable) finish(ctx context.Context, n Node, plan *Plan, imported *packed.Table) error {
	if imported != nil {
		if err := n.refresh(ctx, op.Table, op.Options.Way, imported); err != nil {
			return err
		}
	}
	plan.result.Import.Index = n.FSM().State().Index
	return nil
}

// An importCommit commits one plan of an import. It sends the difference to the current table, or
// the whole table if the difference is more than half of it.
type importCommit struct {
	op        *ImportTable
	node      Node
	plan      *Plan
	current   *fsm.Table // nil if the table does not exist
	effect    importEffect
	counts    importCounts
	allowDiff bool
}

func (c *importCommit) run(ctx context.Context) error {
	opts := c.op.Options
	var toRefresh *packed.Table
	if c.current != nil && c.current.Settings.ExpireAfter > 0 {
		toRefresh = c.op.next
	}
	if c.isIdentical() && (!opts.NewVersion || c.op.next.Len() == 0 || dict.IsPattern(opts.Type)) {
		return c.op.finish(ctx, c.node, c.plan, toRefresh)
	}

	send := c.sendWhole
	if c.prefersDifference() {
		send = c.sendDifference
	} else if c.effect.setsItems {
		send = c.sendDraft
	}
	result, err := send(ctx)
	if result.Status == fsm.TooMuch {
		return removalLimitError(c.op.Table, result.Text, nil)
	}
	if err != nil {
		return err
	}
	c.plan.result.Index = result.Index
	c.plan.result.Import.Version = result.Index
	c.plan.result.Import.Was = result.PreviousVersion
	return c.op.finish(ctx, c.node, c.plan, toRefresh)
}

// isIdentical reports whether the import would leave an existing table as it is.
func (c *importCommit) isIdentical() bool {
	return c.current != nil && !c.op.Options.changesFolding(c.current) && c.plan.result.Import.Modified() == 0
}

// isPinned reports whether the check has inspected the imported table.
func (c *importCommit) isPinned() bool {
	_, pinned := c.plan.pinned[c.op.Table]
	return pinned
}

func (c *importCommit) prefersDifference() bool {
	opts := c.op.Options
	if c.current == nil || dict.IsPattern(opts.Type) || opts.changesFolding(c.current) {
		return false
	}
	if opts.isConditional() || c.isPinned() || c.effect.setsItems {
		return true
	}
	return c.allowDiff && c.counts.bytes <= c.op.next.Bytes()/2
}

// sendDifference commits only the entries that differ, if the table is unchanged since the plan.
func (c *importCommit) sendDifference(ctx context.Context) (fsm.Result, error) {
	changes := c.effect.changes
	if c.isIdentical() {
		// Writing the first entry again gives the table the new version that NewVersion asks for.
		key, value, _ := c.op.next.Next(nil)
		changes = slices.Values([]fsm.Change{{Key: key, New: value}})
	}
	written, removed, err := c.node.packChanges(changes)
	if err != nil {
		return fsm.Result{}, err
	}
	loads := differenceLoads(c.op.Table, c.op.Options.Type, written, removed)
	if c.current.HasMetadata() || c.effect.setsItems {
		loads[0].items, err = c.node.packItems(changes)
		if err != nil {
			return fsm.Result{}, err
		}
	}

	change := stagedChange{loads: loads, way: c.op.Options.Way, pinned: c.plan.pinned}
	return c.node.commitStage(ctx, change, fsm.StageCommit{IfVersion: c.current.Version})
}

// sendDraft commits the whole result with its notes and temporary values, if the table is unchanged since the plan.
func (c *importCommit) sendDraft(ctx context.Context) (fsm.Result, error) {
	change := stagedChange{
		loads:  []load{loadOf(c.op.Table, c.effect.draft())},
		way:    c.op.Options.Way,
		pinned: c.plan.pinned,
	}
	commit := fsm.StageCommit{Restore: true, IfVersion: versionOf(c.current), MustNotExist: c.current == nil}
	return c.node.commitStage(ctx, change, commit)
}

// sendWhole commits all entries.
func (c *importCommit) sendWhole(ctx context.Context) (fsm.Result, error) {
	op := c.op
	opts := op.Options
	loads := []load{{name: op.Table, typ: opts.Type, table: op.next}}
	commit := fsm.StageCommit{Merge: opts.Merge}
	switch {
	case c.current == nil:
		loads[0].settings = opts.settings
		commit.MustNotExist = opts.Accept != nil || c.isPinned()
	case opts.isConditional() || c.isPinned():
		commit.IfVersion = c.current.Version
	}
	if opts.changesFolding(c.current) {
		// The keys and the setting must change atomically.
		loads[0].settings = c.current.Settings
		commit.Restore = true
	}
	loads[0].settings.NoUTF8 = !dict.IsPattern(opts.Type) && opts.TakesBytes(loads[0].settings)
	if !opts.Force && !opts.Merge && (c.current == nil || c.current.Settings.HasRemovalLimit()) {
		commit.CheckedVersion = new(versionOf(c.current))
	}

	// The entries are released while they are sent, unless a check may need them again.
	canRetry := len(c.plan.pinned) > 0
	if !canRetry {
		op.next = nil
	}
	result, err := c.node.commitStage(ctx, stagedChange{loads: loads, way: opts.Way, pinned: c.plan.pinned}, commit)
	if errors.Is(err, fsm.ErrConflict) && !canRetry {
		return result, fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}
	if errors.Is(err, cluster.ErrRefused) && commit.MustNotExist {
		return result, &Refusal{
			Reason: ErrUpgradeNeeded,
			Text:   fmt.Sprintf("%v; until all relays are upgraded, a table cannot be created conditionally", err),
			Table:  op.Table,
		}
	}
	return result, err
}
