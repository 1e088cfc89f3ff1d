package mta

// Package tableuse says where a configuration uses a Postfix table, such as hash:/etc/aliases. This file translates that into the uses of
// raft tables. Postfix reaches a raft table as proxy:raft:NAME, through an alias of the agent, or through a local file that mirrors it.

import (
	"slices"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/tableuse"
)

// Uses returns each use of a table in main.cf and in the options of master.cf, without duplicates.
func (s Setup) Uses() []catalog.Use {
	return s.Config.Uses()
}

// RaftTableUses returns the uses of each raft table, including those through a mirror.
func (s Setup) RaftTableUses() map[string][]catalog.Use {
	uses := map[string][]catalog.Use{}
	for _, use := range s.Uses() {
		if table := s.raftTableOf(use.Table); table != "" {
			uses[table] = append(uses[table], use)
		}
	}
	return uses
}

// UsesAmongEmptyTables returns the uses of an empty raft table in those parameters in which no lookup can find anything, because their
// other tables are empty raft tables too, or only share a pipemap with it. Any other kind of table may have entries.
func (s Setup) UsesAmongEmptyTables(name string, isEmpty func(raftTable string) bool) []catalog.Use {
	isKnownEmpty := func(raftTable string) bool { return raftTable == name || isEmpty(raftTable) }
	var found []catalog.Use
	for _, setting := range tableuse.Settings(s.Config.ParameterSets()) {
		tables := tableuse.Flatten(setting.Tables)
		position := slices.IndexFunc(tables, func(table tableuse.Table) bool { return s.raftTableOf(table.Use.Table) == name })
		if position >= 0 && s.allFindNothing(setting.Tables, isKnownEmpty) {
			found = append(found, tables[position].Use)
		}
	}
	return found
}

func (s Setup) allFindNothing(tables []tableuse.Table, isEmpty func(raftTable string) bool) bool {
	for _, table := range tables {
		if !s.findsNothing(table, isEmpty) {
			return false
		}
	}
	return true
}

// findsNothing reports whether each lookup in a table is known to miss. A unionmap needs a result from any of its members, and a pipemap
// from all of them.
func (s Setup) findsNothing(table tableuse.Table, isEmpty func(raftTable string) bool) bool {
	switch {
	case len(table.Members) == 0:
		name := s.RaftTableBehind(table.Use.Table)
		return name != "" && isEmpty(name)
	case table.Type() == "pipemap":
		return slices.ContainsFunc(table.Members, func(member tableuse.Table) bool { return s.findsNothing(member, isEmpty) })
	default:
		return s.allFindNothing(table.Members, isEmpty)
	}
}

// FirstParameters returns the first parameter that needs each raft table. A daemon creates its cache itself.
func (s Setup) FirstParameters() map[string]string {
	first := map[string]string{}
	for table, uses := range s.RaftTableUses() {
		var parameters []string
		for _, use := range uses {
			if !use.Write {
				parameters = append(parameters, use.Parameter)
			}
		}
		if len(parameters) > 0 {
			first[table] = slices.Min(parameters)
		}
	}
	return first
}

// RaftTablesOf returns the raft tables that a parameter of main.cf names, in order.
func (s Setup) RaftTablesOf(parameter string) []string {
	return s.raftTablesAmong(s.Config.TablesIn(parameter))
}

// RaftTablesIn returns the raft tables that the value of a parameter names, in order.
func (s Setup) RaftTablesIn(value string) []string {
	return s.raftTablesAmong(tableuse.InText(value))
}

func (s Setup) raftTablesAmong(tables []tableuse.Table) []string {
	var names []string
	for _, table := range tableuse.Flatten(tables) {
		if name := s.raftTableOf(table.Use.Table); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// raftTableOf is like RaftTableBehind, but ignores raft:NAME without "proxy:", which Postfix cannot open.
func (s Setup) raftTableOf(table string) string {
	if dict.TrimProxy(table) == table {
		return s.Mirrors[table]
	}
	return s.RaftTableBehind(table)
}
