package tables

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
)

// A Node is a cluster.Node with the operations of this package.
type Node struct {
	*cluster.Node
	Token string // name of the caller's token, for the history; empty for an operator

	// Domains, if there are any, limit entries, pages, explanations, histories, watches, diffs, imports and restores to their keys.
	// They do not limit State, Tables and the methods of a Table.
	Domains []string
}

// Apply calls cluster.Node.Apply, and adds the token to the command.
func (n Node) Apply(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	c.Origin.Token = n.Token
	return n.Node.Apply(ctx, c)
}

// Tables describes all tables. It fails whenever a lookup would fail: a node that has not caught up does not know its tables.
func (n Node) Tables(context.Context) ([]fsm.TableInfo, error) {
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	return s.Tables(), nil
}

// Entries returns the entries whose keys begin with prefix, ordered by key, as they are now.
func (n Node) Entries(table string, prefix []byte) (iter.Seq2[[]byte, []byte], error) {
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	t, ok := s.Table(table)
	if !ok {
		return nil, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	}
	return n.own(table, t.Prefix(prefix)), nil
}

// Page returns up to limit entries whose keys begin with prefix and are greater than after, ordered by key. An empty after means
// from the beginning.
func (n Node) Page(table string, prefix, after []byte, limit int) ([]fsm.Entry, error) {
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	t, ok := s.Table(table)
	if !ok {
		return nil, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	}
	entries := t.Prefix(prefix)
	if len(after) > 0 && bytes.Compare(after, prefix) >= 0 {
		entries = t.After(after)
	}
	list, owns := []fsm.Entry{}, n.Owner(table)
	for key, value := range entries {
		if len(list) == limit || !bytes.HasPrefix(key, prefix) {
			break
		}
		if owns(key) {
			list = append(list, fsm.NewEntry(key, value))
		}
	}
	return list, nil
}

// TypeOf returns the type of a table. If the table does not exist, it returns wanted, or hash if that is empty.
func (n Node) TypeOf(table, wanted string) string {
	if t, ok := n.FSM().State().Table(table); ok {
		return t.Type
	}
	return cmp.Or(wanted, dict.TypeHash)
}

// SettingsOf returns the settings of a table. They are zero if the table does not exist.
func (n Node) SettingsOf(table string) dict.Settings {
	if t, ok := n.FSM().State().Table(table); ok {
		return t.Settings
	}
	return dict.Settings{}
}

// Fold folds a key as the keys of a table are folded.
func (n Node) Fold(table string, key []byte) []byte {
	return dict.AppendFoldAs(nil, key, n.SettingsOf(table).NoUTF8)
}

// Diff returns what an import of entries would change. A table that does not exist counts as empty.
func (n Node) Diff(ctx context.Context, table string, entries iter.Seq2[[]byte, []byte]) (iter.Seq[fsm.Change], error) {
	next, err := build(ctx, entries)
	if err != nil {
		return nil, fmt.Errorf("diff with table %s: %w", table, err)
	}
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	t, _ := s.Table(table)
	return fsm.Diff(entriesOf(n.Part(table, t)), next), n.checkOwn(table, next)
}
