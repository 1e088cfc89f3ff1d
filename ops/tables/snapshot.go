package tables

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// SaveSnapshot writes a snapshot of all tables of this node to w.
func (n Node) SaveSnapshot(_ context.Context, w io.Writer) error {
	s, err := n.State()
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return fsm.WriteSnapshot(w, s, n.SnapshotHeader())
}

// SnapshotHeader returns the header of a snapshot file that this node writes now.
func (n Node) SnapshotHeader() fsm.SnapshotHeader {
	return fsm.SnapshotHeader{Created: time.Now().UTC().Format(time.RFC3339), Node: n.Name(), Program: n.Version()}
}

// RestoreSnapshot reads and verifies a whole snapshot, and then replaces tables on all nodes in one atomic step. With
// names, it replaces these tables. Without names, it replaces all tables: those that are not in the snapshot are removed.
//
// A restored table has the type, the entries and the settings that it has in the snapshot. If the snapshot has the order of a
// cache, further steps restore that order. RestoreSnapshot returns the names of the restored tables.
func (n Node) RestoreSnapshot(ctx context.Context, r io.Reader, names []string) ([]string, error) {
	s, err := fsm.ReadSnapshot(r)
	if err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	all := len(names) == 0
	if all {
		for _, info := range s.State.Tables() {
			names = append(names, info.Name)
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var loads []load
	orders := map[string][][]byte{}
	for _, name := range names {
		t, ok := s.State.Table(name)
		if !ok {
			return nil, fmt.Errorf("restore snapshot: it has no table %s: %w", name, dict.ErrBadSource)
		}
		if err := checkEntries(t); err != nil {
			return nil, fmt.Errorf("restore snapshot: table %s: %w", name, err)
		}
		loads = append(loads, load{name, t.Type, t.Table, t.Settings})
		orders[name] = s.WriteOrder(name)
	}
	if _, err := n.stage(ctx, loads, fsm.WayRestore, fsm.StageCommit{Restore: true, DropOthers: all}); err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	for _, name := range names {
		if err := n.rewrite(ctx, name, orders[name]); err != nil {
			return nil, fmt.Errorf("restore snapshot: %w: all entries are restored, but not the order of the cache %s: %w",
				dict.ErrUnknownOutcome, name, err)
		}
	}
	return names, nil
}

// rewrite writes entries of a cache again with their present values, in the order of keys. A write of Postfix that is committed
// during the step with its key is undone, as if it had come just before the restore.
func (n Node) rewrite(ctx context.Context, name string, keys [][]byte) error {
	for len(keys) > 0 {
		table, _ := n.FSM().State().Table(name)
		step := &fsm.Write{}
		for size := 0; len(keys) > 0 && len(step.Ops) < refreshStep && size < chunkBytes; keys = keys[1:] {
			if value := valueIn(table, keys[0]); value != nil {
				step.Ops = append(step.Ops, fsm.Op{Kind: fsm.OpUpdate, Way: fsm.WayRestore, Table: name, Key: keys[0], Value: value})
				size += len(keys[0]) + len(value)
			}
		}
		if r, err := n.Apply(ctx, &fsm.Command{Body: step}); err != nil || r.Err() != nil {
			return cmp.Or(err, r.Err())
		}
	}
	return nil
}

// checkEntries returns dict.ErrBadSource if the table has an invalid entry or rule.
func checkEntries(t *fsm.Table) error {
	if dict.IsPattern(t.Type) {
		return pattern.CheckEntries(t.Type, t.All())
	}
	for key, value := range t.All() {
		if err := dict.CheckEntry(key, value); err != nil {
			return err
		}
	}
	return nil
}
