package pattern

import (
	"iter"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"strings"

	"postraft/dict"
)

// SampleKeys returns keys that test the rules of a pattern table. Package ops/adopt looks them up in Postfix and in postraft, and
// compares the answers. For cidr, they are addresses in and next to each network.
// For regexp and pcre, they are a text that may match each expression, and variants of it.
func SampleKeys(typ string, text []byte) (keys []string) {
	for _, rule := range ruleLines(text) {
		keys = append(keys, ruleSamples(typ, rule)...)
	}
	return keys
}

// Samples yields the line of each rule and IF with its SampleKeys.
func (r *Rules) Samples() iter.Seq2[int, []string] {
	return func(yield func(line int, keys []string) bool) {
		for _, e := range r.entries {
			if !yield(int(e.line), ruleSamples(r.typ, e.text)) {
				return
			}
		}
	}
}

func ruleSamples(typ, rule string) []string {
	rule = strings.TrimSpace(rule)
	if len(rule) > 2 && strings.EqualFold(rule[:2], "if") {
		rule = rule[2:]
	}
	rule = strings.TrimLeft(rule, "! \t\r\v\f")
	if typ == dict.TypeCIDR {
		return cidrKeys(rule)
	}
	s := sampleOf(rule)
	if s == "" {
		return nil
	}
	return []string{s, "x" + s, s + "x", strings.ToUpper(s), s[1:], s[:len(s)-1]}
}

// cidrKeys returns the first and last addresses of a network, and the addresses next to them.
func cidrKeys(rule string) (keys []string) {
	fields := strings.Fields(rule)
	if len(fields) == 0 {
		return nil
	}
	text := strings.NewReplacer("[", "", "]", "").Replace(fields[0])
	network, err := netip.ParsePrefix(text)
	if err != nil {
		address, _ := netip.ParseAddr(text)
		network = netip.PrefixFrom(address, address.BitLen())
	}
	if !network.IsValid() {
		return nil
	}
	first := network.Addr()
	raw := first.AsSlice()
	for i := network.Bits(); i < 8*len(raw); i++ {
		raw[i/8] |= 0x80 >> (i % 8)
	}
	last, _ := netip.AddrFromSlice(raw)
	for _, a := range []netip.Addr{first, last, first.Prev(), last.Next(), first.Next()} {
		if a.IsValid() {
			keys = append(keys, a.String())
		}
	}
	return keys
}

// operator matches what is not literal text in a regular expression, and an escaped character.
var operator = regexp.MustCompile(`\\.|\(\?[<=!:>]*|\{[0-9,]*\}|[][()|?*+^$.]`)

// sampleOf returns a text that may match the regular expression at the beginning of a rule. If package regexp/syntax cannot
// parse the expression, that is its literal text.
func sampleOf(rule string) string {
	expression, _, ok := cutExpression(rule)
	if !ok {
		return ""
	}
	if re, err := syntax.Parse(expression, syntax.Perl); err == nil {
		return sample(re)
	}
	return operator.ReplaceAllStringFunc(expression, func(s string) string {
		if s[0] == '\\' && s[1] < 'A' {
			return s[1:]
		}
		return ""
	})
}

// cutExpression returns the text between the delimiters at the beginning of a rule, and the text after them.
func cutExpression(rule string) (expression, rest string, ok bool) {
	end := 1
	for ; end < len(rule) && rule[end] != rule[0]; end++ {
		if rule[end] == '\\' {
			end++
		}
	}
	if end >= len(rule) {
		return "", "", false
	}
	return rule[1:end], rule[end+1:], true
}

// sample returns a text that matches an expression, as far as it has no conditions on what is around it.
func sample(re *syntax.Regexp) string {
	switch re.Op {
	case syntax.OpLiteral:
		return string(re.Rune)
	case syntax.OpCharClass:
		for i := 0; i+1 < len(re.Rune); i += 2 {
			if c := max(re.Rune[i], '!'); c <= min(re.Rune[i+1], '~') {
				return string(c)
			}
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "a"
	case syntax.OpCapture, syntax.OpPlus, syntax.OpAlternate:
		return sample(re.Sub[0])
	case syntax.OpRepeat:
		return strings.Repeat(sample(re.Sub[0]), min(re.Min, 100))
	case syntax.OpConcat:
		text := ""
		for _, sub := range re.Sub {
			text += sample(sub)
		}
		return text
	}
	return "" // the expression matches the empty text
}
