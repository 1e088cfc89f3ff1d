// Package duplicate keeps the agent's settings for an SQL or LDAP table in step with Postfix's.
//
// The agent usually may not read Postfix's file, and it needs settings that Postfix does not know. So a migration writes a second file.
// Postfix's file is called the original, and the agent's file its duplicate:
//
//	/etc/postfix/alias.cf                     the original, with a login and a query for one key
//	/etc/postfix/alias.cf.postraft            the duplicate for a source, which adds a query for all entries
//	/etc/postfix/alias.cf.postraft-fallback   the duplicate for a fallback copy, which needs no further query
//
// Either file can be edited later: the original by a panel that sets a new password, and the duplicate by an operator who wants the agent
// to use a replica. The functions here apply such an edit to the settings that are in use, and keep all other settings. They neither test
// nor store the result.
package duplicate

import (
	"fmt"
	"os"
	"time"

	"postraft/dict"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/tablecf"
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

// A Purpose says what the agent does with the settings of a duplicate.
type Purpose int

const (
	// ForSource means that it imports all entries of the table into a raft table.
	ForSource Purpose = iota

	// ForFallback means that it stores the answers to Postfix's own query, for the time when the server is down.
	ForFallback
)

// A Pair names an original and its duplicate. Neither file need exist.
type Pair struct {
	Original dict.Name // Postfix's table
	Path     string    // of the duplicate
	Purpose  Purpose
}

// Derive returns the text of a new duplicate.
func (p Pair) Derive() ([]byte, error) {
	driver, err := drivers.Require(p.Original.Type)
	if err != nil {
		return nil, err
	}
	original, err := ReadVersion(p.Original.Map)
	if err != nil {
		return nil, err
	}
	file, err := tablecf.Parse(p.Original.Map, original.Text)
	if err != nil {
		return nil, err
	}
	text := withStamp(original, file)
	if p.Purpose == ForFallback {
		return text, nil
	}
	return p.withDump(driver, text)
}

// IsRewrittenSince reports whether the original has been written since a version of the duplicate was taken from it. That needs no right
// to read the original. The result is false if it is missing.
func (p Pair) IsRewrittenSince(taken Version) bool {
	info, err := os.Stat(p.Original.Map)
	if err != nil {
		return false
	}
	if base, ok := parseStamp(taken.Text); ok {
		return info.Size() != base.Size || info.ModTime().UnixNano() != base.Modified
	}
	return info.ModTime().After(taken.Modified)
}
