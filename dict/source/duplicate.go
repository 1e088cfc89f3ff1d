package source

// The agent usually may not read Postfix's file for an SQL or LDAP table, and it needs settings that Postfix does not know. So a
// migration writes a duplicate beside that original:
//
//	/etc/postfix/alias.cf                     the original, with a login and a query for one key
//	/etc/postfix/alias.cf.postraft            the duplicate for a source, which adds a query for all entries
//	/etc/postfix/alias.cf.postraft-fallback   the duplicate for a fallback copy, which may add secret_values
//
// Either file can be edited later: the original by a panel that sets a new password, and the duplicate by an operator who writes a
// dump_query. The functions here apply such an edit to the settings that are in use, and keep all other settings. They neither test nor
// store the result. merge.go tells which settings were edited.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/private"
)

const (
	// CopySuffix is appended to the path of Postfix's file to name the duplicate for a source.
	CopySuffix = ".postraft"

	// FallbackSuffix is appended to the path of Postfix's file to name the duplicate for a fallback copy.
	FallbackSuffix = ".postraft-fallback"
)

// A Version is the content of a file at one time.
type Version struct {
	Text     []byte    `json:"text"`
	Modified time.Time `json:"modified"`
}

// ReadVersion reads a regular file. It takes the time first, so that a concurrent edit is noticed later.
func ReadVersion(path string) (Version, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Version{}, err
	}
	if !info.Mode().IsRegular() {
		return Version{}, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return Version{}, err
	}
	return Version{Text: text, Modified: info.ModTime()}, nil
}

// A Store supplies the settings in effect for the sources that have a Duplicate. Any goroutine may call it.
type Store interface {
	// SettingsOf returns the text to use in place of the duplicate's. The caller must not modify it.
	SettingsOf(Duplicate) ([]byte, error)
}

// A Duplicate is the agent's duplicate of one of Postfix's files. Neither file need exist.
type Duplicate struct {
	Original dict.Name // Postfix's table
	Path     string

	isFallback bool
}

// Duplicate returns the duplicate that a source reads. ok is false if the source is not derived from a file of Postfix.
func (s Source) Duplicate() (d Duplicate, ok bool) {
	if s.IsFallback() {
		return Duplicate{Original: s.FallbackFor(), Path: s.FallbackFile(), isFallback: true}, true
	}
	original, hasSuffix := strings.CutSuffix(s.what, CopySuffix)
	if !s.IsServer() || !hasSuffix {
		return Duplicate{}, false
	}
	return Duplicate{Original: dict.Name{Type: s.kind, Map: original}, Path: s.what}, true
}

// Source returns the source that reads the duplicate, with settings as its Text.
func (d Duplicate) Source(settings []byte) Source {
	if d.isFallback {
		return Source{kind: kindFallback, what: d.Original.String(), Text: string(settings)}
	}
	return Source{kind: d.Original.Type, what: d.Path, Text: string(settings)}
}

// Read returns the duplicate. It fails if others than the owner and the group can access the file.
func (d Duplicate) Read() (Version, error) {
	text, info, err := private.ReadFile(d.Path)
	if err != nil {
		return Version{}, err
	}
	return Version{Text: text, Modified: info.ModTime()}, nil
}

// Derive returns the text of a new duplicate.
func (d Duplicate) Derive() ([]byte, error) {
	original, err := ReadVersion(d.Original.Map)
	if err != nil {
		return nil, err
	}
	f, err := parseFile(d.Original.Type, d.Original.Map, original.Text)
	if err != nil {
		return nil, err
	}
	if d.isFallback {
		return stamped(original, f.settings, f.settings), nil
	}
	derived, err := FromQuery(d.Original.Type, d.Original.Map, d.Path)
	if err != nil {
		return nil, err
	}
	return []byte(stampLine(original, f.settings) + derived.Text), nil
}

// Update returns the source that the duplicate should describe, and the names of the settings that it takes from an edit of the original.
// Unless the source's Text is empty, the caller must write that to the duplicate, which may not exist yet.
func (d Duplicate) Update() (updated Source, edited []string, err error) {
	settings, err := ReadVersion(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		text, err := d.Derive()
		if err != nil {
			return Source{}, nil, err
		}
		return d.Source(text), nil, nil
	}
	if err != nil {
		return Source{}, nil, err
	}
	if !d.IsRewrittenSince(settings) {
		if _, err := parseFile(d.Original.Type, d.Path, settings.Text); err != nil {
			return Source{}, nil, err
		}
		return d.Source(nil), nil, nil
	}
	original, err := ReadVersion(d.Original.Map)
	if err != nil {
		return Source{}, nil, err
	}
	text, edited, err := d.MergeOriginal(settings, original)
	if err != nil {
		return Source{}, nil, err
	}
	return d.Source(text), edited, nil
}

// IsRewrittenSince reports whether the original has been written since some settings were taken from it. That needs no right to read the
// original. The result is false if it is missing.
func (d Duplicate) IsRewrittenSince(settings Version) bool {
	info, err := os.Stat(d.Original.Map)
	if err != nil {
		return false
	}
	if base, ok := parseStamp(settings.Text); ok {
		return info.Size() != base.Size || info.ModTime().UnixNano() != base.Modified
	}
	return info.ModTime().After(settings.Modified)
}

// settingsText returns the settings of an SQL or LDAP source, or of a fallback copy.
func (s Source) settingsText() ([]byte, error) {
	d, hasDuplicate := s.Duplicate()
	switch {
	case s.Text != "":
		return []byte(s.Text), nil
	case !hasDuplicate:
		text, _, err := private.ReadFile(s.what)
		return text, err
	case s.Store != nil:
		return s.Store.SettingsOf(d)
	}
	stored, err := d.Read()
	if errors.Is(err, fs.ErrNotExist) && s.IsFallback() {
		stored, err = ReadVersion(d.Original.Map)
	}
	return stored.Text, err
}
