package adopt

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/source"
	"postraft/proxy"
)

// Values of Source.Kind.
const (
	SourceText     = "text"     // the text file from which postmap(1) made the database, or that Postfix reads itself
	SourceDatabase = "database" // the database, listed by postmap -s
	SourceServer   = "server"   // an SQL or LDAP server
)

// A Source is the content of a Postfix table, and where it was read.
type Source struct {
	Kind     string         `json:"source"`
	File     string         `json:"file"`
	Type     string         `json:"type"`    // type of the raft table
	Entries  int            `json:"entries"` // number of entries, or of rules in a pattern table
	Bytes    int64          `json:"bytes"`
	Warnings []dict.Problem `json:"warnings"`          // about lines that Postfix ignores
	Private  bool           `json:"private"`           // it has passwords, or not all users can read it
	Aliases  bool           `json:"aliases,omitempty"` // postalias(1) has made the database

	note string // for the operator
	copy string // text of File, which is missing or outdated; only for SourceServer

	server   source.Source // as the agent will read it; only for SourceServer
	readTime time.Duration // of the server

	rebuildAs string // a database type that Postfix has; empty if it can open the table itself

	noUTF8   bool     // see dict.SourceOptions; false for the rows of a server
	notices  []string // see source.Reading
	skipKeys int      // a comparison leaves out this many keys after each that it looks up

	// extraKeys are test keys that do not depend on how postraft has read the table: the first word of each line of a text, or the
	// keys of a source.Probe.
	extraKeys []string

	all      iter.Seq2[[]byte, []byte] // entries of the raft table
	comments []dict.Annotation         // the comments directly above entries, which become their notes
	text     []byte                    // of a pattern table; nil for other tables
	rules    *pattern.Rules            // compiled from text
}

// keys yields all keys of the table. For a pattern table, it yields keys that may match its rules.
func (s *Source) keys() iter.Seq[string] {
	if s.text != nil {
		return slices.Values(pattern.SampleKeys(s.Type, s.text))
	}
	return func(yield func(string) bool) {
		for key := range s.all {
			if !yield(string(key)) {
				return
			}
		}
	}
}

// builder returns the program that builds a database from the text.
func (s *Source) builder() string {
	if s.Aliases {
		return "postalias"
	}
	return "postmap"
}

// load reads the content of a table.
func load(ctx context.Context, postfix proxy.Postfix, name dict.Name, utf8 bool) (*Source, error) {
	if !filepath.IsAbs(name.Map) {
		return nil, errors.New("its name is relative, and the directory depends on the program; write it with an absolute path")
	}
	switch {
	case isServerTable(name):
		return loadServer(ctx, postfix, name)
	case dict.IsPattern(name.Type):
		return loadPatterns(ctx, postfix, name)
	default:
		return loadFixed(ctx, postfix, name, utf8)
	}
}

// loadPatterns reads a pattern table. Postfix and postraft both skip bad lines with a warning. If they do not skip the
// same lines, the table cannot be imported.
func loadPatterns(ctx context.Context, postfix proxy.Postfix, name dict.Name) (*Source, error) {
	text, err := os.ReadFile(name.Map)
	if err != nil {
		return nil, err
	}
	rules, warnings, err := pattern.CompileLenient(name.Type, text)
	if errors.Is(err, dict.ErrUnsupported) {
		return nil, fmt.Errorf("%s, %w: Postfix accepts it, but postraft does not; see PATTERN TABLES in postraft(1)",
			name.Map, err)
	}
	if err == nil {
		err = pattern.CheckEntries(name.Type, pattern.Entries(text))
	}
	if err != nil {
		return nil, err
	}
	// Any lookup makes Postfix read the rules.
	lookup, err := postfix.Query(ctx, proxy.Query{Table: name.String(), Keys: []string{"postraft"}})
	if err != nil {
		return nil, err
	}
	var ours []int
	for _, w := range warnings {
		ours = append(ours, w.Line)
	}
	ours = slices.Compact(ours)
	if theirs := warnedLines(lookup.Warnings); !slices.Equal(theirs, ours) {
		return nil, fmt.Errorf("this Postfix ignores the lines %v of %s, and postraft %v: see PATTERN TABLES in postraft(1)",
			theirs, name.Map, ours)
	}
	return &Source{
		Kind: SourceText, File: name.Map, Type: name.Type, Entries: rules.Len(), Bytes: int64(len(text)),
		Warnings: warnings, all: pattern.Entries(text), text: text, rules: rules,
	}, nil
}

var warnedLine = regexp.MustCompile(`(/main\.cf)?, line (\d+): `)

// warnedLines returns the numbers of the lines for which Postfix logged a warning.
func warnedLines(said string) (lines []int) {
	for _, m := range warnedLine.FindAllStringSubmatch(said, -1) {
		if n, _ := strconv.Atoi(m[2]); m[1] == "" { // postmap also warns of a parameter that main.cf sets twice
			lines = append(lines, n)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
