// Package queryshape finds out from the text of an SQL query or an LDAP filter how it uses the lookup key.
//
// A query that only compares the key and its parts for equality treats all names that are not in the database alike, so a finite number of
// lookups describes it. This package lists the columns that hold those names, and has a doubt about any other use of the key.
//
// It does not parse SQL. It cuts the text into conditions, and checks the words of those that contain the key against a list of harmless
// ones. An unknown word is a doubt, so an error of judgement makes a copy answer fewer keys.
package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// A Role says why a column or attribute is read. Roles can be combined.
type Role int

// The roles.
const (
	Watched Role = 1 << iota // a change of its value may change an answer
	Link                     // it may join two tables
	Name                     // its text may be compared with the key
	Key                      // it is in a condition on the key, so even a number may be compared with that
)

// A Shape describes one query.
type Shape struct {
	Columns map[string]Role // the words that may be columns or attributes, in lower case
	Tables  []string        // the words that may be SQL tables or their schemas, in lower case
	Schemas []string        // the words that qualify a table, as they are written

	Literals []string // the texts in the query with which the key may be compared

	UsesLocalPart bool   // the query may use the local part of the key without its domain
	UsesDomain    bool   // the query may use the domain without the local part
	Delimiters    string // see copytable.Header
	Wildcards     string // see copytable.Header

	// CanQuote says that each placeholder is within single quotes, so that any key can be sent safely.
	CanQuote bool

	// HasKeyInDN says that the base of an LDAP search depends on the key. A domain outside ASCII is usually a syntax error there.
	HasKeyInDN bool

	// HasSecretValues says that the query returns a password.
	HasSecretValues bool

	// Patterns are the conditions that match the key against the patterns in some columns. They matter only if there are such rows.
	Patterns []Pattern

	// Doubt says why lookups of the names do not describe the query. It is empty if they do, apart from Patterns.
	Doubt string
}

// A Pattern is a condition such as '%s' REGEXP destination.
type Pattern struct {
	Columns []string

	// WithoutKey is a query that returns every row that any key could find, or "" if there is no such query.
	WithoutKey string
}

// The doubts that have several causes.
const (
	PatternDoubt = "its query matches keys against patterns"
	joinDoubt    = "its query joins names with other text"
	rewriteDoubt = "its query rewrites the key, or the names in the database"
)

var (
	// placeholder matches what Postfix replaces in a query.
	placeholder = regexp.MustCompile(`%.`)

	secretName = regexp.MustCompile(`(?i)pass(w|phrase|$|[^a-z])|pwd|(^|_)pw($|_)|secret|token|credential|(^|_)crypt|api_?key`)
)

// IsSecret reports whether the name of a column or attribute suggests a password.
func IsSecret(name string) bool {
	return secretName.MatchString(name)
}

// keyMark replaces each placeholder of the key in a text that is being examined.
const keyMark = "\x00"

// markKey replaces the placeholders with keyMark, and "%%" with "%".
func markKey(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(match string) string {
		if match == "%%" {
			return "%"
		}
		return keyMark
	})
}

// notePlaceholders records which parts of the key a text uses.
func (s *Shape) notePlaceholders(text string) {
	for _, match := range placeholder.FindAllString(strings.ToLower(text), -1) {
		switch verb := match[1]; {
		case verb == 'u':
			s.UsesLocalPart = true
		case verb == 'd':
			s.UsesDomain = true
		case '1' <= verb && verb <= '9':
			s.UsesDomain = true
			s.doubt("its query uses single labels of the domain")
		}
	}
}

// joinsWord matches a key that becomes a part of a longer word, as in list-%u. The names in the database then do not show the key.
var joinsWord = regexp.MustCompile(`[^@:=,\s\x00]\x00|\x00[^@,\s]`)

// noteOperand records a text with which the key is compared, or in which it is embedded. The text has keyMarks.
func (s *Shape) noteOperand(text string) {
	if joinsWord.MatchString(text) {
		s.doubt(joinDoubt)
	}
	if strings.Contains(text, "@") {
		s.UsesDomain = true
		s.UsesLocalPart = s.UsesLocalPart || !strings.Contains(text, "@"+keyMark)
	}
	if literal := strings.ReplaceAll(text, keyMark, ""); literal != "" && !slices.Contains(s.Literals, literal) {
		s.Literals = append(s.Literals, literal)
	}
}

// doubt records a doubt, unless there is one already.
func (s *Shape) doubt(reason string) {
	if s.Doubt == "" {
		s.Doubt = reason
	}
}

func (s *Shape) addColumn(word string, role Role) {
	switch {
	case !IsSecret(word):
		s.Columns[word] |= role | Watched
	case role&Key != 0:
		s.doubt("its query compares keys with " + word + ", which may be secret and is not read")
	}
}
