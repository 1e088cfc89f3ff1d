package tables

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// A Table is the handle through which Postfix reads a raft table, and postmap(1) updates it. The
// table need not exist. Table implements dict.Reader and dict.Writer.
//
// Writes through a Table take the short path: they do not pass through Node.Execute.
type Table struct {
	node Node
	name string
	way  fsm.Way

	isForPostfix bool // the handle comes from ProxymapTable
}

// The proxymap server finds these by type assertion. Without them, it would fold keys and match patterns differently than Postfix.
var (
	_ dict.Folder      = (*Table)(nil)
	_ dict.FlagReader  = (*Table)(nil)
	_ dict.QuickReader = (*Table)(nil)
)

// Table returns the handle for the named table. It never blocks. The history records changes made
// through the handle with the given way.
func (n Node) Table(name string, way fsm.Way) *Table {
	return &Table{node: n, name: name, way: way}
}

// ProxymapTable returns the handle for the proxymap server, which applies the rule for stale tables. Its lookups continue while the node
// is behind. The server's proxy.MissChecker must therefore decide whether a miss means "not found".
func (n Node) ProxymapTable(name string) *Table {
	return &Table{node: n, name: name, way: fsm.WayProxywrite, isForPostfix: true}
}

// checkServing returns an error while lookups in the table must not be answered.
func (t *Table) checkServing() error {
	if t.isForPostfix {
		return t.node.CheckServingStale(t.name)
	}
	return t.node.CheckServing(t.name)
}

// Lookup implements dict.Reader. It takes no lock, and allocates only if it fails.
func (t *Table) Lookup(key []byte) (value []byte, found bool, err error) {
	return t.LookupFlags(key, 0)
}

// LookupFlags implements dict.FlagReader.
func (t *Table) LookupFlags(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	return t.lookupWithin(key, flags, math.MaxInt)
}

// LookupQuickly implements dict.QuickReader.
func (t *Table) LookupQuickly(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	return t.lookupWithin(key, flags, pattern.InlineBudget)
}

// lookupWithin performs every lookup. The budget limits the steps of pattern matching; see fsm.State.LookupWithin.
func (t *Table) lookupWithin(key []byte, flags dict.Flags, budget int) (value []byte, found bool, err error) {
	if err := t.checkServing(); err != nil {
		return nil, false, err
	}
	query := dict.Query{Key: key, Flags: flags, Budget: budget, Clock: t.node.BanClock()}
	value, found, err = t.node.FSM().State().LookupQuery(t.name, query)
	if err == nil && !found && !t.isForPostfix {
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
		return nil, nil, false, fmt.Errorf("table %s: %w: a pattern table has no keys to list", t.name, dict.ErrConfig)
	}
	return t.node.FSM().State().Next(t.name, after)
}

// WriteWithin implements proxy.Table. The limit does not cancel a write; the context passed to
// Update or Delete does.
func (t *Table) WriteWithin() time.Duration {
	return t.node.WriteWithin(t.node.SettingsOf(t.name).WriteWithin())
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
	if err != nil {
		return false, err
	}
	return status == fsm.OpDone, nil
}

// DeleteIf deletes the entry if it still has the value seen, and keeps it otherwise. found reports
// whether there was an entry, deleted or not.
func (t *Table) DeleteIf(ctx context.Context, key, seen []byte) (found bool, err error) {
	current, found, err := t.Lookup(key)
	if err == nil && found && !bytes.Equal(current, seen) {
		return true, nil
	}
	status, err := t.write(ctx, fsm.Op{Kind: fsm.OpDeleteIf, Key: key, Value: seen})
	if err != nil {
		return false, err
	}
	return status != fsm.OpAbsent, nil
}

func (t *Table) write(ctx context.Context, op fsm.Op) (fsm.OpStatus, error) {
	// The state machine would refuse this too, at the cost of a log entry.
	if t.Kind() == dict.Pattern {
		return 0, readOnlyError(t.name)
	}
	if current, _ := t.node.FSM().State().Table(t.name); fallback.IsCopy(t.name, current.Item) {
		return 0, fmt.Errorf("table %s: %w: it is a fallback copy, which only its reader changes", t.name, dict.ErrReadOnly)
	}
	op.Table = t.name
	op.Way = t.way
	result, err := t.node.log().WriteOne(ctx, op, nil)
	if err != nil {
		return 0, err
	}
	return result.OpStatus(t.name)
}

// Create creates an empty hash table for a client of proxywrite, unless the table exists. The table has no settings, because the client
// may be postmap(1), whose entries must stay and whose writes may wait. Package caches creates the tables of Postfix's daemons.
func (t *Table) Create(ctx context.Context) error {
	create := &fsm.Create{Table: t.name, Type: dict.TypeHash}
	if _, err := t.node.log().ApplyIf(ctx, t.way, nil, create); err != nil {
		return fmt.Errorf("create table %s: %w", t.name, err)
	}
	return nil
}
