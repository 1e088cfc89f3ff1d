package source

// The agent usually may not read Postfix's file for an SQL or LDAP table, and it needs settings that Postfix does not know. So a
// migration writes a second file with those settings. Postfix's file is called the original, and the agent's file its duplicate:
//
//	/etc/postfix/alias.cf                     the original, with a login and a query for one key
//	/etc/postfix/alias.cf.postraft            the duplicate for a source, which adds a query for all entries
//	/etc/postfix/alias.cf.postraft-fallback   the duplicate for a fallback copy, which may add secret_values
//
// A duplicate is thus always a file of settings. A fallback copy is no file, but a raft table with the server's answers (fallback.go).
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
	// CopySuffix is appended to the path of Postfix's file to name the duplicate for a source. The name dates from when a
	// duplicate was called a copy, and has nothing to do with fallback copies.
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

// A Duplicate names the agent's file of settings, and the original from which it is derived. Neither file need exist.
type Duplicate struct {
	Original dict.Name // Postfix's table
	Path     string

	isFallback bool // the settings are for a fallback copy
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

// Source returns the source that has the duplicate's settings. It takes them from text, or from the file if text is empty.
func (d Duplicate) Source(text []byte) Source {
	if d.isFallback {
		return Source{kind: kindFallback, what: d.Original.String(), Text: string(text)}
	}
	return Source{kind: d.Original.Type, what: d.Path, Text: string(text)}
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
		return withStamp(original, f.settings), nil // A fallback copy uses Postfix's own query.
	}
	derived, err := FromQuery(d.Original.Type, d.Original.Map, d.Path)
	if err != nil {
		return nil, err
	}
	return []byte(stampLine(original, f.settings) + derived.Text), nil
}

// Update returns the source that the duplicate should describe, and the names of the settings that it takes from an edit of the original.
// It writes nothing, and has three outcomes:
//
//	the duplicate is missing          the source's Text is a new duplicate, for the caller to write
//	the original has been rewritten   the source's Text is the duplicate with the edits, for the caller to write
//	the duplicate is up to date       the source has no Text, and so reads the file as it is
func (d Duplicate) Update() (updated Source, edited []string, err error) {
	var text []byte
	present, err := ReadVersion(d.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		text, err = d.Derive()
	case err != nil:
		return Source{}, nil, err
	case d.IsRewrittenSince(present):
		text, edited, err = d.mergePresentOriginal(present)
	default:
		_, err = parseFile(d.Original.Type, d.Path, present.Text) // Only the syntax is left to check.
	}
	if err != nil {
		return Source{}, nil, err
	}
	return d.Source(text), edited, nil
}

// mergePresentOriginal is MergeOriginal with the original as it is now.
func (d Duplicate) mergePresentOriginal(current Version) (text []byte, edited []string, err error) {
	original, err := ReadVersion(d.Original.Map)
	if err != nil {
		return nil, nil, err
	}
	return d.MergeOriginal(current, original)
}

// IsRewrittenSince reports whether the original has been written since a version of the duplicate was taken from it. That needs no right
// to read the original. The result is false if it is missing.
func (d Duplicate) IsRewrittenSince(taken Version) bool {
	info, err := os.Stat(d.Original.Map)
	if err != nil {
		return false
	}
	if base, ok := parseStamp(taken.Text); ok {
		return info.Size() != base.Size || info.ModTime().UnixNano() != base.Modified
	}
	return info.ModTime().After(taken.Modified)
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
