// Package queryshape is the only reader of the text of an SQL query or an LDAP filter. It finds out how that text uses the lookup key.
//
// A query that only compares the key and its parts for equality treats all words that are not in the database alike, so a finite number of
// lookups describes it. A Shape lists the columns that hold those words, and has a doubt about any other use of the key. A Plan says which
// rows can affect which keys.
//
// The package has no complete grammar of SQL. It accepts the constructs that it knows to be harmless, and assumes the worst of all others.
// So an unknown construct makes a fallback copy answer fewer keys, or ask more often.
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

	// These two are only hints for the choice of keys to ask.
	LocalPart // it seems to hold local parts
	Domain    // it seems to hold domains
)

// A Shape describes one query.
type Shape struct {
	Columns map[string]Role // the words that may be columns or attributes, in lower case
	Tables  []string        // the words that may be SQL tables or their schemas, in lower case
	Schemas []string        // the words that qualify a table, as they are written

	Literals []string // the texts in the query with which the key may be compared

	UsesLocalPart bool // the query has %s or %u
	UsesDomain    bool // the query has %s, %d, or a label of the domain

	Separators string // see copytable.Rule
	Delimiters string // see copytable.Rule
	Wildcards  string // see copytable.Rule

	// Quotes has the characters that enclose the strings with a placeholder, and HasBareKey says that one is outside any string.
	Quotes     string
	HasBareKey bool

	// QuoteOfEach has the enclosing character for each placeholder, in their order. It is empty if that is uncertain for any of them.
	QuoteOfEach string

	// HasKeyInDN says that the base of an LDAP search depends on the key. A domain outside ASCII is usually a syntax error there.
	HasKeyInDN bool

	// HasSecretValues says that the query returns a password.
	HasSecretValues bool

	// Patterns are the conditions that match the key against the patterns in some columns. They matter only if there are such rows.
	Patterns []Pattern

	// Doubt says why lookups of the names do not describe the query. It is empty if they do, apart from Patterns.
	Doubt string

	dialect        Dialect
	marked         string     // the result of markKey for an SQL query
	tree           expression // its tokens
	usesAllColumns bool       // it depends on columns that it does not name
	joinsAt        string     // the characters that it may put next to a cell

	ldapPaths pathSet // to the entries of an LDAP search
	hasDNGate bool    // a component of its base is the key's domain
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

	secretName = regexp.MustCompile(`(?i)passw|passphrase|pwd|credential|api_?key|(secret|token)s?($|[^a-z])|` +
		`(^|[^a-z]|smtp|sasl|user|relay|auth)(pass|pw)($|[^a-z])|(^|_)crypt`)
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

// verbsIn returns the letter or digit of each placeholder of the key in a text, in lower case.
func verbsIn(text string) string {
	var verbs string
	for _, match := range placeholder.FindAllString(strings.ToLower(text), -1) {
		if match != "%%" {
			verbs += match[1:2]
		}
	}
	return verbs
}

// notePlaceholders records which parts of the key a text uses.
func (s *Shape) notePlaceholders(text string) {
	const labels = "123456789"
	verbs := verbsIn(text)
	s.UsesLocalPart = strings.ContainsAny(verbs, "su")
	s.UsesDomain = strings.ContainsAny(verbs, "sd"+labels)
	if strings.ContainsAny(verbs, "ud"+labels) {
		s.addSeparator("@")
	}
	if strings.ContainsAny(verbs, labels) {
		s.addSeparator(".")
		s.doubt("its query uses single labels of the domain")
	}
}

// punctuation matches a character that is neither a letter nor a digit, and so can separate two words.
var punctuation = regexp.MustCompile(`^[[:punct:]]$`)

func (s *Shape) addSeparator(character string) {
	if punctuation.MatchString(character) && !strings.Contains(s.Separators, character) {
		s.Separators += character
	}
}

// joinsWord matches a key that becomes a part of a longer word, as in list-%u. The names in the database then do not show the key.
var joinsWord = regexp.MustCompile(`[^@:=,\s\x00]\x00|\x00[^@,\s]`)

// noteOperand records a text with which the key is compared, or in which it is embedded. The text has keyMarks.
func (s *Shape) noteOperand(text string) {
	if joinsWord.MatchString(text) {
		s.doubt(joinDoubt)
	}
	for literal := range strings.SplitSeq(text, keyMark) {
		if literal == "" || slices.Contains(s.Literals, literal) {
			continue
		}
		s.Literals = append(s.Literals, literal)

		// The query may join or split names at either end of a literal, as with the "@" of CONCAT(user, '@example.com').
		s.addSeparator(literal[:1])
		s.addSeparator(literal[len(literal)-1:])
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
