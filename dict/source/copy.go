package source

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// After a migration, the agent reads a copy of Postfix's file for an SQL or LDAP table, because it may not read the original, and needs a
// query for all entries. A panel that rewrites the original with a new password or query knows nothing of that copy.
//
// The first line of a copy is therefore a comment with a stamp, which describes the original at that time. The stamp lets the agent notice
// an edit without reading the original. It also tells which settings were edited, so that an update keeps what the operator has changed in
// the copy, such as a handwritten dump_query.

const (
	// CopySuffix is appended to the path of Postfix's file to name its copy.
	CopySuffix = ".postraft"

	stampPrefix = "# postraft adopt has copied this version of the original: "
)

// A Copy is the agent's copy of one of Postfix's files.
type Copy struct {
	Kind     string // mysql, pgsql or ldap
	Original string // the path of Postfix's file
}

// A stamp describes one version of an original.
type stamp struct {
	Size     int64             `json:"size"`
	Modified int64             `json:"modified"` // in nanoseconds since 1970
	Settings map[string]string `json:"settings"` // a digest of each value, by name
}

// A storedFile is an original or a copy, as it was read.
type storedFile struct {
	*file
	text string
	info fs.FileInfo
}

func (c Copy) path() string {
	return c.Original + CopySuffix
}

func (c Copy) read(path string) (storedFile, error) {
	info, err := os.Stat(path)
	if err != nil {
		return storedFile{}, err
	}
	if !info.Mode().IsRegular() {
		return storedFile{}, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return storedFile{}, err
	}
	parsed, err := parseFile(c.Kind, path, text)
	return storedFile{file: parsed, text: string(text), info: info}, err
}

// IsOutdated reports whether the original has an edit that the copy lacks. If the caller cannot read the original, any rewrite counts as
// one. The result is false if either file is missing.
func (c Copy) IsOutdated() bool {
	return c.isOutdatedIn(c.path())
}

func (c Copy) isOutdatedIn(path string) bool {
	copied, err := c.read(path)
	if err != nil || !c.isRewritten(copied) {
		return false
	}
	original, err := c.read(c.Original)
	return err != nil || len(editedSettings(original, copied)) > 0
}

// isRewritten reports whether the original has been written since it was copied.
func (c Copy) isRewritten(copied storedFile) bool {
	info, err := os.Stat(c.Original)
	if err != nil {
		return false
	}
	if base, ok := copied.stamp(); ok {
		return info.Size() != base.Size || info.ModTime().UnixNano() != base.Modified
	}
	return info.ModTime().After(copied.info.ModTime())
}

// stamp returns the stamp of a copy. One that was written by hand, or by version 1.2, has none.
func (f storedFile) stamp() (found stamp, ok bool) {
	for line := range strings.Lines(f.text) {
		if encoded, isStamp := strings.CutPrefix(line, stampPrefix); isStamp {
			err := json.Unmarshal([]byte(encoded), &found)
			return found, err == nil
		}
	}
	return stamp{}, false
}

// Update returns the source that the copy should be, and the names of the settings that it takes from an edit of the original. Unless the
// source's Text is empty, the caller must write that to the copy, which may not exist yet.
func (c Copy) Update() (updated Source, edited []string, err error) {
	copied, err := c.read(c.path())
	if errors.Is(err, fs.ErrNotExist) {
		updated, err = c.create()
		return updated, nil, err
	}
	if err != nil {
		return Source{}, nil, err
	}
	if !c.isRewritten(copied) {
		return Source{kind: c.Kind, what: c.path()}, nil, nil
	}
	original, err := c.read(c.Original)
	if err != nil {
		return Source{}, nil, err
	}

	edited = editedSettings(original, copied)
	settings, err := mergeSettings(original.file, copied.file, edited)
	if err != nil {
		return Source{}, nil, fmt.Errorf("%s has a new query, but %w; put that query and a matching %s into %s",
			c.Original, err, dumpSetting(c.Kind), c.path())
	}
	// The last line for a name counts, so the differences can follow the original's text.
	text := original.stampLine() + strings.TrimRight(original.text, "\n") + "\n"
	for _, name := range differingNames(settings, original.settings) {
		text += name + " = " + settings[name] + "\n"
	}
	return Source{kind: c.Kind, what: c.path(), Text: text}, edited, nil
}

