package fallbacks

// A Keeper checks the settings of all SQL and LDAP tables once a second, so that an edit takes effect at once. Parsing their queries takes
// far longer than noticing that nothing has changed, so this file parses each version of the settings only once.
//
// The settings of a table are in two files: Postfix's own, such as alias.cf, and the agent's duplicate, such as alias.cf.postraft.

import (
	"postraft/dict/fallback"
	"postraft/ops/host/fsutil"
	"postraft/ops/source"
)

// A settingsVersion has everything on which the description of a table, a fallback.Copy, depends.
type settingsVersion struct {
	raftTable string
	source    string
	text      string // the settings in effect; empty if they are only in the files
	original  fsutil.Stat
	duplicate fsutil.Stat
}

// A descriptionCache is not safe for concurrent use. beginRefresh must be called before its first use.
type descriptionCache struct {
	current  map[settingsVersion]fallback.Copy
	previous map[settingsVersion]fallback.Copy
}

// beginRefresh evicts the descriptions that have not been used since the previous call.
func (c *descriptionCache) beginRefresh() {
	c.previous = c.current
	c.current = map[settingsVersion]fallback.Copy{}
}

// describe returns the description of a source that fills a fallback copy. An error is not cached, because its cause may be in a third file.
func (c *descriptionCache) describe(raftTable string, from source.Source) (fallback.Copy, error) {
	version, err := versionOfSettings(raftTable, from)
	if err != nil {
		return fallback.Copy{}, err
	}
	described, isCached := c.previous[version]
	if !isCached {
		from.Text = version.text // The settings may have changed again by now.
		parsed, err := from.FallbackCopy(raftTable)
		if err != nil {
			return fallback.Copy{}, err
		}
		described = parsed.WithCache()
	}
	c.current[version] = described
	return described, nil
}

func versionOfSettings(raftTable string, from source.Source) (settingsVersion, error) {
	files, _ := from.Duplicate() // Every source of a fallback copy has one.
	version := settingsVersion{raftTable: raftTable, source: from.String(), text: from.Text}
	version.original, _ = fsutil.StatOf(files.Original.Map) // It is zero for a file that cannot be found.
	version.duplicate, _ = fsutil.StatOf(files.Path)
	if from.Text == "" && from.Store != nil {
		stored, err := from.Store.SettingsOf(files)
		if err != nil {
			return settingsVersion{}, err
		}
		version.text = string(stored)
	}
	return version, nil
}
