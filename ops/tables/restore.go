package tables

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// RestoreTable is the Operation that replaces the content of a table with its content as of a
// raft index. It fails if the table did not exist then.
type RestoreTable struct {
	Table string
	Index uint64

	restore *ImportTable // imports the previous version, once that has been found
}

// Targets implements Operation.
func (op *RestoreTable) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *RestoreTable) validate() error {
	return dict.CheckTableName(op.Table)
}

func (op *RestoreTable) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	if op.restore != nil {
		return op.restore.plan(ctx, n, attempt)
	}
	previous, err := op.findVersion(ctx, n)
	if err != nil {
		return nil, fmt.Errorf("restore table %s at %d: %w", op.Table, op.Index, err)
	}

	// The history keeps the newest settings, not those as of the index.
	settings := previous.Settings
	if int64(previous.Len()) > settings.MaxEntries {
		// The limit would evict the restored entries again.
		settings.MaxEntries = 0
	}
	op.restore = &ImportTable{
		Table:   op.Table,
		Entries: previous.All(),
		exact:   previous,
		Options: ImportOptions{
			Type:     previous.Type,
			Force:    true,
			Way:      fsm.WayRestore,
			NoUTF8:   settings.NoUTF8,
			UTF8:     !settings.NoUTF8,
			settings: settings,
		},
	}
	return op.restore.plan(ctx, n, attempt)
}

// findVersion returns the table as it was at the index.
func (op *RestoreTable) findVersion(ctx context.Context, n Node) (*fsm.Table, error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	if op.Index > state.Index {
		return nil, fmt.Errorf("%w: the newest index is %d", cluster.ErrRefused, state.Index)
	}
	previous, known := n.FSM().History().At(state, op.Table, op.Index)
	if !known {
		return nil, n.forgotten(op.Table)
	}
	if previous == nil {
		return nil, fmt.Errorf("%w: the table did not exist", cluster.ErrRefused)
	}
	return previous, nil
}

// SaveSnapshot writes a snapshot of all tables of this node to w.
func (n Node) SaveSnapshot(_ context.Context, w io.Writer) error {
	state, err := n.State()
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return fsm.WriteSnapshot(w, state, n.SnapshotHeader())
}

// SnapshotHeader returns the header for a snapshot file that this node writes now.
func (n Node) SnapshotHeader() fsm.SnapshotHeader {
	return fsm.SnapshotHeader{
		Created: time.Now().UTC().Format(time.RFC3339),
		Node:    n.Name(),
		Program: n.Version(),
	}
}

// LoadSnapshot is the Operation that atomically replaces tables with those of a snapshot file. The
// whole file is verified first. A restored table gets the type, entries and settings that it has
// in the snapshot.
type LoadSnapshot struct {
	Snapshot io.Reader

	// Tables names the tables to restore. If it is empty, all are restored, and tables that are
	// not in the snapshot are dropped.
	Tables []string

	// Memory limits the verification of pattern tables, which precedes the plan. Nil means no limit.
	Memory *budget.Reservation

	restored    []string
	content     map[string]*fsm.Table // verified, by table name
	writeOrders map[string][][]byte   // keys of each cache, least recently written first
}

// Targets implements Operation.
func (op *LoadSnapshot) Targets() []Target {
	return tableTargets(op.Tables...)
}

// Restored returns the sorted names of the tables that the operation takes from the snapshot.
func (op *LoadSnapshot) Restored() []string {
	return op.restored
}

