package pattern

// The first matching rule wins, so a merge of two texts must know which rules overlap. For regular expressions that has no cheap exact
// answer. This file gives two partial ones:
//
//	/^ann@example\.com$/   excludes   /^bob@/             No key can begin in both ways. This is certain.
//	/@example\.com$/       covers     /^ann@example\.com$/  It matches every example of that rule. This is an estimate.

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"postraft/dict"
)

// A Scope describes the keys that one rule matches. It is not safe for concurrent use.
type Scope struct {
	typ        string
	pattern    string
	conditions []string

	// Every matching key begins and ends with these texts, apart from its case. They are empty if nothing is known.
	prefix, suffix string

	// These are set by the first estimate, because most rules are never compared in that way.
	isCompiled   bool
	compiled     *Rules   // nil if the rule is invalid
	examples     []string // keys that the rule matches
	wholeDomains []string // examples of the domains in which it takes any local part; see catchall.go
}

// NewScope returns the scope of a rule, given its RuleText.Pattern and the IF lines that enclose it.
func NewScope(typ, pattern string, conditions []string) *Scope {
	scope := &Scope{typ: typ, pattern: pattern, conditions: conditions}
	if typ != dict.TypeCIDR {
		scope.prefix, scope.suffix = anchoredLiterals(pattern)
	}
	return scope
}

// Excludes reports whether certainly no key matches both rules.
func (s *Scope) Excludes(other *Scope) bool {
	mayBeginAlike := strings.HasPrefix(s.prefix, other.prefix) || strings.HasPrefix(other.prefix, s.prefix)
	mayEndAlike := strings.HasSuffix(s.suffix, other.suffix) || strings.HasSuffix(other.suffix, s.suffix)
	return !mayBeginAlike || !mayEndAlike
}

// Covers reports whether this rule seems to match every key that the other one matches. It is false if no such key is known.
func (s *Scope) Covers(other *Scope) bool {
	s.compile()
	other.compile()
	for _, key := range other.examples {
		if !s.matches(key) {
			return false
		}
	}
	return len(other.examples) > 0
}

// IsCoveredBy reports whether some rules together seem to match every key that this one matches. It is false if no such key is known.
func (s *Scope) IsCoveredBy(others []*Scope) bool {
	s.compile()
	for _, other := range others {
		other.compile()
	}
	isLeftOver := func(key string) bool {
		return s.matches(key) && !slices.ContainsFunc(others, func(other *Scope) bool { return other.matches(key) })
	}
	if len(s.examples) == 0 || slices.ContainsFunc(s.examples, isLeftOver) {
		return false
	}

	// The others may leave a gap between the examples: next to one of their networks, or in another combination of an address's parts.
	if s.typ == dict.TypeCIDR {
		bordersOnGap := func(other *Scope) bool { return slices.ContainsFunc(ruleSamples(s.typ, other.pattern), isLeftOver) }
		return !slices.ContainsFunc(others, bordersOnGap)
	}
	localParts := slices.Concat(strangers, localPartsOf(s.examples))
	return !slices.ContainsFunc(addressesOf(localParts, domainsOf(s.examples)), isLeftOver)
}

func (s *Scope) compile() {
	if s.isCompiled {
		return
	}
	s.isCompiled = true

	var text strings.Builder
	for _, condition := range s.conditions {
		text.WriteString(condition + "\n")
	}
	text.WriteString(s.pattern + " OK\n")
	text.WriteString(strings.Repeat("endif\n", len(s.conditions)))
	compiled, _, err := CompileLenient(s.typ, []byte(text.String()))
	if err != nil {
		return
	}
	s.compiled = compiled

	keys := exampleKeys(s.typ, s.pattern)
	for _, condition := range s.conditions {
		for _, ofCondition := range ruleSamples(s.typ, condition) {
			ofRule := sampleOf(s.pattern)
			keys = append(keys, ofCondition, ofRule+ofCondition, ofCondition+ofRule)
		}
	}
	s.wholeDomains = s.findWholeDomains(keys)
	s.examples = slices.DeleteFunc(keys, func(key string) bool { return key == "" || !s.matches(key) })
}

