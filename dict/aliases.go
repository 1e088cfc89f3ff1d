package dict

import (
	"bytes"
	"io"
	"slices"
	"strings"
)

// TypeAliases stands in the place of a table type for a text in the format of aliases(5). The table is of TypeHash.
const TypeAliases = "aliases"

// ForType returns the type of the table for a text of this type, and the options with which to read the text.
func (o SourceOptions) ForType(typ string) (string, SourceOptions) {
	if typ == TypeAliases {
		typ, o.Aliases = TypeHash, true
	}
	return typ, o
}

// IsAliasText reports whether most entries at the beginning of a text have the format of aliases(5).
func IsAliasText(r io.Reader) bool {
	var o SourceOptions
	aliases, all := 0, 0
	for line := range LogicalLines(io.LimitReader(r, 64<<10)) {
		if key, value, why := o.split(line.Text); why == "" && !line.Comment {
			if all++; o.misreadsAlias(key, value) {
				aliases++
			}
		}
	}
	return 2*aliases > all
}

// IsAliasMarker reports whether postalias(1) adds this key to a database automatically, for sendmail and NIS.
func IsAliasMarker(key []byte) bool {
	return string(key) == "@" || string(key) == "YP_LAST_MODIFIED" || string(key) == "YP_MASTER_NAME"
}

const (
	aliasBlanks   = " \t\r\n"
	aliasSpecials = `()<>@,;:\".[]|%!` // those of RFC 822, and three of Postfix
)

// splitAlias divides a line of aliases(5). Like postalias(1), it normalizes white space and quotes.
// The name loses its quotes. The newest postalias keeps them, but its local(8) looks up both forms.
func splitAlias(text []byte) (key, value []byte, why string) {
	var tokens []string
	for rest := string(text); ; {
		if rest = strings.TrimLeft(rest, aliasBlanks); rest == "" {
			break
		}
		var token string
		token, rest = cutToken(rest)
		tokens = append(tokens, token)
	}
	colon := slices.Index(tokens, ":")
	if colon < 1 || colon == len(tokens)-1 || slices.Contains(tokens[:colon], ",") {
		return nil, nil, "expected NAME: VALUE"
	}
	if slices.Contains(tokens[:colon], "@") || slices.Contains(tokens[:colon], "%") {
		return nil, nil, "an alias name must not have a domain"
	}
	if key = joinTokens(tokens[:colon], true); len(key) == 0 {
		return nil, nil, "the alias name is empty"
	}
	return key, joinTokens(tokens[colon+1:], false), ""
}

// cutToken removes a token of RFC 822 from the beginning of s, and returns it as Postfix writes it.
func cutToken(s string) (token, rest string) {
	switch {
	case s[0] == '(':
		end := 1
		for depth := 1; depth > 0 && end < len(s); end++ {
			switch s[end] {
			case '(':
				depth++
			case ')':
				depth--
			case '\\':
				end = min(end+1, len(s)-1)
			}
		}
		return s[:end], s[end:]
	case s[0] == '[':
		token, rest = unescapeUntil(s[1:], "]")
		return "[" + strings.ReplaceAll(token, `\`, `\\`) + "]", strings.TrimPrefix(rest, "]")
	case s[0] == '"':
		token, rest = unescapeUntil(s[1:], `"`)
		return quoteToken(token), strings.TrimPrefix(rest, `"`)
	case isOperator(s[:1]):
		return s[:1], s[1:]
	}
	token, rest = unescapeUntil(s, aliasBlanks+aliasSpecials)
	if strings.ContainsAny(token, aliasSpecials) || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		token = quoteToken(token)
	}
	return token, rest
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

func quoteToken(s string) string {
	return `"` + strings.ReplaceAll(strings.ReplaceAll(s, `\`, `\\`), `"`, `\"`) + `"`
}

// aliasName returns a key as the name of an alias, in quotes if it needs them.
func aliasName(key []byte) []byte {
	if read, _, _ := splitAlias(append(slices.Clip(key), ":x"...)); bytes.Equal(read, key) && !bytes.ContainsAny(key, "# ") {
		return key
	}
	return []byte(quoteToken(string(key)))
}

func isOperator(token string) bool {
	return len(token) == 1 && token != "(" && token != `\` && strings.Contains(aliasSpecials, token)
}

// joinTokens puts a space after a comma, before "<", and between two words.
func joinTokens(tokens []string, unquote bool) (text []byte) {
	for i, token := range tokens {
		word := token
		switch {
		case unquote && token[0] == '"':
			word, _ = unescapeUntil(token[1:], `"`)
		case unquote && token[0] == '[':
			word, _ = unescapeUntil(token, "")
		}
		text = append(text, word...)
		if token == "," || i+1 < len(tokens) && (tokens[i+1] == "<" || !isOperator(token) && !isOperator(tokens[i+1])) {
			text = append(text, ' ')
		}
	}
	return text
}

// misreadsAlias reports whether an entry looks like a line of aliases(5) that was read as postmap(1) does. An IPv6 address
// may end with two colons.
func (o SourceOptions) misreadsAlias(key, value []byte) bool {
	return !o.Aliases && !o.Verbatim && (bytes.HasSuffix(key, []byte(":")) && bytes.Count(key, []byte(":")) == 1 ||
		len(value) > 1 && value[0] == ':' && IsBlank(value[1]))
}

// An aliasTally tells an alias file from a table in which some keys end with a colon.
type aliasTally struct {
	aliases, others int
	wellKnown       bool // root or postmaster is among the aliases
}

// with returns the tally after one more entry.
func (t aliasTally) with(o SourceOptions, key, value []byte) aliasTally {
	switch {
	case o.misreadsAlias(key, value) && bytes.IndexByte(key, '@') < 0:
		name := string(bytes.TrimSuffix(key, []byte(":")))
		t.wellKnown = t.wellKnown || strings.EqualFold(name, "root") || strings.EqualFold(name, "postmaster")
		t.aliases++
	case !bytes.HasSuffix(key, []byte(",")) && !bytes.HasPrefix(value, []byte(":")): // "a:b, c" and "a :b" may be either
		t.others++
	}
	return t
}

func (t aliasTally) isAliasFile() bool { return t.aliases > t.others && (t.others == 0 || t.wellKnown) }

const aliasLine = "the key ends with a colon; is this an alias file?"
