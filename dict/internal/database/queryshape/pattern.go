package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// This file analyzes the SQL conditions that match the lookup key with LIKE or a regular expression. Two common forms still let a copy
// of the table be complete. Any other is recorded as a Pattern:
//
//	'%u' LIKE '%%+%%'    only tests for an address extension, so "+" is a delimiter
//	address LIKE '%s'    is an equality, unless the key contains a wildcard
//	'%s' REGEXP pattern  matches keys that cannot be enumerated
//
// In the tokens, Postfix's %s, %u and %d have become keyMark (a zero byte), and its %% has become %.

var (
	// separatorTest matches a pattern that only asks whether a key has an extension or a domain, such as '%+%'.
	separatorTest = regexp.MustCompile(`^%([-+=@])%$`)

	// keyAsPattern matches a pattern that is the key, or that asks for the key as the domain of an address.
	keyAsPattern = regexp.MustCompile(`^(%@|@)?\x00$`)
)

// analyzePattern records which of the three forms a condition has. withoutKey is the result of queryWithoutKey.
func (s *Shape) analyzePattern(c condition, withoutKey string) {
	literals := c.texts(literal)
	pattern := c.tokens[len(c.tokens)-1]
	isPlainLike := c.has("like", "ilike") && pattern.kind == literal && len(c.texts(function)) == 0 && !c.has("||")
	isKeyLikeConstant := isPlainLike && len(literals) == 2 && literals[0] == keyMark
	isColumnLikeLiteral := isPlainLike && len(literals) == 1

	switch {
	case isKeyLikeConstant && separatorTest.MatchString(pattern.text):
		if separator := strings.Trim(pattern.text, "%"); separator != "@" {
			s.addDelimiter(separator)
		}
	case isColumnLikeLiteral && keyAsPattern.MatchString(pattern.text):
		s.Wildcards = "%_"
		s.noteOperand(strings.TrimPrefix(pattern.text, "%"))
	default:
		s.Patterns = append(s.Patterns, Pattern{Columns: c.texts(word), WithoutKey: withoutKey})
	}
}

// queryWithoutKey returns a query whose rows include those for every key, or "" if it cannot build one. It replaces c, the condition that
// contains the key, with "1 = 1". query is the result of markKey.
func queryWithoutKey(query string, tokens []token, c condition) string {
	isSelect := func(t token) bool { return t.is("select") }
	isOnlyUseOfKey := c.clause == restriction && countTokens(tokens, token.hasKey) == 1
	if !isOnlyUseOfKey || countTokens(tokens, isSelect) != 1 || slices.ContainsFunc(tokens, mayRemoveRows) {
		return ""
	}
	first := c.tokens[0]
	last := c.tokens[len(c.tokens)-1]
	return query[:first.start] + "1 = 1" + query[last.end:]
}

// mayRemoveRows reports whether a keyword can make a query lose rows when one of its conditions becomes true.
func mayRemoveRows(t token) bool {
	negates := t.is("not", "!", "xor")
	branches := t.is("case", "if")
	dependsOnOtherRows := t.is("having", "left", "right", "offset") // groups, outer joins and pages
	return negates || branches || dependsOnOtherRows
}

func countTokens(tokens []token, matches func(token) bool) int {
	count := 0
	for _, t := range tokens {
		if matches(t) {
			count++
		}
	}
	return count
}
