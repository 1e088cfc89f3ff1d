package tables

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A Table is a handle for a raft table. The table need not exist. It implements dict.Reader and dict.Writer.
type Table struct {
	node Node
	name string
	way  fsm.Way
}

var _ dict.FlagReader = (*Table)(nil)

// Table returns the handle for the raft table with this name. It never blocks. The history says that its changes came this
// way.
func (n Node) Table(name string, way fsm.Way) *Table { return &Table{n, name, way} }

// Lookup implements dict.Reader. It takes no lock, and allocates only if it fails.
func (t *Table) Lookup(key []byte) (value []byte, found bool, err error) {
	return t.LookupFlags(key, 0)
}

// LookupFlags implements dict.FlagReader.
func (t *Table) LookupFlags(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	if err := t.node.CheckServing(t.name); err != nil {
		return nil, false, err
	}
	value, found, err = t.node.FSM().State().LookupFlags(t.name, key, flags)
	if err == nil && !found {
		err = t.node.CheckComplete()
	}
	return value, found, err
}

// LookupQuickly implements dict.QuickReader.
func (t *Table) LookupQuickly(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	if err := t.node.CheckServing(t.name); err != nil {
		return nil, false, err
	}
	value, found, err = t.node.FSM().State().LookupWithin(t.name, key, flags, pattern.InlineBudget)
	if err == nil && !found {
		err = t.node.CheckComplete()
	}
	return value, found, err
}

// AppendFold implements dict.Folder.
func (t *Table) AppendFold(dst, key []byte) []byte {
	return dict.AppendFoldAs(dst, key, t.node.SettingsOf(t.name).NoUTF8)
}

// Next implements dict.Reader.
func (t *Table) Next(after []byte) (key, value []byte, found bool, err error) {
	if err := t.node.CheckServing(t.name); err != nil {
		return nil, nil, false, err
	}
	if err := t.node.CheckComplete(); err != nil {
		return nil, nil, false, err
	}
	if t.Kind() == dict.Pattern {
		return nil, nil, false, fmt.Errorf("table %s: %w: a table of rules has no keys to list", t.name, dict.ErrConfig)
	}
	return t.node.FSM().State().Next(t.name, after)
}

// WriteWithin implements proxy.Table. The limit does not cancel the write: that depends on the ctx of Update and Delete.
func (t *Table) WriteWithin() time.Duration {
	limit := dict.CacheWriteDeadline // Create sets it
	if table, ok := t.node.FSM().State().Table(t.name); ok {
		limit = table.Settings.WriteWithin()
	}
	return t.node.WriteWithin(limit)
}

// Kind implements dict.Reader.
func (t *Table) Kind() dict.Flags {
	if table, ok := t.node.FSM().State().Table(t.name); ok && dict.IsPattern(table.Type) {
		return dict.Pattern
	}
	return dict.Fixed
}

// Update implements dict.Writer.
func (t *Table) Update(ctx context.Context, key, value []byte) error {
	if err := dict.CheckEntry(key, value); err != nil {
		return err
	}
	_, err := t.write(ctx, fsm.Op{Kind: fsm.OpUpdate, Key: key, Value: value})
	return err
}

// Delete implements dict.Writer.
func (t *Table) Delete(ctx context.Context, key []byte) (found bool, err error) {
	status, err := t.write(ctx, fsm.Op{Kind: fsm.OpDelete, Key: key})
	return err == nil && status == fsm.OpDone, err
}

func (t *Table) write(ctx context.Context, op fsm.Op) (fsm.OpStatus, error) {
	if t.Kind() == dict.Pattern { // the state machine would refuse it too, at the cost of a log entry
		return 0, fmt.Errorf("table %s: %w", t.name, dict.ErrReadOnly)
	}
	op.Table, op.Way = t.name, t.way
	var r fsm.Result
	var err error
	if t.node.Token == "" {
		r, err = t.node.Write(ctx, op)
	} else { // Node.Write puts writes of several callers into one command, which can name only one token
		r, err = t.node.Apply(ctx, &fsm.Command{Body: &fsm.Write{Ops: []fsm.Op{op}}})
	}
	if err != nil {
		return 0, fmt.Errorf("write to table %s: %w", t.name, err)
	}
	return r.OpStatus(t.name)
}

// DeleteIf deletes the entry if it still has the value seen. If it has another value, DeleteIf keeps it. found reports whether
// there was an entry, deleted or not.
func (t *Table) DeleteIf(ctx context.Context, key, seen []byte) (found bool, err error) {
	if v, ok, err := t.Lookup(key); err == nil && ok && !bytes.Equal(v, seen) {
		return true, nil
	}
	status, err := t.write(ctx, fsm.Op{Kind: fsm.OpDeleteIf, Key: key, Value: seen})
	return err == nil && status != fsm.OpAbsent, err
}

// ChangeIf updates an entry, or deletes it if value is nil. Before that it calls accept with the present value, or nil if there
// is no entry. If accept returns false, ChangeIf changes nothing and returns ErrChanged.
func (t *Table) ChangeIf(ctx context.Context, key, value []byte, accept func(now []byte) bool) error {
	if err := dict.CheckEntry(key, value); err != nil {
		return err
	}
	for {
		if err := t.node.Barrier(ctx); err != nil {
			return err
		}
		table, ok := t.node.FSM().State().Table(t.name)
		switch {
		case !ok:
			return fmt.Errorf("table %s: %w", t.name, dict.ErrNoTable)
		case dict.IsPattern(table.Type):
			return fmt.Errorf("table %s: %w", t.name, dict.ErrReadOnly)
		case !accept(valueIn(table, key)):
			return fmt.Errorf("table %s: %w", t.name, ErrChanged)
		}
		entry, err := packed.Build(func(yield func(key, value []byte) bool) { yield(key, value) })
		if err != nil {
			return err
		}
		loads := []load{{name: t.name, typ: table.Type, table: entry}}
		if value == nil { // the second table has the keys to remove
			loads = []load{{name: t.name, typ: table.Type, table: &packed.Table{}}, loads[0]}
		}
		_, err = t.node.stage(ctx, loads, t.way, fsm.StageCommit{IfVersion: table.Version})
		if !errors.Is(err, fsm.ErrConflict) {
			return err
		}
		// The table has changed meanwhile, perhaps in another entry: try again.
	}
}

// Create makes an empty hash table for a cache of Postfix. It does nothing if the table exists.
func (t *Table) Create(ctx context.Context) error {
	r, err := t.node.Apply(ctx, &fsm.Command{Origin: fsm.Origin{Way: t.way},
		Body: &fsm.Create{Table: t.name, Type: dict.TypeHash, Settings: dict.Settings{WriteDeadline: dict.CacheWriteDeadline}}})
	if err != nil {
		return fmt.Errorf("create table %s: %w", t.name, err)
	}
	return r.Err()
}
