package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// A Dialect says what double quotes mean.
type Dialect int

// The dialects.
const (
	MySQL      Dialect = iota // double quotes enclose a literal
	PostgreSQL                // double quotes enclose a name
)

type tokenKind int

const (
	word     tokenKind = iota // a keyword or a name, in lower case and without quotes
	function                  // a word before a parenthesis
	literal                   // a string without its quotes
	number
	symbol
)

// A token is a piece of an SQL query. Its text has keyMark in place of each placeholder.
type token struct {
	kind       tokenKind
	text       string
	spelling   string // of a word, in its own case
	verbs      string // the letter of each keyMark; see noteVerbs
	quote      byte   // the character that encloses it, or 0
	isName     bool   // it is spelled like a keyword, but cannot be one in its place
	start, end int    // its place in the result of markKey
}

var sqlToken = regexp.MustCompile(`(?s)/\*[^!].*?\*/|--\s.*|` + // comments
	`'(?:[^'\\]|\\.|'')*'|"[^"]*"|` + "`[^`]*`|" + // quoted text
	`[\pL\d_$\x00]+|::|[<>=!~|&@#^]+|\S`)

// tokenize splits the result of markKey.
func tokenize(query string, dialect Dialect) []token {
	var tokens []token
	openCases := 0
	for _, span := range sqlToken.FindAllStringIndex(query, -1) {
		text := query[span[0]:span[1]]
		if strings.HasPrefix(text, "/*") || strings.HasPrefix(text, "--") {
			continue
		}
		if startsComment(query[span[0]:], dialect) {
			break // Postfix joins the lines of a query, so the comment has no end.
		}
		t := classify(text, dialect)
		t.isName = t.kind == word && len(tokens) > 0 && tokens[len(tokens)-1].is(".")
		switch {
		case t.is("case"):
			openCases++
		case t.is("end") && openCases > 0:
			openCases--
		case t.is("end"):
			t.isName = true
		}
		t.start = span[0]
		t.end = span[1]
		if last := len(tokens) - 1; t.is("(") && last >= 0 && tokens[last].kind == word && !isKeyword(tokens[last].text) {
			tokens[last].kind = function
		}
		tokens = append(tokens, t)
	}
	return tokens
}

func startsComment(text string, dialect Dialect) bool {
	if dialect == MySQL {
		return strings.HasPrefix(text, "#")
	}
	return strings.HasPrefix(text, "--")
}

// noteVerbs tells each token which placeholders it has. query is the text before markKey, and marked the text after it.
func noteVerbs(tokens []token, query, marked string) {
	verbs := verbsIn(query)
	for i, t := range tokens {
		first := strings.Count(marked[:t.start], keyMark)
		last := first + strings.Count(t.text, keyMark)
		if last <= len(verbs) {
			tokens[i].verbs = verbs[first:last]
		}
	}
}

var (
	wordStart = regexp.MustCompile(`^[\pL\d_$\x00]`)
	constant  = regexp.MustCompile(`(?i)^(\d+|true|false)$`)
)

func classify(text string, dialect Dialect) token {
	first := text[0]
	isQuoted := len(text) > 1 && strings.IndexByte("'\"`", first) >= 0
	switch {
	case isQuoted && (first == '\'' || first == '"' && dialect == MySQL):
		return token{kind: literal, text: strings.ReplaceAll(text[1:len(text)-1], "''", "'"), quote: first}
	case isQuoted:
		return token{kind: word, text: strings.ToLower(text[1 : len(text)-1]), spelling: text[1 : len(text)-1], quote: first}
	case constant.MatchString(text):
		return token{kind: number, text: text}
	case wordStart.MatchString(text):
		return token{kind: word, text: strings.ToLower(text), spelling: text}
	default:
		return token{kind: symbol, text: text}
	}
}

// is reports whether the token is one of some keywords, functions or symbols.
func (t token) is(texts ...string) bool {
	return t.quote == 0 && !t.isName && slices.Contains(texts, t.text)
}

func (t token) hasKey() bool {
	return strings.Contains(t.text, keyMark)
}

// isKeyword reports whether a word is a keyword that can precede a parenthesis.
func isKeyword(text string) bool {
	return slices.Contains([]string{"select", "distinct", "all", "from", "join", "lateral", "on", "using", "where", "having", "by", "union",
		"intersect", "except", "and", "or", "not", "in", "exists", "any", "some", "as", "case", "when", "then", "else", "like", "ilike",
		"rlike", "regexp", "to", "between", "binary", "values"}, text)
}
