package database

// To tell whether mail depends on a database, package dependency searches the transport tables for entries that route mail to virtual(8)
// or local(8). This file supplies the entries of a table from the first of three places that applies, and never queries a server:
//
//  1. the raft table, if postraft serves the table;
//  2. the fallback copy, if it is an SQL or LDAP table that has one;
//  3. the source file, such as /etc/postfix/transport for hash:/etc/postfix/transport.
//
// A table that cannot be read is no error here. Its content is reported as unknown, and the caller decides what to assume.

import (
	"bytes"
	"errors"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/source/internal/dependency"
)

// listerOf returns a function that lists the tables of a Postfix instance.
func (m *Manager) listerOf(instance *mta.Instance) dependency.Lister {
	return func(use catalog.Use) (mta.Listing, bool) {
		state := m.node.FSM().State()
		if raftTable := instance.RaftTableBehind(use.Table); raftTable != "" {
			return listRaftTable(state, raftTable)
		}
		table := dict.TrimProxy(use.Table)
		copies := m.keeper.Copies()
		if fallbackCopy, hasCopy := copies[table]; hasCopy {
			decoded := copies.Resolving(state) // A fallback copy stores the server's answers in an encoded form.
			return mta.Listing{Type: dict.TypeHash, Entries: decoded.Entries(fallbackCopy.RaftTable)}, true
		}
		return listSourceFile(instance, table)
	}
}

func listRaftTable(state *fsm.State, name string) (listing mta.Listing, isKnown bool) {
	table, exists := state.Table(name)
	if !exists {
		return mta.Listing{}, false
	}
	return mta.Listing{Type: table.Type, Entries: table.All()}, true
}

// listSourceFile lists a table, given as maptype:mapname, from its text file.
func listSourceFile(instance *mta.Instance, table string) (listing mta.Listing, isKnown bool) {
	format, isFile := sourceFormat(table)
	if !isFile {
		return mta.Listing{}, false
	}
	// A file that was edited after the last postmap(1) is used too, because its entries will soon take effect.
	_, text, err := instance.ReadSource(table)
	if err != nil && !errors.Is(err, mta.ErrNewerSource) {
		return mta.Listing{}, false
	}
	// pattern.Load parses plain tables too. With these options it reads the text as postmap(1) does, and skips bad lines.
	content, _, err := pattern.Load(bytes.NewReader(text), format, dict.SourceOptions{Lenient: true, Verbatim: true})
	if err != nil {
		return mta.Listing{}, false
	}
	return mta.Listing{Type: format, Entries: content.All()}, true
}

// sourceFormat returns the table type whose syntax the source file of a table has, such as hash for lmdb:/etc/postfix/transport.
func sourceFormat(table string) (format string, isFile bool) {
	tableType, _, _ := strings.Cut(table, ":")
	isIndexedFile := dict.DatabaseSuffix(tableType) != ""
	switch {
	case isIndexedFile || tableType == "texthash":
		return dict.TypeHash, true
	case dict.IsPattern(tableType):
		return tableType, true
	default:
		return "", false
	}
}
