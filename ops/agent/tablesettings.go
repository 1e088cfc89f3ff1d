package agent

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// This file parses the settings that connect raft tables to something else: alias, mirror,
// watch_file, watch_option, source and source_interval.

// splitPair splits NAME=VALUE at the "=" that find returns, which is strings.Index or
// strings.LastIndex. The word may be in braces, and may then contain white space.
func splitPair(word string, find func(s, substr string) int) (name, value string) {
	word = dict.Unbrace(word)
	i := find(word, "=")
	if i < 0 {
		return word, ""
	}
	return strings.TrimSpace(word[:i]), strings.TrimSpace(word[i+1:])
}

// ParseAlias parses TYPE:NAME=TABLE.
func ParseAlias(word string) (api.Alias, error) {
	postfixName, table := splitPair(word, strings.LastIndex)
	alias := api.Alias{
		Name:  dict.TrimProxy(postfixName),
		Table: strings.TrimPrefix(table, dict.RaftType+":"),
	}
	name, err := dict.ParseName(alias.Name)
	if err != nil || table == "" || name.Map == "" {
		return alias, errors.New("want TYPE:NAME=TABLE")
	}
	if name.Type == dict.RaftType {
		return alias, errors.New("a raft table cannot be an alias")
	}
	return alias, dict.CheckTableName(alias.Table)
}

// proxyAliases returns the raft table of each alias. It fails if an alias names two tables.
func (s *Settings) proxyAliases() (proxy.Aliases, error) {
	aliases := proxy.Aliases{}
	for _, alias := range s.aliases {
		earlier, repeated := aliases[alias.Name]
		if repeated && earlier != alias.Table {
			return nil, configError("alias: %s is mapped to both %s and %s", alias.Name, earlier, alias.Table)
		}
		aliases[alias.Name] = alias.Table
	}
	return aliases, nil
}

// A mirrorSetting asks for a local Postfix table that is kept in sync with a raft table.
type mirrorSetting struct {
	table   string
	target  dict.Name
	aliases bool // see mirror.Mirror.Aliases
}

// parseMirror parses [aliases:]TABLE=TYPE:PATH.
func parseMirror(word string) (mirrorSetting, error) {
	table, targetName := splitPair(word, strings.Index)
	table, aliases := strings.CutPrefix(table, dict.TypeAliases+":")
	target, err := dict.ParseName(targetName)
	if err != nil || !filepath.IsAbs(target.Map) || filepath.Clean(target.Map) != target.Map {
		return mirrorSetting{}, errors.New("want TABLE=TYPE:PATH with an absolute path")
	}
	if aliases && dict.DatabaseSuffix(target.Type) == "" {
		return mirrorSetting{}, errors.New("aliases need a type that postalias(1) builds: lmdb, hash, btree or cdb")
	}
	if err := errors.Join(dict.CheckTableName(table), mirror.CheckTarget(target)); err != nil {
		return mirrorSetting{}, err
	}
	return mirrorSetting{table: table, target: target, aliases: aliases}, nil
}

// A watchedFile is a file that is imported into a raft table whenever it changes.
type watchedFile struct {
	table string
	typ   string // empty means the type of the existing table
	path  string
}

// parseWatchFile parses [TYPE:]TABLE=FILE.
func parseWatchFile(word string) (watchedFile, error) {
	typedTable, path := splitPair(word, strings.Index)
	if path == "" {
		return watchedFile{}, errors.New("want TABLE=SOURCE or TYPE:TABLE=SOURCE, in braces if it has white space")
	}
	file := watchedFile{table: typedTable, path: path}
	var typeErr error
	if typ, table, hasType := strings.Cut(typedTable, ":"); hasType {
		file.typ = typ
		file.table = table
		if typ != dict.TypeAliases {
			typeErr = dict.CheckTableType(typ)
		}
	}
	return file, errors.Join(typeErr, dict.CheckTableName(file.table))
}

// A watchOption says how to read a watched file, like the flag of that name for "table import".
type watchOption struct {
	table string
	name  string
	value string
}

// parseWatchOption parses TABLE:OPTION=VALUE.
func parseWatchOption(word string) (watchOption, error) {
	qualified, value := splitPair(word, strings.Index)
	table, name, hasTable := strings.Cut(qualified, ":")
	if !hasTable || value == "" {
		return watchOption{}, errors.New("want TABLE:OPTION=VALUE, in braces if it has commas or white space")
	}
	if err := new(tablefile.Options).Set(name, value); err != nil {
		return watchOption{}, err
	}
	return watchOption{table: table, name: name, value: value}, nil
}

