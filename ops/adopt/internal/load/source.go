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
	"postraft/dict/source"
	"postraft/proxy"
)

// A Source is the content of a Postfix table, and where it was read.
type Source struct {
	Kind     string // SourceText, SourceDatabase or SourceServer
	File     string // the file that was read
	Type     string // type of the raft table
	Entries  int    // number of entries, or of rules in a pattern table
	Bytes    int64
	Warnings []dict.Problem // about lines that Postfix ignores
	Private  bool           // it has passwords, or not all users can read it
	Aliases  bool           // postalias(1) has made the database

	Note     string // for the operator
	CopyText string // text of File, which is missing or outdated; only for SourceServer

	Server   source.Source // as the agent will read it; only for SourceServer
	ReadTime time.Duration // of the server

	RebuildAs string // a database type that Postfix has; empty if it can open the table itself

	NoUTF8   bool     // see dict.SourceOptions; false for the rows of a server
	Notices  []string // see source.Reading
	SkipKeys int      // a comparison leaves out this many keys after each that it looks up

	// ExtraKeys are test keys that do not depend on how postraft has read the table: the first word of each line of a text, or the
	// keys of a source.Probe.
	ExtraKeys []string

	All      iter.Seq2[[]byte, []byte] // entries of the raft table
	Comments []dict.Annotation         // the comments directly above entries, which become their notes
	Text     []byte                    // of a pattern table; nil for other tables
	Rules    *pattern.Rules            // compiled from Text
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

// Table reads the content of a table.
func Table(ctx context.Context, postfix proxy.Postfix, name dict.Name, utf8 bool) (*Source, error) {
	if !filepath.IsAbs(name.Map) {
		return nil, errors.New("its name is relative, and the directory depends on the program; write it with an absolute path")
	}
	switch {
	case IsServerTable(name):
		return loadServer(ctx, postfix, name)
	case dict.IsPattern(name.Type):
		return loadPatterns(ctx, postfix, name)
	default:
		return Fixed(ctx, postfix, name, utf8)
	}
}

// Values of Source.Kind.
const (
	SourceText     = "text"     // the text file from which postmap(1) made the database, or that Postfix reads itself
	SourceDatabase = "database" // the database, listed by postmap -s
	SourceServer   = "server"   // an SQL or LDAP server
)

// Lookup returns the answers that a raft table with this content would give; see the function Raft.
func (s *Source) Lookup(keys []string, utf8Only bool) ([]Answer, error) {
	entries := map[string]Answer{}
	for key, value := range s.All {
		entries[string(key)] = Answer{Found: true, Value: string(value)}
	}
	answers := make([]Answer, len(keys))
	for i, key := range keys {
		switch {
		case utf8Only && !utf8.ValidString(key):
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