func (op *LoadSnapshot) validate() error {
	snapshot, err := fsm.ReadSnapshot(op.Snapshot)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	names := slices.Clone(op.Tables)
	if len(names) == 0 {
		for name := range snapshot.State.Each() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	op.restored = slices.Compact(names)

	op.content = map[string]*fsm.Table{}
	op.writeOrders = map[string][][]byte{}
	for _, name := range op.restored {
		table, ok := snapshot.State.Table(name)
		if !ok {
			return fmt.Errorf("restore snapshot: it has no table %s: %w", name, dict.ErrBadSource)
		}
		if err := checkEntries(op.Memory, table); err != nil {
			return fmt.Errorf("restore snapshot: table %s: %w", name, err)
		}
		op.content[name] = table
		op.writeOrders[name] = snapshot.WriteOrder(name)
	}
	return nil
}

func (op *LoadSnapshot) plan(ctx context.Context, n Node, _ int) (*Plan, error) {
	// The counts must include every write that was acknowledged before the request.
	if err := n.Barrier(ctx); err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	plan := newPlan(n.FSM().State())
	plan.Forced = true
	for _, name := range op.restored {
		content := op.content[name]
		table := plan.addRestoredTable(name, content)
		if dict.IsPattern(content.Type) {
			table.rules = &newRules{typ: content.Type, entries: content.Table}
		}
	}
	if len(op.Tables) == 0 {
		for _, info := range plan.state.Tables() {
			if !slices.Contains(op.restored, info.Name) {
				plan.addRestoredTable(info.Name, nil)
			}
		}
	}
	plan.commit = func(ctx context.Context) error { return op.commit(ctx, n, plan) }
	return plan, nil
}

// A RestoredTable describes the effect of a snapshot on one table.
type RestoredTable struct {
	Table   string `json:"table"`
	Added   int    `json:"added"`
	Changed int    `json:"changed"`
	Removed int    `json:"removed"`
	Created bool   `json:"created"` // the table exists only in the snapshot
	Dropped bool   `json:"dropped"` // the table is not in the snapshot

	// PreviousVersion is the version that the counts are based on. It is 0 for a new table.
	PreviousVersion uint64 `json:"previous_version"`
}

// addRestoredTable adds a table to the plan of a LoadSnapshot. content is nil for a table that is dropped.
//
// The counts do not pin the table. Postfix writes to its caches all the time, so a restore that
// depended on their versions might never be committed.
func (p *Plan) addRestoredTable(name string, content *fsm.Table) *TableChange {
	table := p.addWholeTable(name, content)
	effect := table.count()
	previous, _ := p.state.Table(name)
	p.result.Restored = append(p.result.Restored, RestoredTable{
		Table:   name,
		Added:   effect.Added,
		Changed: effect.Changed,
		Removed: effect.Removed,
		Created: table.Creates,
		Dropped: content == nil,

		PreviousVersion: versionOf(previous),
	})
	return table
}

func (op *LoadSnapshot) commit(ctx context.Context, n Node, plan *Plan) error {
	change := stagedChange{way: fsm.WayRestore, pinned: plan.pinned}
	for _, name := range op.restored {
		change.loads = append(change.loads, loadOf(name, op.content[name]))
	}
	if len(plan.pinned) == 0 {
		// There will be no second attempt, so the tables can be released while they are sent.
		op.content = nil
		plan.Tables = nil
	}
	result, err := n.commitStage(ctx, change, fsm.StageCommit{Restore: true, DropOthers: len(op.Tables) == 0})
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	plan.result.Index = result.Index

	for _, name := range op.restored {
		if err := n.restoreWriteOrder(ctx, name, op.writeOrders[name]); err != nil {
			return fmt.Errorf("restore snapshot: %w: all entries are restored, but not the order of the cache %s: %w",
				dict.ErrUnknownOutcome, name, err)
		}
	}
	return nil
}

// restoreWriteOrder rewrites entries of a cache with their current values in the given order, so
// that they are evicted in that order. A concurrent write of the same key by Postfix may be lost,
// as if it had come just before the restore.
func (n Node) restoreWriteOrder(ctx context.Context, name string, keys [][]byte) error {
	for len(keys) > 0 {
		table, _ := n.FSM().State().Table(name)
		write := &fsm.Write{}
		size := 0
		for len(keys) > 0 && len(write.Ops) < refreshBatch && size < chunkBytes {
			key := keys[0]
			keys = keys[1:]
			item := table.Item(key)
			value := item.Permanent.Value
			if value == nil || item.IsTemporary() { // A write would end the temporary value.
				continue
			}
			write.Ops = append(write.Ops, fsm.Op{Kind: fsm.OpUpdate, Way: fsm.WayRestore, Table: name, Key: key, Value: value})
			size += len(key) + len(value)
		}
		if _, err := n.applyPinned(ctx, fsm.WayUnknown, nil, write); err != nil {
			return err
		}
	}
	return nil
}

// checkEntries returns dict.ErrBadSource if the table has an invalid entry or rule.
func checkEntries(memory *budget.Reservation, table *fsm.Table) error {
	if dict.IsPattern(table.Type) {
		return pattern.CheckEntriesWithin(memory, table.Type, table.All())
	}
	for key, value := range table.All() {
		if err := dict.CheckEntry(key, value); err != nil {
			return err
		}
	}
	return nil
}
