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

// splitAlias divides a line of aliases(5). Like postalias(1), it normalizes white space and quotes.
// The name loses its quotes. The newest postalias keeps them, but its local(8) looks up both forms.
func splitAlias(text []byte) (key, value []byte, why string) {
	tokens := scanTokens(string(text))
	colon := indexOperator(tokens, ":")
	if colon < 1 || colon == len(tokens)-1 || indexOperator(tokens[:colon], ",") >= 0 {
		return nil, nil, "expected NAME: VALUE"
	}
	if indexOperator(tokens[:colon], "@%") >= 0 {
		return nil, nil, "an alias name must not have a domain"
	}
	key = joinTokens(tokens[:colon], func(t token) string { return t.text })
	if len(key) == 0 {
		return nil, nil, "the alias name is empty"
	}
	return key, joinTokens(tokens[colon+1:], token.external), ""
}

// indexOperator returns the position of the first token that is one of the given special characters, or -1.
func indexOperator(tokens []token, operators string) int {
	return slices.IndexFunc(tokens, func(t token) bool { return t.isOneOf(operators) })
}

// aliasName returns a key as the name of an alias, in quotes if it needs them.
func aliasName(key []byte) []byte {
	if read, _, _ := splitAlias(append(slices.Clip(key), ":x"...)); bytes.Equal(read, key) && !bytes.ContainsAny(key, "# ") {
		return key
	}
	return []byte(quoteToken(string(key)))
}

// joinTokens writes tokens in the given form. It puts a space after a comma, before "<", and between two words or comments.
func joinTokens(tokens []token, form func(token) string) (text []byte) {
	for i, t := range tokens {
		text = append(text, form(t)...)
		needsSpace := t.isOneOf(",")
		if i+1 < len(tokens) {
			next := tokens[i+1]
			needsSpace = needsSpace || next.isOneOf("<") || (t.kind != operatorToken && next.kind != operatorToken)
		}
		if needsSpace {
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
