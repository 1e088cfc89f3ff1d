package agent

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/sourcesync"
)

// "postraft adopt" gives the agent mirrors, sources, watched files and aliases. These differ between relays, so it keeps them in a
// file of its own, and one postraft.cf can be deployed everywhere. The lists of both files are joined. Where they configure the same thing,
// postraft.cf wins, and the command line and the environment override both.

// adoptFileFor returns the path of that file: postraft-adopt.cf for postraft.cf.
func adoptFileFor(configFile string) string {
	return strings.TrimSuffix(configFile, ".cf") + "-adopt.cf"
}

// loadAdoptFile adds the settings in that file, if it exists, to those that are already loaded. Some of its errors may be nil.
func (s *Settings) loadAdoptFile() []error {
	path := adoptFileFor(s.config)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	isConfigured := map[string]func(word string) bool{
		"alias":  s.hasAliasFor,
		"mirror": s.hasMirrorFor,
		"source": s.hasImportFor,

		"watch-file": s.hasImportFor,
	}
	ownSources := len(s.sources)
	file, errs := s.readFile(path)
	for _, name := range slices.Sorted(maps.Keys(file)) {
		if isConfigured[name] == nil {
			errs = append(errs, configError("%s line %d: %s belongs in %s", path, file[name].line, settingName(name), s.config))
			continue
		}
		flag := s.Flags.Lookup(name)
		if isOverridden(flag, settingVariables(s.environ)) {
			continue
		}
		for _, word := range dict.Words(file[name].text) {
			if !isConfigured[name](word) {
				errs = append(errs, flag.Value.Set(word)) // Set appends to a list.
			}
		}
		s.origin[name] = strings.TrimPrefix(s.origin[name]+" and "+path, " and ")
	}
	s.adoptedSources = slices.Clone(s.sources[ownSources:])
	for _, word := range dict.Words(file["source"].text) {
		if listed, err := parseSource(word); err == nil {
			s.migratedSources = append(s.migratedSources, listed)
		}
	}
	return errs
}

// isFromMigration reports whether one of the sources in that file reads a duplicate.
func (s *Settings) isFromMigration(d source.Duplicate) bool {
	return slices.ContainsFunc(s.adoptedSources, func(t sourcesync.Table) bool {
		duplicate, _ := t.Source.Duplicate()
		return duplicate == d
	})
}

// hasAliasFor reports whether the Postfix table of a valid alias already has one.
func (s *Settings) hasAliasFor(word string) bool {
	added, _ := ParseAlias(word)
	return slices.ContainsFunc(s.aliases, func(alias api.Alias) bool { return alias.Name == added.Name })
}

// hasMirrorFor reports whether the file of a valid mirror already belongs to one.
func (s *Settings) hasMirrorFor(word string) bool {
	added, _ := parseMirror(word)
	return slices.ContainsFunc(s.mirrors, func(m mirrorSetting) bool { return m.target.Map == added.target.Map })
}

// hasImportFor reports whether the table of a valid source or watched file already has one of these.
func (s *Settings) hasImportFor(word string) bool {
	added, _ := parseWatchFile(word) // A source has the same syntax.
	return slices.ContainsFunc(s.sources, func(t sourcesync.Table) bool { return t.Table == added.table }) ||
		slices.ContainsFunc(s.watchFiles, func(file watchedFile) bool { return file.table == added.table })
}
