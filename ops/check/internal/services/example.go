package services

// A trace needs a concrete sender or HELO name, but a rule has only a pattern. This file invents a text for it. The text is merely a
// candidate, which the trace then looks up in the real table, so a wrong one causes no false alarm.

import (
	"regexp/syntax"
	"strings"

	"postraft/dict/base/spelling"
)

// keyLikeRule returns a fixed key that a pattern matches, such as "@example.com" for /@example\.(com|org)$/. It returns "" for a negated
// pattern, and for one that Go cannot parse.
func keyLikeRule(pattern string) string {
	if pattern == "" || pattern[0] == '!' {
		return ""
	}
	end := strings.LastIndexByte(pattern, pattern[0])
	if end == 0 {
		return ""
	}
	expression, err := syntax.Parse(pattern[1:end], syntax.Perl)
	if err != nil {
		return ""
	}
	return strings.ToLower(exampleOf(expression))
}

// exampleOf returns a short text that an expression matches.
func exampleOf(expression *syntax.Regexp) string {
	switch expression.Op {
	case syntax.OpLiteral:
		return string(expression.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "." // A single dot in a domain is usually meant literally.
	case syntax.OpCharClass:
		return memberOf(expression.Rune)
	case syntax.OpCapture, syntax.OpAlternate:
		return exampleOf(expression.Sub[0])
	case syntax.OpPlus:
		if expression.Sub[0].Op == syntax.OpAnyCharNotNL {
			return "x"
		}
		return exampleOf(expression.Sub[0])
	case syntax.OpRepeat:
		return strings.Repeat(exampleOf(expression.Sub[0]), expression.Min)
	case syntax.OpConcat:
		var text strings.Builder
		for _, part := range expression.Sub {
			text.WriteString(exampleOf(part))
		}
		return text.String()
	default:
		return "" // The expression is an anchor, or is optional.
	}
}

// memberOf returns a character of a class that can be part of an address. ranges has the first and the last character of each range.
func memberOf(ranges []rune) string {
	for _, candidate := range spelling.Alphabet + "@+ABCDEFGHIJKLMNOPQRSTUVWXYZ" {
		for i := 0; i < len(ranges); i += 2 {
			if ranges[i] <= candidate && candidate <= ranges[i+1] {
				return string(candidate)
			}
		}
	}
	return ""
}
