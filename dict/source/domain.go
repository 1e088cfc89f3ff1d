package source

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// maxNesting ends a loop of files that name each other.
const maxNesting = 10

// A Finder returns those of the keys that a Postfix table has. Its error names no key.
type Finder func(ctx context.Context, table string, keys []string) ([]string, error)

// A domainList is the setting domain. The first name or table that has a domain decides. A nil list allows all keys.
type domainList struct {
	names  map[string]domainRule // by folded name
	tables []domainRule          // not yet asked
	folded []byte                // a buffer
}

type domainRule struct {
	allow        bool
	table        string // empty for a name
	tablesBefore int    // how many tables the list has before a name
}

func (f *file) newDomainList() *domainList {
	if f.settings["domain"] == "" {
		return nil
	}
	l := &domainList{names: map[string]domainRule{}}
	if err := l.add(f.settings["domain"], true, 0); err != nil {
		f.notice("domain has no effect: %v", err)
		return nil
	}
	return l
}

// add adds a match list of names, files and tables.
func (l *domainList) add(list string, allow bool, depth int) error {
	for _, pattern := range maincf.ParseMatchList(list) {
		name := pattern.Text
		allow := allow != pattern.IsNegated
		switch {
		case pattern.IsFile():
			if err := l.addFile(name, allow, depth+1); err != nil {
				return err
			}
		case pattern.IsTable():
			l.tables = append(l.tables, domainRule{allow: allow, table: name})
		default:
			name = string(dict.Fold([]byte(name)))
			if _, known := l.names[name]; !known {
				l.names[name] = domainRule{allow: allow, tablesBefore: len(l.tables)}
			}
		}
	}
	return nil
}

func (l *domainList) addFile(path string, allow bool, depth int) error {
	if depth > maxNesting {
		return fmt.Errorf("%s includes itself", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return l.add(string(text), allow, depth)
}

// allows reports whether Postfix would ask the server for a key: see db_common_check_domain. It allows all keys until the tables
// are asked.
func (l *domainList) allows(key []byte) bool {
	if l == nil || l.tables != nil {
		return true
	}
	at := bytes.LastIndexByte(key, '@')
	l.folded = dict.AppendFold(l.folded[:0], key[at+1:])
	return at > 0 && l.names[string(l.folded)].allow
}

// askTables replaces the tables of the list by those domains of the entries that they have.
func (l *domainList) askTables(ctx context.Context, find Finder, entries *dict.Source) error {
	domains := map[string]bool{}
	for key := range entries.All() {
		if at := bytes.LastIndexByte(key, '@'); at > 0 && !domains[string(key[at+1:])] {
			domains[string(key[at+1:])] = true
		}
	}
	for i, rule := range l.tables {
		maps.DeleteFunc(domains, func(name string, _ bool) bool {
			earlier, known := l.names[name]
			return known && earlier.tablesBefore <= i || name == "" || strings.ContainsAny(name, "\t\n")
		})
		found, err := find(ctx, rule.table, slices.Sorted(maps.Keys(domains)))
		if err != nil {
			return err
		}
		for _, name := range found {
			l.names[name] = domainRule{allow: rule.allow}
		}
	}
	l.tables = nil
	return nil
}

// hasTables reports whether the list has tables that askTables has not replaced yet.
func (l *domainList) hasTables() bool {
	return l != nil && l.tables != nil
}