// create returns the source for a new copy. The stamp is taken first, so that a concurrent edit is noticed later.
func (c Copy) create() (Source, error) {
	original, err := c.read(c.Original)
	if err != nil {
		return Source{}, err
	}
	created, err := FromQuery(c.Kind, c.Original, c.path())
	if err != nil {
		return Source{}, err
	}
	created.Text = original.stampLine() + created.Text
	return created, nil
}

// stampLine returns the comment that describes an original.
func (f storedFile) stampLine() string {
	current := stamp{Size: f.info.Size(), Modified: f.info.ModTime().UnixNano(), Settings: digestsOf(f.settings)}
	encoded, _ := json.Marshal(current) // It cannot fail for this type.
	return stampPrefix + string(encoded) + "\n"
}

func digestsOf(settings map[string]string) map[string]string {
	digests := map[string]string{}
	for name, value := range settings {
		digests[name] = fmt.Sprintf("%.3x", sha256.Sum256([]byte(value)))
	}
	return digests
}

// editedSettings returns the names of the settings in which the copy differs from the original because that was edited. Without a stamp,
// that is assumed of all settings that Postfix knows.
func editedSettings(original, copied storedFile) []string {
	base, hasStamp := copied.stamp()
	digests := digestsOf(original.settings)
	return slices.DeleteFunc(differingNames(original.settings, copied.settings), func(name string) bool {
		if hasStamp {
			return digests[name] == base.Settings[name]
		}
		return slices.Contains(dumpSettingNames(), name)
	})
}

// differingNames returns the sorted names whose values differ. A missing setting equals an empty one.
func differingNames(a, b map[string]string) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return a[name] == b[name] })
}

// dumpSettingNames returns the settings that select all entries, which only postraft knows.
func dumpSettingNames() []string {
	return []string{"dump_query", "dump_filter", "key_attribute", "key_prefix"}
}

// isQuerySetting reports whether a setting is a part of Postfix's query for one key.
func isQuerySetting(name string) bool {
	return slices.Contains([]string{"query", "query_filter", "select_function", "select_field", "table", "where_field",
		"additional_conditions"}, name)
}

// mergeSettings returns the settings of the copy with the edited ones of the original. After an edit of the query, it derives the query for
// all entries again. That fails if somebody has written the present one by hand.
func mergeSettings(original, copied *file, edited []string) (map[string]string, error) {
	merged := newFile(copied.login)
	for _, name := range edited {
		merged.settings[name] = original.settings[name]
	}
	if !slices.ContainsFunc(edited, isQuerySetting) {
		return merged.settings, nil
	}

	before, err := copied.withDerivedDump()
	if err != nil || len(differingNames(before, copied.settings)) > 0 {
		return nil, errors.New("the copy's query for all entries was written by hand")
	}
	after, err := merged.withDerivedDump()
	if err != nil {
		return nil, fmt.Errorf("it cannot be turned into a query for all entries: %w", err)
	}
	return after, nil
}

// withDerivedDump returns the settings of a file, in which those that select all entries are derived from its query.
func (f *file) withDerivedDump() (map[string]string, error) {
	lines, err := f.deriveDumpSettings()
	if err != nil {
		return nil, err
	}
	derived, err := parseFile(f.kind, "the derived query", []byte(lines))
	if err != nil {
		return nil, err
	}
	settings := maps.Clone(f.settings)
	for _, name := range dumpSettingNames() {
		settings[name] = derived.settings[name]
	}
	return settings, nil
}
