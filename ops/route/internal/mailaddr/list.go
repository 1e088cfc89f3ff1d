package mailaddr

import (
	"slices"
	"strings"
)

const (
	blanks = " \t\r\n"

	// specials are the characters that end an atom: those of RFC 822, and three that Postfix adds.
	specials = `()<>@,;:".[]|%!`
)

// A token is a word or a special character of an address list.
type token struct {
	text   string // without quotes and escapes
	isWord bool   // an atom, a quoted string or a domain literal
}

// isOneOf reports whether the token is one of the given special characters.
func (t token) isOneOf(characters string) bool {
	return !t.isWord && strings.Contains(characters, t.text)
}

// ParseList returns the addresses in a list, without comments, display names and group names. It accepts any text: as in
// Postfix, a semicolon or a space between two words also separates addresses (tok822_parse.c).
func ParseList(list string) []string {
	p := listParser{tokens: scan(list)}
	for len(p.tokens) > 0 {
		p.parseLast()
	}
	p.finishAddress()
	slices.Reverse(p.addresses)
	return p.addresses
}

// A listParser reads tokens from right to left, because only a later ">" or ";" tells that a word is part of a name.
type listParser struct {
	tokens     []token  // those that have not been read
	pending    []string // the parts of the current address, last first
	addresses  []string // last first
	beforeWord bool     // the token that was read last is a word
	inGroup    bool     // a semicolon has been read, so a colon ends the name of a group
}

// parseLast reads the last token, and any tokens that belong to it.
func (p *listParser) parseLast() {
	t := p.pop()
	switch {
	case t.isOneOf(",;"):
		p.finishAddress()
		p.inGroup = p.inGroup || t.text == ";"
	case t.isOneOf(":") && p.inGroup:
		p.finishAddress()
		p.popUntil(",")
	case t.isOneOf(">"):
		p.finishAddress()
		p.pending = p.popUntil("<")
		p.finishAddress()
		p.popUntil(">;,:")
	default:
		if t.isWord && p.beforeWord {
			p.finishAddress()
		}
		p.pending = append(p.pending, t.text)
	}
	p.beforeWord = t.isWord
}

// pop removes and returns the last token.
func (p *listParser) pop() token {
	last := p.tokens[len(p.tokens)-1]
	p.tokens = p.tokens[:len(p.tokens)-1]
	return last
}

// popUntil removes the tokens that follow the last of the given special characters, and returns their texts, last first.
func (p *listParser) popUntil(characters string) []string {
	var texts []string
	for len(p.tokens) > 0 && !p.tokens[len(p.tokens)-1].isOneOf(characters) {
		texts = append(texts, p.pop().text)
	}
	return texts
}

// finishAddress turns the pending parts into an address, if there are any.
func (p *listParser) finishAddress() {
	if len(p.pending) == 0 {
		return
	}
	slices.Reverse(p.pending)
	p.addresses = append(p.addresses, strings.Join(p.pending, ""))
	p.pending = p.pending[:0]
}

// scan splits text into tokens, and drops comments.
func scan(text string) []token {
	var tokens []token
	for {
		text = strings.TrimLeft(text, blanks)
		if text == "" {
			return tokens
		}
		if text[0] == '(' {
			text = skipComment(text)
			continue
		}
		var t token
		t, text = cutToken(text)
		tokens = append(tokens, t)
	}
}

// cutToken removes the token at the start of text.
func cutToken(text string) (t token, rest string) {
	t.isWord = true
	switch {
	case text[0] == '"':
		t.text, rest = cutUnescaped(text[1:], `"`)
		return t, strings.TrimPrefix(rest, `"`)
	case text[0] == '[':
		t.text, rest = cutUnescaped(text[1:], "]")
		t.text = "[" + t.text + "]"
		return t, strings.TrimPrefix(rest, "]")
	case strings.IndexByte(specials, text[0]) >= 0:
		return token{text: text[:1]}, text[1:]
	default:
		t.text, rest = cutUnescaped(text, blanks+specials)
		return t, rest
	}
}

// cutUnescaped cuts text before the first of the stop characters that no backslash escapes, and removes the escapes.
func cutUnescaped(text, stops string) (word, rest string) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if strings.IndexByte(stops, text[i]) >= 0 {
			return b.String(), text[i:]
		}
		if text[i] == '\\' {
			i++
		}
		if i < len(text) {
			b.WriteByte(text[i])
		}
	}
	return b.String(), ""
}

// skipComment removes the comment at the start of text. Comments nest.
func skipComment(text string) string {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return text[i+1:]
		}
	}
	return ""
}