func (s *Scope) matches(key string) bool {
	if s.compiled == nil {
		return false
	}
	match, err := s.compiled.Match([]byte(key), 0)
	return err == nil && match.Found
}

// unportableSyntax matches what package regexp/syntax may read differently from glibc or PCRE2: some escapes, a backslash between
// brackets, and a repeat count without a minimum.
var unportableSyntax = regexp.MustCompile("\\\\[<>'`afnrtvxzAQ0-9]|\\[[^]]*\\\\|\\{,")

// anchoredLiterals returns the literal text after the ^ and before the $ of a pattern, in lower case.
func anchoredLiterals(pattern string) (prefix, suffix string) {
	if strings.HasPrefix(pattern, "!") {
		return "", ""
	}
	expression, flags, ok := cutExpression(pattern)
	hasPlainFlags := flags == "" || flags == "i"
	if !ok || !hasPlainFlags || unportableSyntax.MatchString(expression) {
		return "", ""
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || parsed.Op != syntax.OpConcat {
		return "", ""
	}
	parts := parsed.Sub
	last := len(parts) - 1
	if parts[0].Op == syntax.OpBeginText && parts[1].Op == syntax.OpLiteral {
		prefix = string(parts[1].Rune)
	}
	if parts[last].Op == syntax.OpEndText && parts[last-1].Op == syntax.OpLiteral {
		suffix = string(parts[last-1].Rune)
	}
	return strings.ToLower(prefix), strings.ToLower(suffix)
}

// exampleKeys returns keys of which some may match a pattern. Unlike the samples of a rule, they try each alternative of an expression.
func exampleKeys(typ, pattern string) []string {
	keys := ruleSamples(typ, pattern)
	if typ == dict.TypeCIDR {
		return keys
	}
	keys = append(keys, "x", "0") // A negated pattern needs keys that have nothing to do with it.
	expression, _, _ := cutExpression(strings.TrimLeft(pattern, "! \t"))
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return keys
	}
	return append(keys, variants(parsed)...)
}

// maxVariants limits the examples of one expression, and so the time of a comparison.
const maxVariants = 100

// variants returns texts that match an expression. Each differs from its sample in one part.
func variants(re *syntax.Regexp) []string {
	var texts []string
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		texts = []string{"a", "0", "-"}
	case syntax.OpCharClass:
		for i := 0; i+1 < len(re.Rune); i += 2 {
			first := max(re.Rune[i], '!')
			last := min(re.Rune[i+1], '~')
			if first <= last {
				texts = append(texts, string(first), string((first+last)/2), string(last))
			}
		}
	case syntax.OpCapture, syntax.OpAlternate:
		for _, sub := range re.Sub {
			texts = append(texts, variants(sub)...)
		}
	case syntax.OpQuest, syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		shortest := sample(re)
		texts = []string{shortest}
		for _, repetition := range variants(re.Sub[0]) {
			texts = append(texts, shortest+repetition)
		}
	case syntax.OpConcat:
		texts = variantsOfSequence(re.Sub)
	default:
		texts = []string{sample(re)}
	}
	return texts[:min(len(texts), maxVariants)]
}

func variantsOfSequence(parts []*syntax.Regexp) []string {
	var samples []string
	for _, part := range parts {
		samples = append(samples, sample(part))
	}
	texts := []string{strings.Join(samples, "")}
	for i, part := range parts {
		for _, variant := range variants(part) {
			if variant != samples[i] && len(texts) < maxVariants {
				texts = append(texts, strings.Join(samples[:i], "")+variant+strings.Join(samples[i+1:], ""))
			}
		}
	}
	return texts
}