// watchFormat returns the options for the watched file of a table.
func (s *Settings) watchFormat(table string) (tablefile.Options, error) {
	var format tablefile.Options
	for _, option := range s.watchOptions {
		if option.table != table {
			continue
		}
		if err := format.Set(option.name, option.value); err != nil {
			return tablefile.Options{}, err
		}
	}
	return format, nil
}

// parseSource parses [TYPE:]TABLE=KIND:WHAT, which is a watch_file with a source instead of a path.
func parseSource(word string) (sourcesync.Table, error) {
	parsed, err := parseWatchFile(word)
	if parsed.typ == dict.TypeAliases {
		return sourcesync.Table{}, errors.New("only watch_file takes the type aliases")
	}
	if err != nil {
		return sourcesync.Table{}, err
	}
	setting := dict.Unbrace(parsed.path)
	from, err := source.Parse(setting)
	if err != nil {
		return sourcesync.Table{}, err
	}
	if from.IsFallback() && parsed.typ != "" {
		return sourcesync.Table{}, errors.New("a fallback copy takes no type")
	}
	return sourcesync.Table{
		Table:   parsed.table,
		Type:    parsed.typ,
		Setting: setting,
		Source:  from,
	}, nil
}

// A sourceInterval is the time between two syncs of a table.
type sourceInterval struct {
	table string // empty means every table without an interval of its own
	every time.Duration
}

// parseSourceInterval parses [TABLE=]DURATION.
func parseSourceInterval(word string) (sourceInterval, error) {
	table := ""
	if i := strings.LastIndexByte(word, '='); i >= 0 {
		table = word[:i]
		word = word[i+1:]
	}
	every, err := duration(time.Second)(word)
	if err != nil {
		return sourceInterval{}, err
	}
	return sourceInterval{table: table, every: every}, nil
}

// sourceTables returns the tables that are synchronized from a source, with their intervals and the store of their settings.
func (s *Settings) sourceTables(store source.Store) []sourcesync.Table {
	intervals := map[string]time.Duration{}
	for _, interval := range s.sourceIntervals {
		intervals[interval.table] = interval.every
	}
	tables := slices.Clone(s.sources)
	for i := range tables {
		tables[i].Source.Store = store
		every := cmp.Or(intervals[tables[i].Table], intervals[""])
		tables[i].Every = cmp.Or(every, sourcesync.DefaultInterval)
		// The time that a command takes says little about its cost: it may call a service with a quota.
		tables[i].IsAdaptive = every == 0 && (tables[i].Source.IsServer() || tables[i].Source.IsFallback())
	}
	return tables
}

// checkTableSettings returns an error if mirrors, watched files and sources contradict each other.
func (s *Settings) checkTableSettings() error {
	mirrored := map[string]bool{} // by path
	for _, m := range s.mirrors {
		if mirrored[m.target.Map] {
			return configError("mirror: %s is listed twice", m.target.Map)
		}
		mirrored[m.target.Map] = true
	}

	imported := map[string]bool{} // by table
	for _, file := range s.watchFiles {
		if mirrored[filepath.Clean(file.path)] {
			return configError("%s is both a watch_file and the source file of a mirror: the agent would overwrite the file that it reads",
				file.path).Advise("give the mirror another path")
		}
		imported[file.table] = true
	}
	for _, option := range s.watchOptions {
		if !imported[option.table] {
			return configError("watch_option: table %s has no watch_file", option.table)
		}
		if _, err := s.watchFormat(option.table); err != nil {
			return configError("watch_option: table %s: %v", option.table, err)
		}
	}
	for _, synced := range s.sources {
		if imported[synced.Table] {
			return configError("source: table %s has another source, or a watch_file", synced.Table).Advise("remove one of them")
		}
		imported[synced.Table] = true
	}

	for _, interval := range s.sourceIntervals {
		hasSource := slices.ContainsFunc(s.sources, func(t sourcesync.Table) bool { return t.Table == interval.table })
		if interval.table != "" && !hasSource {
			return configError("source_interval: table %s has no source", interval.table)
		}
	}
	return nil
}
