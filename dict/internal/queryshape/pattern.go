package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// separatorTest matches a pattern that only asks whether a key has an extension or a domain, such as '%+%'.
	separatorTest = regexp.MustCompile(`^%([-+=@])%$`)

	// keyAsPattern matches a pattern that is the key, or that asks for the key as the domain of an address.
	keyAsPattern = regexp.MustCompile(`^(%@|@)?\x00$`)
)

// checkPattern examines a condition that matches the key with LIKE or a regular expression. withoutKey is as in Pattern.
func (s *Shape) checkPattern(c condition, withoutKey string) {
	literals := c.texts(literal)
	last := c.tokens[len(c.tokens)-1]
	isPlainLike := c.has("like", "ilike") && last.kind == literal && len(c.texts(function)) == 0 && !c.has("||")
	switch {
	case isPlainLike && len(literals) == 2 && literals[0] == keyMark && separatorTest.MatchString(last.text):
		if separator := strings.Trim(last.text, "%"); separator != "@" {
			s.addDelimiter(separator)
		}
	case isPlainLike && len(literals) == 1 && keyAsPattern.MatchString(last.text):
		s.Wildcards = "%_"
		s.noteOperand(strings.TrimPrefix(last.text, "%"))
	default:
		s.Patterns = append(s.Patterns, Pattern{Columns: c.texts(word), WithoutKey: withoutKey})
	}
}

// withoutCondition returns the query with a true condition in place of the only one on the key. That can only add rows, unless the query
// negates or combines results, and then the result is "". query is the result of markKey.
func withoutCondition(query string, tokens []token, c condition) string {
	count := func(matches func(token) bool) int {
		return len(slices.DeleteFunc(slices.Clone(tokens), func(t token) bool { return !matches(t) }))
	}
	first := c.tokens[0]
	last := c.tokens[len(c.tokens)-1]
	if c.clause != restriction || count(token.hasKey) != 1 || count(func(t token) bool { return t.is("select") }) != 1 {
		return ""
	}
	if count(func(t token) bool { return t.is("not", "!", "xor", "case", "if", "having", "left", "right", "offset") }) > 0 {
		return ""
	}
	return query[:first.start] + "1 = 1" + query[last.end:]
}
