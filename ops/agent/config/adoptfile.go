package config

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/mirror"
	"postraft/ops/source/sourcesync"
	"postraft/ops/watchedfiles"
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
	path := adoptFileFor(s.fixed.ConfigFile)
	if fsutil.IsMissing(path) {
		return nil
	}
	isConfigured := map[string]func(word string) bool{
		"alias":  s.hasAliasFor,
		"mirror": s.hasMirrorFor,
		"source": s.hasImportFor,

		"watch-file": s.hasImportFor,
	}
	ownSources := len(s.reloadable.Sources)
	file, errs := s.readFile(path)
	for _, name := range slices.Sorted(maps.Keys(file)) {
		if isConfigured[name] == nil {
			errs = append(errs, Errorf("%s line %d: %s belongs in %s", path, file[name].line, SettingName(name), s.fixed.ConfigFile))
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
	s.reloadable.TakenFromAdoptFile = slices.Clone(s.reloadable.Sources[ownSources:])
	for _, word := range dict.Words(file["source"].text) {
		if listed, err := parseSource(word); err == nil {
			s.reloadable.ListedInAdoptFile = append(s.reloadable.ListedInAdoptFile, listed)
		}
	}
	return errs
}

// hasAliasFor reports whether the Postfix table of a valid alias already has one.
func (s *Settings) hasAliasFor(word string) bool {
	added, _ := ParseAlias(word)
	return slices.ContainsFunc(s.reloadable.Aliases, func(alias api.Alias) bool { return alias.Name == added.Name })
}

// hasMirrorFor reports whether the file of a valid mirror already belongs to one.
func (s *Settings) hasMirrorFor(word string) bool {
	added, _ := parseMirror(word)
	return slices.ContainsFunc(s.reloadable.Mirrors, func(m mirror.Definition) bool { return m.Target.Map == added.Target.Map })
}

// hasImportFor reports whether the table of a valid source or watched file already has one of these.
func (s *Settings) hasImportFor(word string) bool {
	added, _ := parseWatchFile(word) // A source has the same syntax.
	return slices.ContainsFunc(s.reloadable.Sources, func(t sourcesync.Table) bool { return t.Table == added.Table }) ||
		slices.ContainsFunc(s.reloadable.WatchFiles, func(file watchedfiles.File) bool { return file.Table == added.Table })
}
