package model

// This file reads the source text of the tables outside postraft, and finds the line of an entry in it.

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A Source is the source text of a table.
type Source struct {
	Path string
	Text []byte
}

// databaseTypes are the types whose entries exist, but cannot be listed. The remaining ones compute their answers.
var databaseTypes = []string{"ldap", "memcache", "mongodb", "mysql", "pgsql", "sqlite"}

// IsFileTable reports whether a name is the type:path of a loaded local table. No raft table can have such a name.
func IsFileTable(table string) bool {
	return strings.Contains(table, ":")
}

// HasSourceText reports whether a table, as main.cf names it, is a file or is compiled from one.
func HasSourceText(table string) bool {
	typ, name, _ := strings.Cut(dict.TrimProxy(table), ":")
	return dict.DatabaseSuffix(typ) != "" || typ == "texthash" || dict.IsPattern(typ) && !strings.HasPrefix(name, "{")
}

// IsDatabase reports whether a table, as main.cf names it, has one of the databaseTypes.
func IsDatabase(table string) bool {
	typ, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	return slices.Contains(databaseTypes, typ)
}

// IsInMirrorDir reports whether a file is where "postraft adopt" puts mirrors.
func IsInMirrorDir(path string) bool {
	return filepath.Base(filepath.Dir(path)) == "postraft-mirrors"
}

// A File is a table with the text that it was loaded from.
type File struct {
	Source
	Table  *fsm.Table
	places map[string]place // by key; nil until the first problem
}

// A place is where a file has an entry.
type place struct {
	Line    int
	Comment string // the lines directly above
}

// ErrUTF16 is the error of ParseSource for a file that an editor has saved as UTF-16.
var ErrUTF16 = errors.New("the file is in UTF-16, which Postfix cannot read")

// ParseSource reads the source text of the table type:path as Postfix does, and also returns the lines that it skips.
func ParseSource(source Source, name string, config *conf.Config) (*fsm.Table, []dict.Problem, error) {
	if bytes.HasPrefix(source.Text, []byte("\xff\xfe")) || bytes.HasPrefix(source.Text, []byte("\xfe\xff")) {
		return nil, nil, ErrUTF16
	}
	typ, _, _ := strings.Cut(name, ":")
	// postalias(1) compiles an alias database, but local(8) reads the text of any other type itself.
	isAliases := dict.DatabaseSuffix(typ) != "" && mta.HasAliasFormat(config, name, source.Path, source.Text)
	if !dict.IsPattern(typ) {
		typ = dict.TypeHash
	}
	opts := dict.SourceOptions{Lenient: true, Verbatim: true, Aliases: isAliases}
	content, skipped, err := pattern.Load(bytes.NewReader(source.Text), typ, opts)
	if err != nil {
		return nil, nil, err
	}
	entries, err := packed.Build(content.All())
	if err != nil {
		return nil, nil, err
	}
	return fsm.DraftTable(entries, typ, dict.Settings{}), skipped, nil
}

// PlaceOf returns where the file has an entry with a fixed key.
func (f *File) PlaceOf(key string) place {
	if f.places == nil {
		f.places = findPlaces(f.Text)
	}
	return f.places[strings.Trim(key, `"`)]
}

// findPlaces returns the place of the first line of each key. The key ends at white space, or at the punctuation of aliases(5) and CSV.
func findPlaces(text []byte) map[string]place {
	places := map[string]place{}
	add := func(key string, found place) {
		key = strings.Trim(string(dict.Fold([]byte(key))), `"`)
		if _, isKnown := places[key]; !isKnown {
			places[key] = found
		}
	}
	comment := ""
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		fields := strings.Fields(line)
		if len(fields) > 0 && strings.HasPrefix(fields[0], "#") {
			comment += line
			continue
		}
		if len(fields) > 0 && strings.HasPrefix(line, fields[0]) {
			add(fields[0], place{Line: number, Comment: comment})
			if end := strings.IndexAny(fields[0], ":,;"); end > 0 {
				add(fields[0][:end], place{Line: number, Comment: comment})
			}
		}
		comment = ""
	}
	return places
}
