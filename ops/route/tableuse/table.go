package tableuse

// A compound table contains other tables, so the tables of a parameter form a tree. This file builds that tree from one word:
//
//	proxy:unionmap:{hash:/a, pipemap:{hash:/b, hash:/c}}
//	    proxy:hash:/a
//	    proxy:pipemap:{hash:/b, hash:/c}
//	        proxy:hash:/b    in a pipeline
//	        proxy:hash:/c    in a pipeline
//
// The members have "proxy:" too, because proxymap(8) opens them when it opens the unionmap.

import (
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
)

// A Table is a word of a parameter that Postfix takes for the name of a table.
type Table struct {
	// Word is the text that Postfix tries to open. It may be malformed.
	Word string

	// Use has the table that the word is meant to name. For the word "!debug:hash:/a", that is hash:/a.
	Use catalog.Use

	// Members are the tables in a unionmap or a pipemap, or the one table behind "proxy:debug:".
	Members []Table
}

// newTable returns the table of a word, with its members. place has all fields of the use but the table.
func newTable(word string, place catalog.Use) Table {
	table := Table{Word: word, Use: place}
	table.Use.Table = intendedName(word)

	place.InPipeline = place.InPipeline || table.Type() == "pipemap"
	for _, member := range memberWords(table.Name()) {
		if table.IsProxied() {
			member = "proxy:" + intendedName(member)
		}
		table.Members = append(table.Members, newTable(member, place))
	}
	return table
}

// intendedName removes what may surround the name of a table: braces with options, "!", "debug:", and a repeated "proxy:".
func intendedName(word string) string {
	name := dict.TrimDebug(strings.TrimLeft(withoutOptions(word), "!"))
	if bare := dict.TrimProxy(name); bare != name {
		return "proxy:" + bare
	}
	return name
}

// withoutOptions returns the table in a word such as "{ hash:/a, { search_order = cert_fingerprint } }". Other words are unchanged.
func withoutOptions(word string) string {
	table, _ := dict.NextWord(dict.Unbrace(word))
	return table
}

// memberWords returns the words inside a table, whose name has no "proxy:".
func memberWords(name string) []string {
	if inner := dict.TrimDebug(name); inner != name {
		return []string{inner}
	}
	return dict.CompoundMembers(name)
}

// Name returns the table as type:name, without "proxy:".
func (t Table) Name() string {
	return dict.TrimProxy(t.Use.Table)
}

// Type returns the type of the table, such as "hash" for proxy:hash:/a.
func (t Table) Type() string {
	typ, _, _ := strings.Cut(t.Name(), ":")
	return typ
}

// IsProxied reports whether proxymap(8) opens the table.
func (t Table) IsProxied() bool {
	return t.Name() != t.Use.Table
}

// IsCompound reports whether the table has no entries of its own, and gets its answers from its members.
func (t Table) IsCompound() bool {
	typ := t.Type()
	return typ == "unionmap" || typ == "pipemap" || typ == "debug"
}

// HasKnownType reports whether the table has one of the types of Postfix, or the type raft.
func (t Table) HasKnownType() bool {
	typ, name, _ := strings.Cut(t.Name(), ":")
	return maincf.IsTable(typ, name)
}

// Flatten returns some tables and all their members, each compound table before its members. It leaves out the words that name no table:
// those without the form type:name, and the defer lookup, which is only named like a raft table (package stale).
func Flatten(tables []Table) []Table {
	var all []Table
	for _, table := range tables {
		typ, name, _ := strings.Cut(table.Name(), ":")
		if typ != "" && name != "" && !dict.IsDeferLookup(table.Name()) {
			all = append(all, table)
			all = append(all, Flatten(table.Members)...)
		}
	}
	return all
}
