package queryshape

// A fallback copy splits keys and cells into words, and infers that a key matches no row if it has a word that no row has. This file
// collects what the copy must know for that: where the query may cut or join texts, and which words the query itself contains.
//
// For example, CONCAT(login, '@', domain) = '%s' needs "@" as a separator of words. The key ann@example.com then has the words "ann" and
// "example.com", which the cells have too. No separator helps with CONCAT(initial, surname) = '%s', so that gives a doubt.

import (
	"regexp"
	"slices"
	"strings"
)

// A Matching says how a query matches keys with cells.
type Matching struct {
	Separators string // the characters at which the query may join or split names, such as "@"
	Delimiters string // those at which it removes an extension from a local part, such as "+"
	Wildcards  string // the characters that make the server treat a key as a pattern
	Trimmed    string // a character that the query may remove from the ends of a stored name, or ""

	// Literals are the texts in the query with which the key may be compared, such as "postmaster".
	Literals []string

	// IsASCIIOnly says that the query may garble the characters outside ASCII, so nothing can be inferred about a key that has one.
	IsASCIIOnly bool

	// Doubt says why the words in the rows do not show which keys the query finds. It is empty if they do.
	Doubt string
}

// The doubts that have several causes.
const (
	PatternDoubt = "its query matches keys against patterns"
	joinDoubt    = "its query joins names with other text"
	rewriteDoubt = "its query rewrites the key, or the names in the database"
)

// columnMark stands for the value of a column in a text, as the key marks stand for the key (placeholder.go).
const (
	columnMark = "\x05"
	allMarks   = keyMarks + columnMark
)

var (
	// gluedMark matches a mark that becomes a part of a longer word, as the key does in list-%u. A mark may follow "@", a prefix such as
	// "smtp:" or "cn=", or a separator of lists. It may precede "@" or such a separator.
	gluedMark = regexp.MustCompile(`[^@:=,\s][` + allMarks + `]|[` + allMarks + `][^@,\s]`)

	punctuation = regexp.MustCompile(`^[[:punct:]]$`)
)

// newMatching returns what the placeholders in a marked text imply.
func newMatching(marked string) Matching {
	var m Matching
	if strings.ContainsAny(marked, localPartMark+domainMark+labelMark) {
		m.addSeparator("@")
	}
	if strings.Contains(marked, labelMark) {
		m.addSeparator(".")
		m.doubt("its query uses single labels of the domain")
	}
	return m
}

// doubt records a doubt, unless there is one already. It ignores an empty reason.
func (m *Matching) doubt(reason string) {
	if m.Doubt == "" {
		m.Doubt = reason
	}
}

// addComparedText records one side of a comparison with the key. The text has marks in place of the key and of columns.
func (m *Matching) addComparedText(text string) {
	if gluedMark.MatchString(text) {
		m.doubt(joinDoubt)
	}
	isMark := func(r rune) bool { return strings.ContainsRune(allMarks, r) }
	for _, literal := range strings.FieldsFunc(text, isMark) {
		if !slices.Contains(m.Literals, literal) {
			m.Literals = append(m.Literals, literal)
		}

		// The query may join or split names at either end of a literal, as with the "@" of CONCAT(user, '@example.com').
		m.addSeparator(literal[:1])
		m.addSeparator(literal[len(literal)-1:])
	}
}

// addSeparator ignores letters and digits, which never separate words.
func (m *Matching) addSeparator(character string) {
	if punctuation.MatchString(character) {
		m.Separators = withCharacter(m.Separators, character)
	}
}

// addTrimmed records a character that the query trims. Several different ones could be removed in too many ways.
func (m *Matching) addTrimmed(character string) {
	if m.Trimmed != "" && m.Trimmed != character {
		m.doubt(rewriteDoubt)
	}
	m.Trimmed = character
}

func (m *Matching) addDelimiter(delimiter string) {
	m.Delimiters = withCharacter(m.Delimiters, delimiter)
	m.addSeparator(delimiter)
	m.addSeparator("@")
}

// checkDelimiters records a doubt if the query puts a delimiter of extensions before a name, as in CONCAT('to=', login). A copy ignores an
// extension unless one cell has it together with its user.
func (m *Matching) checkDelimiters() {
	for _, literal := range m.Literals {
		if strings.ContainsAny(literal[len(literal)-1:], m.Delimiters) {
			m.doubt(joinDoubt)
		}
	}
}
