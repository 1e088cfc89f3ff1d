package service

import (
	"context"
	"fmt"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/export"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// The methods in this file read the local replica; see AwaitCurrent. A caller with domains sees each
// table as if it contained only the keys of those domains.

// Tables describes the tables that the caller may read.
func (s *Session) Tables(ctx context.Context) ([]fsm.TableInfo, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	all, err := s.node.Tables(ctx)
	if err != nil {
		return nil, err
	}
	return s.visibleTables(all), nil
}

// visibleTables filters descriptions of tables, and reduces their figures to the caller's entries.
func (s *Session) visibleTables(all []fsm.TableInfo) []fsm.TableInfo {
	state := s.node.FSM().State()
	visible := []fsm.TableInfo{}
	for _, info := range all {
		if s.rights.CanSeeTable(info.Name) {
			visible = append(visible, s.node.PartInfo(state, info))
		}
	}
	return visible
}

// TableNames returns the sorted names of the tables that the caller may read. Unlike Tables, it is
// cheap for a caller with domains, and also works while the node is catching up.
func (s *Session) TableNames() []string {
	var names []string
	for _, info := range s.node.FSM().State().Tables() {
		if s.rights.CanSeeTable(info.Name) {
			names = append(names, info.Name)
		}
	}
	return names
}

// TypeOf returns the type of a table. It is that of a hash table if the table does not exist, or if the caller may not read it.
func (s *Session) TypeOf(table string) string {
	if !s.rights.CanSeeTable(table) {
		return dict.TypeHash
	}
	return s.node.TypeOf(table, "")
}

// FoldKey folds a key as Postfix does before it looks the key up in a table.
func (s *Session) FoldKey(table string, key []byte) []byte {
	return s.node.Fold(table, key)
}

// A TableView is an immutable version of a table, as far as the caller may see it.
type TableView struct {
	Info fsm.TableInfo

	session *Session
	table   *fsm.Table
}

// Entries yields the entries of the table in key order.
func (v TableView) Entries() iter.Seq2[[]byte, []byte] {
	return v.session.node.OwnEntries(v.Info.Name, v.table.Listing().All())
}

// Text returns the caller's part of the table as source text.
func (v TableView) Text() export.Text {
	return export.Text{Table: v.table, Has: v.session.node.Owner(v.Info.Name)}
}

// PermanentDigest identifies the entries that an import would replace.
func (v TableView) PermanentDigest() string {
	return packed.DigestOf(v.session.node.OwnEntries(v.Info.Name, v.table.Permanent().After(nil))).String()
}

// Items yields the items of a hash table in key order. A key is valid until the next one is yielded.
func (v TableView) Items() iter.Seq2[[]byte, dict.Item] {
	return v.table.WithItems(v.session.node.OwnEntries(v.Info.Name, v.table.After(nil)))
}

// Table returns the current version of a table. If it does not exist, the error has the kind
// api.NotFound.
func (s *Session) Table(name string) (TableView, error) {
	if err := s.Require(auth.ReadTable, name); err != nil {
		return TableView{}, err
	}
	state, err := s.node.State()
	if err != nil {
		return TableView{}, err
	}
	info, exists := state.TableInfo(name)
	if !exists {
		return TableView{}, TableNotFound(name)
	}
	table, _ := state.Table(name)
	return TableView{Info: s.node.PartInfo(state, info), session: s, table: table}, nil
}

// DigestAt returns the digest that a table had at a raft index. ok is false if the caller may not read
// the table, or if that version is unknown.
func (s *Session) DigestAt(table string, index uint64) (digest string, ok bool) {
	if !s.rights.CanSeeTable(table) || s.node.HidesPast(table, index) {
		return "", false
	}
	version, _ := s.node.FSM().History().At(s.node.FSM().State(), table, index)
	if version == nil {
		return "", false
	}
	return s.node.PartDigest(table, version).String(), true
}

// Get looks up a key and explains the result. Unless exact is set, the key is folded first.
func (s *Session) Get(table string, key []byte, exact bool) (tables.Explanation, error) {
	if err := s.RequireKey(table, key); err != nil {
		return tables.Explanation{}, err
	}
	explanation, err := s.node.Explain(table, key, exact)
	if err != nil {
		return explanation, err
	}
	return explanation, s.Memory().ReserveReply([]byte(explanation.Value))
}

// Item returns everything that a table holds for a folded key, even while the node is catching up. The item is empty if the
// caller may not read it.
func (s *Session) Item(table string, key []byte) dict.Item {
	if !s.rights.CanSeeKey(table, key) {
		return dict.Item{}
	}
	return s.node.Item(table, key)
}

// Lookup returns the values of many keys, in the order of the keys. It does not fold them.
func (s *Session) Lookup(ctx context.Context, table string, keys [][]byte) ([]api.Value, error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	handle := s.node.Table(table, fsm.WayUnknown)
	values := make([]api.Value, len(keys))
	for i, key := range keys {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err := s.RequireKey(table, key); err != nil {
			return nil, err
		}
		release, err := s.node.ReserveMatch(table, key)
		if err != nil {
			return nil, err
		}
		value, found, err := handle.Lookup(key)
		release()
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", table, err)
		}
		if err := s.Memory().ReserveReply(value); err != nil {
			return nil, err
		}
		values[i] = api.Value{Found: found, Value: value}
	}
	return values, nil
}

// Entries returns all entries whose keys start with prefix, in key order.
func (s *Session) Entries(table string, prefix []byte) (iter.Seq2[[]byte, []byte], error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	if err := s.Memory().Reserve(BufferBytes); err != nil {
		return nil, err
	}
	return s.node.Entries(table, prefix)
}

// Items is Entries with the notes and the expiries.
func (s *Session) Items(table string, prefix []byte) (iter.Seq2[[]byte, dict.Item], error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	if err := s.Memory().Reserve(BufferBytes); err != nil {
		return nil, err
	}
	return s.node.Items(table, prefix)
}

// Page returns up to limit entries whose keys start with prefix and are greater than after.
func (s *Session) Page(table string, prefix, after []byte, limit int) ([]fsm.Entry, error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	return s.node.Page(table, prefix, after, limit)
}

// Find returns one page of the entries that contain a text. The search's Sees function is replaced by
// the caller's rights.
func (s *Session) Find(ctx context.Context, search tables.Search) (tables.Found, error) {
	if search.Text == "" {
		return tables.Found{}, api.Errorf(api.Usage, "the search text is empty")
	}
	if err := s.rights.RequireReadable(search.Tables...); err != nil {
		return tables.Found{}, err
	}
	search.Sees = s.rights.CanSeeKey
	return s.node.Find(ctx, search)
}

// Diff returns what an import of the entries and annotations would change. A missing table counts as empty.
func (s *Session) Diff(ctx context.Context, table string, entries iter.Seq2[[]byte, []byte],
	annotations []dict.Annotation) (iter.Seq[fsm.Change], error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return nil, err
	}
	return s.node.Diff(ctx, table, entries, annotations)
}

// TableNotFound returns the error for a read of a table that does not exist.
func TableNotFound(name string) error {
	return api.Errorf(api.NotFound, "table %s does not exist", name).WithCause("there is no table %q", name).Because(api.ReasonUnknownTable)
}
