package pattern

import (
	"iter"
	"strings"

	"postraft/dict"
)

// A RuleText is one rule as it is written.
type RuleText struct {
	Line    int
	Pattern string // with its negations, delimiters and flags
	Result  string // in a regexp or pcre table, $number is not expanded
}

// RuleTexts yields the rules of a text that checkText has accepted, without IF and ENDIF. It compiles no pattern, so it
// is much faster than Compile.
func RuleTexts(typ string, text []byte) iter.Seq[RuleText] {
	return func(yield func(RuleText) bool) {
		for line, rule := range ruleLines(text) {
			result, isRule := cutResult(typ, rule)
			if !isRule {
				continue
			}
			found := RuleText{
				Line:    line,
				Pattern: strings.TrimSuffix(rule, result),
				Result:  strings.TrimLeft(result, dict.Blanks),
			}
			if !yield(found) {
				return
			}
		}
	}
}

// cutResult returns what follows the patterns of a logical line. isRule is false if the line is not a rule.
func cutResult(typ, line string) (result string, isRule bool) {
	_, isIf := cutKeyword(line, "IF")
	_, isEndIf := cutKeyword(line, "ENDIF")
	if line == "" || isIf || isEndIf {
		return "", false
	}
	if typ == dict.TypeCIDR {
		network, _ := cutNegations(line)
		end := strings.IndexAny(network, dict.Blanks)
		if end < 0 {
			return "", false
		}
		return network[end:], true
	}

	if isAlnum(line[0]) {
		return "", false
	}
	parser := exprParser{
		diagnostics: &dict.Diagnostics{Lenient: true},
		pcre:        typ == dict.TypePCRE,
	}
	_, rest, err := parser.cutPattern(0, line)
	if err == nil && !parser.pcre && strings.HasPrefix(rest, "!") {
		_, rest, err = parser.cutPattern(0, rest)
	}
	return rest, err == nil
}
