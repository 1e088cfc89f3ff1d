package database

// Package dependency searches the transport tables for entries that send mail to virtual(8) or local(8). This file supplies their content,
// without asking any server.

import (
	"bytes"
	"errors"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/source/internal/dependency"
)

// listerOf returns a function that lists a table of an instance from its raft table, its fallback copy or its file.
func (m *Manager) listerOf(instance *mta.Instance) dependency.Lister {
	return func(use catalog.Use) (mta.Listing, bool) {
		state := m.node.FSM().State()
		if name := instance.RaftTableBehind(use.Table); name != "" {
			table, exists := state.Table(name)
			if !exists {
				return mta.Listing{}, false
			}
			return mta.Listing{Type: table.Type, Entries: table.All()}, true
		}
		copies := m.keeper.Copies()
		if described, hasCopy := copies[dict.TrimProxy(use.Table)]; hasCopy {
			return mta.Listing{Type: dict.TypeHash, Entries: copies.Resolving(state).Entries(described.Table)}, true
		}
		return listFile(instance, dict.TrimProxy(use.Table))
	}
}

// listFile lists the text of a table that is a local file. A text that has not been compiled yet counts, because it soon will be.
func listFile(instance *mta.Instance, table string) (listing mta.Listing, isListed bool) {
	tableType, _, _ := strings.Cut(table, ":")
	if dict.DatabaseSuffix(tableType) != "" || tableType == "texthash" {
		tableType = dict.TypeHash
	} else if !dict.IsPattern(tableType) {
		return mta.Listing{}, false
	}
	_, text, err := instance.ReadSource(table)
	if err != nil && !errors.Is(err, mta.ErrNewerSource) {
		return mta.Listing{}, false
	}
	content, _, err := pattern.Load(bytes.NewReader(text), tableType, dict.SourceOptions{Lenient: true, Verbatim: true})
	if err != nil {
		return mta.Listing{}, false
	}
	return mta.Listing{Type: tableType, Entries: content.All()}, true
}
