package config

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/mirror"
	"postraft/ops/source"
	"postraft/ops/source/database"
	"postraft/ops/source/sourcesync"
	"postraft/ops/watchedfiles"
	"postraft/proxy"
)

// This file parses the settings that connect raft tables to something else: alias, mirror,
// watch_file, watch_option, source, source_interval and no_confirmation.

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

// ProxyAliases returns the raft table of each alias. It fails if an alias names two tables.
func (r *Reloadable) ProxyAliases() (proxy.Aliases, error) {
	aliases := proxy.Aliases{}
	for _, alias := range r.Aliases {
		earlier, repeated := aliases[alias.Name]
		if repeated && earlier != alias.Table {
			return nil, Errorf("alias: %s is mapped to both %s and %s", alias.Name, earlier, alias.Table)
		}
		aliases[alias.Name] = alias.Table
	}
	return aliases, nil
}

// parseMirror parses [aliases:]TABLE=TYPE:PATH.
func parseMirror(word string) (mirror.Definition, error) {
	table, targetName := splitPair(word, strings.Index)
	table, aliases := strings.CutPrefix(table, dict.TypeAliases+":")
	target, err := dict.ParseName(targetName)
	if err != nil || !filepath.IsAbs(target.Map) || filepath.Clean(target.Map) != target.Map {
		return mirror.Definition{}, errors.New("want TABLE=TYPE:PATH with an absolute path")
	}
	if aliases && dict.DatabaseSuffix(target.Type) == "" {
		types := strings.Join(dict.SingleFileDatabaseTypes(), ", ")
		return mirror.Definition{}, errors.New("aliases need one of the types that postalias(1) builds: " + types)
	}
	if err := errors.Join(dict.CheckTableName(table), mirror.CheckTarget(target)); err != nil {
		return mirror.Definition{}, err
	}
	return mirror.Definition{Table: table, Target: target, Aliases: aliases}, nil
}

// parseWatchFile parses [TYPE:]TABLE=FILE.
func parseWatchFile(word string) (watchedfiles.File, error) {
	typedTable, path := splitPair(word, strings.Index)
	if path == "" {
		return watchedfiles.File{}, errors.New("want TABLE=SOURCE or TYPE:TABLE=SOURCE, in braces if it has white space")
	}
	file := watchedfiles.File{Table: typedTable, Path: path}
	var typeErr error
	if typ, table, hasType := strings.Cut(typedTable, ":"); hasType {
		file.Type = typ
		file.Table = table
		if typ != dict.TypeAliases {
			typeErr = dict.CheckTableType(typ)
		}
	}
	return file, errors.Join(typeErr, dict.CheckTableName(file.Table))
}

// parseWatchOption parses TABLE:OPTION=VALUE.
func parseWatchOption(word string) (watchedfiles.Option, error) {
	qualified, value := splitPair(word, strings.Index)
	table, name, hasTable := strings.Cut(qualified, ":")
	if !hasTable || value == "" {
		return watchedfiles.Option{}, errors.New("want TABLE:OPTION=VALUE, in braces if it has commas or white space")
	}
	if err := new(tablefile.Options).Set(name, value); err != nil {
		return watchedfiles.Option{}, err
	}
	return watchedfiles.Option{Table: table, Name: name, Value: value}, nil
}

// parseSource parses [TYPE:]TABLE=KIND:WHAT, which is a watch_file with a source instead of a path.
func parseSource(word string) (sourcesync.Table, error) {
	parsed, err := parseWatchFile(word)
	if parsed.Type == dict.TypeAliases {
		return sourcesync.Table{}, errors.New("only watch_file takes the type aliases")
	}
	if err != nil {
		return sourcesync.Table{}, err
	}
	setting := dict.Unbrace(parsed.Path)
	from, err := source.Parse(setting)
	if err != nil {
		return sourcesync.Table{}, err
	}
	if from.IsFallback() && parsed.Type != "" {
		return sourcesync.Table{}, errors.New("a fallback copy takes no type")
	}
	return sourcesync.Table{
		Table:   parsed.Table,
		Type:    parsed.Type,
		Setting: setting,
		Source:  from,
	}, nil
}

// parseSourceInterval parses [TABLE=]DURATION.
func parseSourceInterval(word string) (database.Interval, error) {
	table := ""
	if before, after, hasTable := strings.CutLast(word, "="); hasTable {
		table = before
		word = after
	}
	every, err := duration(time.Second)(word)
	if err != nil {
		return database.Interval{}, err
	}
	return database.Interval{Table: table, Every: every}, nil
}

func parseNoConfirmation(word string) (string, error) {
	if word == database.AllTables {
		return word, nil
	}
	table := strings.TrimPrefix(dict.TrimProxy(word), dict.RaftType+":")
	return table, dict.CheckTableName(table)
}

// checkTableSettings returns an error if mirrors, watched files and sources contradict each other.
func (r *Reloadable) checkTableSettings() error {
	mirrored := map[string]bool{} // by path
	for _, m := range r.Mirrors {
		if mirrored[m.Target.Map] {
			return Errorf("mirror: %s is listed twice", m.Target.Map)
		}
		mirrored[m.Target.Map] = true
	}

	imported := map[string]bool{} // by table
	for _, file := range r.WatchFiles {
		if mirrored[filepath.Clean(file.Path)] {
			return Errorf("%s is both a watch_file and the source file of a mirror: the agent would overwrite the file that it reads",
				file.Path).Advise("give the mirror another path")
		}
		imported[file.Table] = true
	}
	for _, option := range r.WatchOptions {
		if !imported[option.Table] {
			return Errorf("watch_option: table %s has no watch_file", option.Table)
		}
		if _, err := r.ForWatchedFiles().Format(option.Table); err != nil {
			return Errorf("watch_option: table %s: %v", option.Table, err)
		}
	}
	for _, synced := range r.Sources {
		if imported[synced.Table] {
			return Errorf("source: table %s has another source, or a watch_file", synced.Table).Advise("remove one of them")
		}
		imported[synced.Table] = true
	}

	for _, interval := range r.SourceIntervals {
		hasSource := slices.ContainsFunc(r.Sources, func(t sourcesync.Table) bool { return t.Table == interval.Table })
		if interval.Table != "" && !hasSource {
			return Errorf("source_interval: table %s has no source", interval.Table)
		}
	}
	return nil
}
