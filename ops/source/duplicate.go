package source

import (
	"errors"
	"io/fs"
	"strings"

	"postraft/dict"
	"postraft/dict/base/private"
	"postraft/ops/source/internal/duplicate"
	"postraft/ops/source/internal/tablecf"
)

// This file connects a Source with its duplicate, which is the agent's version of Postfix's file for an SQL or LDAP table. Package duplicate
// has an example, and applies the edits of either file.

const (
	// CopySuffix is appended to the path of Postfix's file to name the duplicate for a source. The name dates from when a
	// duplicate was called a copy, and has nothing to do with fallback copies.
	CopySuffix = ".postraft"

	// FallbackSuffix is appended to the path of Postfix's file to name the duplicate for a fallback copy.
	FallbackSuffix = ".postraft-fallback"
)

// A Version is the text of a file at one time, and the time of its modification.
type Version = duplicate.Version

// ReadVersion reads a regular file. It takes the time first, so that a concurrent edit is noticed later.
func ReadVersion(path string) (Version, error) {
	return duplicate.ReadVersion(path)
}

// A Store supplies the settings in effect for the sources that have a Duplicate. Any goroutine may call it.
type Store interface {
	// SettingsOf returns the text to use in place of the duplicate's. The caller must not modify it.
	SettingsOf(Duplicate) ([]byte, error)
}

// A Duplicate names the agent's file of settings, and the original from which it is derived. Neither file need exist.
type Duplicate struct {
	duplicate.Pair
}

// Duplicate returns the duplicate that a source reads. ok is false if the source is not derived from a file of Postfix.
func (s Source) Duplicate() (d Duplicate, ok bool) {
	if s.IsFallback() {
		return Duplicate{Pair: duplicate.Pair{Original: s.FallbackFor(), Path: s.FallbackFile(), Purpose: duplicate.ForFallback}}, true
	}
	original, hasSuffix := strings.CutSuffix(s.what, CopySuffix)
	if !s.IsServer() || !hasSuffix {
		return Duplicate{}, false
	}
	return Duplicate{Pair: duplicate.Pair{Original: dict.Name{Type: s.kind, Map: original}, Path: s.what}}, true
}

// Source returns the source that has the duplicate's settings. It takes them from text, or from the file if text is empty.
func (d Duplicate) Source(text []byte) Source {
	if d.Purpose == duplicate.ForFallback {
		return AsFallback(d.Original, text)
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
		_, err = tablecf.Parse(d.Path, present.Text) // Only the syntax is left to check.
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

// isOutdated reports whether the original has an edit that the duplicate's file lacks. If the caller cannot read the original, any rewrite
// counts as one. The result is false if either file is missing.
func (d Duplicate) isOutdated() bool {
	present, err := ReadVersion(d.Path)
	if err != nil || !d.IsRewrittenSince(present) {
		return false
	}
	_, edited, err := d.Update()
	return err != nil || len(edited) > 0
}
