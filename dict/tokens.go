package dict

import "strings"

const (
	aliasBlanks   = " \t\r\n"
	aliasSpecials = `()<>@,;:\".[]|%!` // those of RFC 822, and three of Postfix

	// atomEnds are the bytes that end an atom. The backslash is not among them, because it only quotes.
	atomEnds = aliasBlanks + `()<>@,;:".[]|%!`
)

type tokenKind int

const (
	operatorToken tokenKind = iota // one special character
	atomToken
	quotedToken
	literalToken // a domain in square brackets
	commentToken
)

// A token is a lexical unit of RFC 822, in a list of addresses or a line of aliases(5).
type token struct {
	kind       tokenKind
	text       string // without quotes and escapes, except in a comment
	start, end int    // its position in the scanned text
}

func (t token) isOneOf(operators string) bool {
	return t.kind == operatorToken && strings.Contains(operators, t.text)
}

// isWord reports whether the token is an atom, a quoted string or a domain literal.
func (t token) isWord() bool {
	return t.kind != operatorToken && t.kind != commentToken
}

// external returns the token as Postfix writes it.
func (t token) external() string {
	switch {
	case t.kind == literalToken:
		return strings.ReplaceAll(t.text, `\`, `\\`)
	case t.kind == quotedToken, t.kind == atomToken && strings.ContainsFunc(t.text, needsQuotes):
		return quoteToken(t.text)
	default:
		return t.text
	}
}

func needsQuotes(r rune) bool {
	return r <= ' ' || r == 0x7f || strings.ContainsRune(aliasSpecials, r)
}

func quoteToken(s string) string {
	return `"` + strings.ReplaceAll(strings.ReplaceAll(s, `\`, `\\`), `"`, `\"`) + `"`
}

// scanTokens splits any text into tokens (tok822_scan). The end of the text also closes a quote, a bracket or a comment.
func scanTokens(text string) []token {
	var tokens []token
	rest := strings.TrimLeft(text, aliasBlanks)
	for rest != "" {
		t, after := cutToken(rest)
		t.start = len(text) - len(rest)
		t.end = len(text) - len(after)
		tokens = append(tokens, t)
		rest = strings.TrimLeft(after, aliasBlanks)
	}
	return tokens
}

func cutToken(s string) (t token, rest string) {
	switch {
	case s[0] == '(':
		end := commentEnd(s)
		return token{kind: commentToken, text: s[:end]}, s[end:]
	case s[0] == '[':
		text, rest := unescapeUntil(s[1:], "]")
		return token{kind: literalToken, text: "[" + text + "]"}, strings.TrimPrefix(rest, "]")
	case s[0] == '"':
		text, rest := unescapeUntil(s[1:], `"`)
		return token{kind: quotedToken, text: text}, strings.TrimPrefix(rest, `"`)
	case strings.IndexByte(atomEnds, s[0]) >= 0:
		return token{kind: operatorToken, text: s[:1]}, s[1:]
	default:
		text, rest := unescapeUntil(s, atomEnds)
		return token{kind: atomToken, text: text}, rest
	}
}

// commentEnd returns the length of the comment at the start of s. Comments nest.
func commentEnd(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(s)
}

// unescapeUntil cuts s before the first of stops that follows no backslash. All white space in word becomes spaces.
func unescapeUntil(s, stops string) (word, rest string) {
	var b []byte
	for escaped := false; s != ""; s = s[1:] {
		switch c := s[0]; {
		case !escaped && c == '\\':
			escaped = true
		case !escaped && strings.IndexByte(stops, c) >= 0:
			return string(b), s
		case strings.IndexByte(aliasBlanks, c) >= 0:
			b, escaped = append(b, ' '), false
		default:
			b, escaped = append(b, c), false
		}
	}
	return string(b), ""
}

// maskQuoted is like joinTexts, but replaces each byte of a word that needs quotes by a letter, so that none looks like an operator.
func maskQuoted(tokens []token) string {
	var b strings.Builder
	for _, t := range tokens {
		switch {
		case t.isWord() && strings.ContainsFunc(t.text, needsQuotes):
			b.WriteString(strings.Repeat("x", len(t.text)))
		case t.kind != commentToken:
			b.WriteString(t.text)
		}
	}
	return b.String()
}

// joinTexts returns the internal form of an address: its tokens without quotes, white space and comments.
func joinTexts(tokens []token) string {
	var b strings.Builder
	for _, t := range tokens {
		if t.kind != commentToken {
			b.WriteString(t.text)
		}
	}
	return b.String()
}
