// Package tablecf parses the file of an SQL or LDAP table, as mysql_table(5), pgsql_table(5) and ldap_table(5) describe it:
//
//	hosts = db.example.com
//	user = postfix
//	query = SELECT goto FROM alias WHERE address = '%s'
//
// It also implements the settings that all kinds of table have: domain, result_format and expansion_limit. The other settings are left to
// the drivers.
package tablecf

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// SecretValues is the name of postraft's own setting for a table whose values are passwords. A fallback copy omits such values.
const SecretValues = "secret_values"

// A File has the settings of one table. It is immutable, and therefore safe for concurrent use.
type File struct {
	values map[string]string // by name

	postfixVersion func() string // may be nil
}

// Parse parses the text of a file. The last line for a name counts, as in Postfix. The path is used only in errors.
func Parse(path string, text []byte) (*File, error) {
	values := map[string]string{}
	for line, err := range dict.LogicalLines(dict.Clean(bytes.NewReader(text))) {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if why := dict.SettingDoubt(line); why != "" {
			return nil, fmt.Errorf("%s line %d: %s", path, line.Line, why)
		}
		name, value, ok := strings.Cut(string(line.Text), "=")
		if ok && !line.Comment {
			values[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	return &File{values: values}, nil
}

// Get returns the value of a setting, or "" if the file lacks it.
func (f *File) Get(name string) string {
	return f.values[name]
}

// Has reports whether the file mentions a setting. An empty value counts, because it turns some defaults off.
func (f *File) Has(name string) bool {
	_, ok := f.values[name]
	return ok
}

// Names returns the names of all settings, sorted.
func (f *File) Names() []string {
	return slices.Sorted(maps.Keys(f.values))
}

// Words returns the words of a setting, which may be separated by commas or white space.
func (f *File) Words(name string) []string {
	return dict.Words(f.values[name])
}

// WordsOr is like Words, but returns the words of defaultValue if the setting is empty.
func (f *File) WordsOr(name, defaultValue string) []string {
	return dict.Words(cmp.Or(f.values[name], defaultValue))
}

// List returns the words of a setting with single spaces between them, so that two spellings of a list compare as equal.
func (f *File) List(name string) string {
	return strings.Join(f.Words(name), " ")
}

// IsYes reports whether a boolean setting is on.
func (f *File) IsYes(name string) bool {
	return maincf.IsYes(f.values[name])
}

// With returns a file in which one setting has another value.
func (f *File) With(name, value string) *File {
	values := maps.Clone(f.values)
	values[name] = value
	return &File{values: values, postfixVersion: f.postfixVersion}
}

// ForPostfix returns the file as one Postfix reads it. version returns its mail_version, or "" if that is not known. It may be nil, and it
// is called only if the version matters.
func (f *File) ForPostfix(version func() string) *File {
	return &File{values: f.values, postfixVersion: version}
}

// IsForPostfixBefore reports whether the file is known to be read by a Postfix that is older than some release.
func (f *File) IsForPostfixBefore(major, minor int) bool {
	if f.postfixVersion == nil {
		return false
	}
	var ownMajor, ownMinor int
	if _, err := fmt.Sscanf(f.postfixVersion(), "%d.%d", &ownMajor, &ownMinor); err != nil {
		return false
	}
	return ownMajor < major || ownMajor == major && ownMinor < minor
}

// Differences returns the sorted names of the settings that have other values in the two files. A missing setting equals an empty one.
func Differences(a, b *File) []string {
	var names []string
	for _, name := range slices.Concat(a.Names(), b.Names()) {
		if a.Get(name) != b.Get(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
