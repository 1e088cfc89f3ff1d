package agent

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/sourcesync"
	"postraft/ops/internal/mirror"
	"postraft/dict"
	"postraft/dict/source"
	"postraft/proxy"
)

// cutPair splits a word at an "=", which index finds: strings.Index the first, strings.LastIndex the last. It removes braces
// around the word, and white space, which a word in braces may have.
func cutPair(word string, index func(s, substr string) int) (before, after string) {
	word = dict.Unbrace(word)
	at := index(word, "=")
	if at < 0 {
		return word, ""
	}
	return strings.TrimSpace(word[:at]), strings.TrimSpace(word[at+1:])
}

// ParseAlias parses TYPE:NAME=TABLE.
func ParseAlias(word string) (a api.Alias, err error) {
	asked, table := cutPair(word, strings.LastIndex)
	a = api.Alias{Name: dict.TrimProxy(asked), Table: strings.TrimPrefix(table, dict.RaftType+":")}
	name, err := dict.ParseName(a.Name)
	switch {
	case table == "" || err != nil || name.Map == "":
		return a, errors.New("want TYPE:NAME=TABLE")
	case name.Type == dict.RaftType:
		return a, errors.New("a raft table has its own name already")
	}
	return a, dict.CheckTableName(a.Table)
}

// proxyAliases returns the aliases by name. It fails if one table has two different ones.
func (s *Settings) proxyAliases() (proxy.Aliases, error) {
	aliases := proxy.Aliases{}
	for _, a := range s.aliases {
		if other := cmp.Or(aliases[a.Name], a.Table); other != a.Table {
			return nil, configError("alias: %s stands for %s and for %s", a.Name, other, a.Table)
		}
		aliases[a.Name] = a.Table
	}
	return aliases, nil
}

// A mirror says that a Postfix table is kept equal to a raft table.
type mirror struct {
	table   string
	target  dict.Name
	aliases bool // see mirror.Mirror.Aliases
}

// parseMirror parses [aliases:]TABLE=TYPE:PATH.
func parseMirror(word string) (m mirror, err error) {
	table, target := cutPair(word, strings.Index)
	m.table, m.aliases = strings.CutPrefix(table, dict.TypeAliases+":")
	m.target, err = dict.ParseName(target)
	if err != nil || !filepath.IsAbs(m.target.Map) || filepath.Clean(m.target.Map) != m.target.Map {
		return m, errors.New("want TABLE=TYPE:PATH with an absolute path")
	}
	if m.aliases && dict.DatabaseSuffix(m.target.Type) == "" {
		return m, errors.New("aliases need a type that postalias(1) makes: lmdb, hash, btree or cdb")
	}
	return m, errors.Join(dict.CheckTableName(m.table), mirror.CheckTarget(m.target))
}

// A watchedFile is a file that is imported into a raft table. An empty type means that of the table.
type watchedFile struct{ typ, table, path string }

// parseWatchFile parses [TYPE:]TABLE=FILE.
func parseWatchFile(word string) (w watchedFile, err error) {
	w.typ, w.table, w.path, err = parseTableSource(word)
	return w, err
}

// parseTableSource parses [TYPE:]TABLE=SOURCE.
func parseTableSource(word string) (typ, table, source string, err error) {
	table, source = cutPair(word, strings.Index)
	if source == "" {
		return "", "", "", errors.New("want TABLE=SOURCE or TYPE:TABLE=SOURCE, in braces if it has white space")
	}
	if before, after, typed := strings.Cut(table, ":"); typed {
		if typ, table = before, after; typ != dict.TypeAliases {
			err = dict.CheckTableType(typ)
		}
	}
	return typ, table, source, errors.Join(err, dict.CheckTableName(table))
}

// checkFiles returns an error if two mirrors have the same file, a mirror would overwrite a watched file, or a table has two
// sources, or an interval without one.
func (s *Settings) checkFiles() error {
	paths := map[string]bool{}
	for _, m := range s.mirrors {
		if paths[m.target.Map] {
			return configError("mirror: %s is there twice", m.target.Map)
		}
		paths[m.target.Map] = true
	}
	filled := map[string]bool{}
	for _, w := range s.watchFiles {
		if paths[filepath.Clean(w.path)] {
			return configError("%s is a watch_file and the text of a mirror: the agent would write over the source that it reads",
				w.path).Advise("give the mirror another path")
		}
		filled[w.table] = true
	}
	for _, t := range s.sources {
		if filled[t.Table] {
			return configError("source: table %s has another source, or a watch_file", t.Table).Advise("leave one of them")
		}
		filled[t.Table] = true
	}
	for _, i := range s.sourceIntervals {
		if i.table != "" && !slices.ContainsFunc(s.sources, func(t sourcesync.Table) bool { return t.Table == i.table }) {
			return configError("source_interval: table %s has no source", i.table)
		}
	}
	return nil
}

// parseSource parses [TYPE:]TABLE=KIND:WHAT.
func parseSource(word string) (t sourcesync.Table, err error) {
	if t.Type, t.Table, t.Setting, err = parseTableSource(word); err == nil {
		t.Setting = dict.Unbrace(t.Setting)
		t.Source, err = source.Parse(t.Setting)
	}
	if t.Type == dict.TypeAliases {
		err = errors.New("only watch_file takes the type aliases")
	}
	return t, err
}

// A sourceInterval is how often the source of a table is read. An empty table means all that have no interval of their own.
type sourceInterval struct {
	table string
	every time.Duration
}

// parseSourceInterval parses [TABLE=]DURATION.
func parseSourceInterval(word string) (i sourceInterval, err error) {
	at := strings.LastIndexByte(word, '=')
	i.table = word[:max(at, 0)]
	i.every, err = duration(time.Second)(word[at+1:])
	return i, err
}

// sourceTables returns the tables that follow a source, with their intervals.
func (s *Settings) sourceTables() []sourcesync.Table {
	every := map[string]time.Duration{"": time.Minute} // the default
	for _, i := range s.sourceIntervals {
		every[i.table] = i.every
	}
	list := slices.Clone(s.sources)
	for i := range list {
		list[i].Every = cmp.Or(every[list[i].Table], every[""])
	}
	return list
}
