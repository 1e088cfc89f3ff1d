// Package load reads the content of Postfix's tables, as Postfix itself sees it: from a text file, a database, or an SQL or LDAP
// server. It also looks up keys in Postfix's tables and in raft tables. It returns an error rather than content of which it is unsure.
package load

import (
	"context"
	"errors"
	"iter"
	"path/filepath"
	"slices"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/source"
	"postraft/proxy/postcmd"
)

// Values of Source.Kind.
const (
	SourceText     = "text"     // the text file from which postmap(1) made the database, or that Postfix reads itself
	SourceDatabase = "database" // the database, listed by postmap -s
	SourceServer   = "server"   // an SQL or LDAP server
)

// A Source is the content of a Postfix table, and where it was read.
//
// For hash:/etc/postfix/virtual, that is usually the text file /etc/postfix/virtual. It is the database virtual.db if the two differ,
// because Postfix uses only the database.
type Source struct {
	Kind string // SourceText, SourceDatabase or SourceServer
	File string // the file that was read; for SourceServer, the one with the server's address and the query

	// These describe the raft table that gets the content.
	Type     string                    // hash, or the type of a pattern table: cidr, regexp or pcre
	All      iter.Seq2[[]byte, []byte] // its keys and values
	Entries  int                       // the number of entries, or of rules in a pattern table
	Bytes    int64                     // the size of the content
	Comments []dict.Annotation         // the comments directly above entries, which are stored with them

	// These are for the operator.
	Note     string         // what is unusual about the table, or empty
	Warnings []dict.Problem // the lines that Postfix ignores

	// TextMismatch has the changes from the database to the text. It is nil unless the table has both, and their entries differ.
	TextMismatch *filemerge.Changes

	// These are set only for a table in a file.
	Private   bool   // it has passwords, or not all users can read it
	Aliases   bool   // it has the format of aliases(5), and postalias(1) has made its database
	NoUTF8    bool   // Postfix has smtputf8_enable = no, and so folds the case of ASCII letters only
	RebuildAs string // if Postfix can no longer open this type of database, a type that it can open

	// These are set only for a pattern table.
	Text  []byte         // the whole file
	Rules *pattern.Rules // compiled from Text

	// These are set only for SourceServer.
	Server     source.Source // the query with which the agent will synchronize the raft table
	CFCopyText string        // the text that must be written to File; empty if that is up to date
	ReadTime   time.Duration // how long the query for all entries took
	Notices    []string      // the ways in which its result may differ from Postfix's lookups

	// IgnoresAccents is true if the server finds a key under spellings with other accents, which the raft table will not.
	IgnoresAccents bool

	// Deviations are those Notices that keep a migration from making the table a source.
	Deviations []string

	// These choose the keys with which package verify compares the answers.
	SkipKeys  int      // how many keys it skips after each that it looks up; 0 tests all, and 9 every tenth
	ExtraKeys []string // keys that were found independently of All, so that they reveal entries that it lacks

	table *packed.Table // has the entries of All; set only by Fixed
}

// Sample returns a copy of the source with which package verify looks up only about size keys, evenly spread. The copy counts as a text,
// because a comparison with a server fails if no key is found, and a sample need not prove that again.
func (s *Source) Sample(size int) *Source {
	sample := *s
	sample.Kind = SourceText
	sample.SkipKeys = s.Entries / size
	sample.ExtraKeys = nil
	return &sample
}

// OnlyKeys returns a source without entries, with which package verify looks up the given keys.
func OnlyKeys(keys []string) *Source {
	noEntries := func(func(key, value []byte) bool) {}
	return &Source{All: noEntries, ExtraKeys: keys}
}

// Keys yields all keys of the table. For a pattern table, it yields keys that may match its rules.
func (s *Source) Keys() iter.Seq[string] {
	if s.Text != nil {
		return slices.Values(pattern.SampleKeys(s.Type, s.Text))
	}
	return func(yield func(string) bool) {
		for key := range s.All {
			if !yield(string(key)) {
				return
			}
		}
	}
}

// Builder returns the program that builds a database from the text.
func (s *Source) Builder() string {
	if s.Aliases {
		return "postalias"
	}
	return "postmap"
}

// Table reads the content of a table. smtputf8 is the value of Postfix's parameter smtputf8_enable.
func Table(ctx context.Context, postfix postcmd.Postfix, name dict.Name, smtputf8 bool) (*Source, error) {
	if !filepath.IsAbs(name.Map) {
		return nil, errors.New("its name is relative, and the directory depends on the program; write it with an absolute path")
	}
	switch {
	case IsServerTable(name):
		return loadServer(ctx, postfix, name, smtputf8)
	case dict.IsPattern(name.Type):
		return loadPatterns(ctx, postfix, name)
	default:
		return Fixed(ctx, postfix, name, smtputf8)
	}
}

// Lookup returns the answers that Postfix would get from a raft table with this content. smtputf8 is as for Table.
func (s *Source) Lookup(keys []string, smtputf8 bool) ([]Answer, error) {
	entries := map[string]Answer{}
	for key, value := range s.All {
		entries[string(key)] = Answer{Found: true, Value: string(value)}
	}
	answers := make([]Answer, len(keys))
	for i, key := range keys {
		switch {
		case smtputf8 && !utf8.ValidString(key):
			continue // Postfix does not look such a key up.
		case s.Rules == nil:
			answers[i] = entries[string(dict.AppendFoldAs(nil, []byte(key), s.NoUTF8))]
		default:
			m, err := s.Rules.Match([]byte(key), 0)
			if err != nil {
				return nil, err
			}
			answers[i] = Answer{Found: m.Found, Value: string(m.Value)}
		}
	}
	return answers, nil
}
