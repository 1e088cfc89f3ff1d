// Package maincf is the parser of Postfix's main.cf and master.cf. It reads their syntax ([ParseMain], [ParseMaster]), expands
// parameters as postconf(1) does ([Defaults]), and finds the tables in a value ([TableWords]). It opens no file and runs no program.
package maincf

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
)

// A TableWord is a word that names a table in the value of a parameter, as "hash:/a" does in "check_client_access hash:/a".
type TableWord struct {
	From, To int    // its position in the value, with "proxy:"
	Text     string // the table without "proxy:"; expanded only if its type comes from a parameter
	Proxied  bool   // it or the compound table that contains it has "proxy:"
	Leaf     bool   // not a pipemap, a unionmap, or a debug table behind "proxy:"

	Compound *TableWord // the outermost compound table that contains it; nil if none
}

// types has the table types of Postfix, and raft.
var types = append(dict.DatabaseTypes(), strings.Fields("texthash cidr regexp pcre unionmap pipemap static inline randmap fail "+
	"internal environ nis nisplus netinfo ldap mysql pgsql mongodb memcache socketmap tcp sqlite debug "+dict.RaftType)...)

// IsTable reports whether type:name is a table. Values in main.cf have many other words with a colon.
func IsTable(typ, name string) bool {
	if typ == "unix" { // unix:name can also be the socket of a filter or policy server
		return name == "passwd.byname" || name == "group.byname"
	}
	return slices.Contains(types, typ) && name != ""
}

// TableWords finds the tables in a value. A compound table comes before its members. It splits words like Postfix. In a
// word with braces, such as { hash:/v, a = b }, only the first word is a table.
func TableWords(value string) []*TableWord {
	return Expander(func(word string) string { return word }).TableWords(value)
}

// An Expander returns a word with its references to parameters expanded, or unchanged.
type Expander func(word string) string

// TableWords is like the function TableWords. It also finds the words that expand to one table, such as ${indexed}transport.
func (expand Expander) TableWords(value string) []*TableWord {
	var found []*TableWord
	eachWord(value, 0, func(word string, at int) { found = expand.appendTables(found, word, at, nil) })
	return found
}

// appendTables appends the tables in one word to found. at is the position of the word in the value.
func (expand Expander) appendTables(found []*TableWord, word string, at int, compound *TableWord) []*TableWord {
	if inner, ok := braced(word); ok && compound == nil {
		first, _ := dict.NextWord(inner)
		return expand.appendTables(found, first, at+1+len(inner)-len(strings.TrimLeft(inner, dict.Separators)), nil)
	}
	text := strings.TrimLeft(word, "!")
	for strings.HasPrefix(text, "debug:") { // since Postfix 3.11; it logs the lookups in the table that follows
		text = text[len("debug:"):]
	}
	at += len(word) - len(text)
	m := &TableWord{From: at, To: at + len(text), Text: dict.TrimProxy(text), Compound: compound}
	m.Proxied = m.Text != text || compound != nil && compound.Proxied
	typ, name, ok := strings.Cut(m.Text, ":")
	if !ok || !IsTable(typ, name) {
		if whole := expand(text); whole != text {
			if in := TableWords(whole); len(in) == 1 && in[0].To-in[0].From == len(whole) {
				m.Text, m.Proxied, m.Leaf = in[0].Text, m.Proxied || in[0].Proxied, in[0].Leaf
				return append(found, m)
			}
		}
		return found
	}
	found = append(found, m)
	if m.Leaf = typ != "pipemap" && typ != "unionmap" && typ != "debug"; m.Leaf {
		return found
	}
	outer := cmp.Or(compound, m)
	if typ == "debug" {
		return expand.appendTables(found, name, m.To-len(name), outer)
	}
	if inner, ok := braced(name); ok {
		eachWord(inner, m.To-len(name)+1, func(word string, at int) { found = expand.appendTables(found, word, at, outer) })
	}
	return found
}

// eachWord calls use for each word of a list, with the position of the word. offset is the position of the list.
func eachWord(list string, offset int, use func(word string, at int)) {
	for rest := list; ; {
		word, next := dict.NextWord(rest)
		if word == "" {
			return
		}
		use(word, offset+len(list)-len(strings.TrimLeft(rest, dict.Separators)))
		rest = next
	}
}

// braced returns the text between the braces if s begins and ends with them.
func braced(s string) (inner string, ok bool) {
	if len(s) < 2 || s[0] != '{' || s[len(s)-1] != '}' {
		return "", false
	}
	return s[1 : len(s)-1], true
}

// Names returns the tables in a value, without "proxy:". The map value is TableWord.Leaf.
func Names(value string) map[string]bool {
	names := map[string]bool{}
	for _, m := range TableWords(value) {
		names[m.Text] = m.Leaf
	}
	return names
}

// A Replacement replaces the part of a value between two positions by text.
type Replacement struct {
	From, To int
	Text     string
}

// Replace applies replacements, which must be ordered and must not overlap.
func Replace(value string, replacements []Replacement) string {
	var b strings.Builder
	at := 0
	for _, r := range replacements {
		b.WriteString(value[at:r.From])
		b.WriteString(r.Text)
		at = r.To
	}
	b.WriteString(value[at:])
	return b.String()
}
