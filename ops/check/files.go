package check

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/route/conf"
)

// This file lets an audit treat the tables that stayed local like raft tables. Such a table is loaded from its source text, and is named
// type:path, which no raft table can be.

// A Source is the source text of a table.
type Source struct {
	Path string
	Text []byte
}

// databaseTypes are the types whose entries exist, but cannot be listed. The remaining ones compute their answers.
var databaseTypes = []string{"ldap", "memcache", "mongodb", "mysql", "pgsql", "sqlite"}

func isFileTable(table string) bool {
	return strings.Contains(table, ":")
}

// hasSourceText reports whether a table, as main.cf names it, is a file or is compiled from one.
func hasSourceText(table string) bool {
	typ, name, _ := strings.Cut(dict.TrimProxy(table), ":")
	return dict.DatabaseSuffix(typ) != "" || typ == "texthash" || dict.IsPattern(typ) && !strings.HasPrefix(name, "{")
}

func isDatabase(table string) bool {
	typ, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	return slices.Contains(databaseTypes, typ)
}

// A file is a table with the text that it was loaded from.
type file struct {
	Source
	table  *fsm.Table
	places map[string]place // by key; nil until the first problem
}

// A place is where a file has an entry.
type place struct {
	line    int
	comment string // the lines directly above
}

// files holds the tables that an audit has loaded.
type files struct {
	byTable map[string]*file // nil for a table that cannot be loaded
	skipped api.Problems     // says what could not be loaded
}

func newFiles() *files {
	return &files{byTable: map[string]*file{}}
}

// addFilesTo returns the raft tables together with the instance's loaded files.
func (i *instance) addFilesTo(tables Tables) Tables {
	return func(name string) *fsm.Table {
		if loaded := i.files[name]; loaded != nil {
			return loaded.table
		}
		return tables(name)
	}
}

// loadFiles loads the tables outside postraft that have a role, and returns the site in which they count as raft tables. The instances
// that can read their files are those of this host, so they share what is loaded.
func (s *Site) loadFiles(loaded *files) *Site {
	byInstance := instanceFiles{}
	for _, inst := range s.instances {
		if inst.ReadSource != nil {
			loaded.loadAll(inst)
			byInstance[inst] = loaded.byTable
		}
	}
	return s.withFiles(byInstance)
}

// instanceFiles has the loaded tables of some instances, by their type:path.
type instanceFiles map[*instance]map[string]*file

// withFiles returns the site as an operator sees it, where the loaded tables of each instance count as raft tables.
func (s *Site) withFiles(loaded instanceFiles) *Site {
	if len(loaded) == 0 && s.sees == nil {
		return s
	}
	var instances []Instance
	for _, inst := range s.instances {
		own := loaded[inst]
		extended := inst.Instance
		extended.RaftTable = func(table string) string {
			if name := dict.TrimProxy(table); own[name] != nil {
				return name
			}
			return inst.RaftTable(table)
		}
		instances = append(instances, extended)
	}
	site := NewSite(instances, nil)
	site.sources = s.sources
	for i, inst := range s.instances {
		site.instances[i].files = loaded[inst]
	}
	return site
}

func (f *files) loadAll(inst *instance) {
	for _, service := range inst.config.UsedServices() {
		for _, table := range service.Tables() {
			name := dict.TrimProxy(table.Table)
			u := newUse(table, service)
			if _, isKnown := f.byTable[name]; isKnown || !u.isChecked() || stamp.Is(name) || inst.RaftTable(table.Table) != "" {
				continue
			}
			f.byTable[name] = nil

			switch {
			case hasSourceText(name):
				f.load(inst, u)
			case isDatabase(name) && u.role != catalog.Recipients && u.role != catalog.Domains:
				// A list of recipients or domains has no values to check, and is consulted for the aliases.
				f.skip(inst, u, errors.New("a database cannot be listed"), "make it the source of a raft table")
			}
		}
	}
}

// load loads one table. If it is missing, that is a problem of the configuration instead.
func (f *files) load(inst *instance, u use) {
	name := dict.TrimProxy(u.Table)
	source, err := inst.ReadSource(name)
	if errors.Is(err, fs.ErrNotExist) && !inst.Tracer.Exists(u.Table) {
		return
	}
	if err != nil {
		f.skip(inst, u, err, "keep its source text beside it, readable and compiled")
		return
	}

	table, skipped, err := parseSource(source, name, inst.config)
	if err != nil {
		problem := NotChecked(name, err.Error(), "correct the file")
		problem.File = source.Path
		if errors.Is(err, errUTF16) {
			problem = api.Problem{Kind: api.InvalidValue, Table: name, File: source.Path, Line: 1, Message: err.Error(), Hint: "save it as UTF-8"}
		}
		f.skipped = append(f.skipped, problem.OnNodes(inst.nodes()...))
		return
	}
	f.byTable[name] = &file{Source: source, table: table}
	for _, line := range skipped {
		f.skipped = append(f.skipped, lineProblem(name, source.Path, line).OnNodes(inst.nodes()...))
	}
}

var errUTF16 = errors.New("the file is in UTF-16, which Postfix cannot read")

// parseSource reads the source text of the table type:path as Postfix does, and also returns the lines that it skips.
func parseSource(source Source, name string, config *conf.Config) (*fsm.Table, []dict.Problem, error) {
	if bytes.HasPrefix(source.Text, []byte("\xff\xfe")) || bytes.HasPrefix(source.Text, []byte("\xfe\xff")) {
		return nil, nil, errUTF16
	}
	typ, _, _ := strings.Cut(name, ":")
	// postalias(1) compiles an alias database, but local(8) reads the text of any other type itself.
	isAliases := dict.DatabaseSuffix(typ) != "" && mta.IsAliasDatabase(config, name)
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

// lineProblem describes a line that Postfix skips with a warning.
func lineProblem(table, path string, line dict.Problem) api.Problem {
	return api.Problem{
		Kind:    api.InvalidValue,
		Table:   table,
		File:    path,
		Line:    line.Line,
		Message: "Postfix ignores this line: " + line.Text,
		Hint:    "correct or delete it",
	}
}

// oncePerLine drops the parser's complaint about a line whose key is reported too, with better advice.
func oncePerLine(problems api.Problems) api.Problems {
	type location struct {
		file string
		line int
	}
	hasBadKey := map[location]bool{}
	for _, problem := range problems {
		if problem.Kind == api.IneffectiveKey && problem.File != "" {
			hasBadKey[location{file: problem.File, line: problem.Line}] = true
		}
	}
	return slices.DeleteFunc(problems, func(problem api.Problem) bool {
		return problem.Key == "" && hasBadKey[location{file: problem.File, line: problem.Line}]
	})
}

func (f *files) skip(inst *instance, u use, reason error, hint string) {
	if u.role == catalog.Other {
		delete(f.byTable, dict.TrimProxy(u.Table)) // No recipient depends on this use, but the table may have another.
		return
	}
	problem := api.Problem{
		Kind:    api.Unchecked,
		Table:   dict.TrimProxy(u.Table),
		Message: fmt.Sprintf("the entries of this table in %s were not checked: %v", u.Parameter, reason),
		Hint:    hint,
	}
	f.skipped = append(f.skipped, problem.OnNodes(inst.nodes()...))
}

// placeOf returns where the file has an entry with a fixed key.
func (f *file) placeOf(key string) place {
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
			add(fields[0], place{line: number, comment: comment})
			if end := strings.IndexAny(fields[0], ":,;"); end > 0 {
				add(fields[0][:end], place{line: number, comment: comment})
			}
		}
		comment = ""
	}
	return places
}
