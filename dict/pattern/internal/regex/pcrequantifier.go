package regex

import "strings"

// quantifier parses * + ? or {n,m}. Any other brace is an ordinary character. max is -1 if there is no limit.
func (p *pcre) quantifier() (min, max int, ok bool, err error) {
	switch p.src[p.pos] {
	case '*':
		min, max = 0, -1
	case '+':
		min, max = 1, -1
	case '?':
		min, max = 0, 1
	case '{':
		n, found := 0, false
		if min, max, n, found = bounds(p.src[p.pos:]); !found {
			return 0, 0, false, nil
		}
		if min > maxRepeat || max > maxRepeat {
			return 0, 0, false, p.errorf("number too big in {} quantifier")
		}
		if max >= 0 && max < min {
			return 0, 0, false, p.errorf("numbers out of order in {} quantifier")
		}
		p.pos += n - 1
	default:
		return 0, 0, false, nil
	}
	p.pos++
	return min, max, true, nil
}

// bounds parses {n} {n,} or {n,m} at the start of s. n is its length.
func bounds(s string) (min, max, n int, ok bool) {
	min, digits := leadingNumber(s[1:])
	if digits == 0 {
		return 0, 0, 0, false
	}
	max = min
	n = len("{") + digits
	if strings.HasPrefix(s[n:], ",") {
		max, digits = leadingNumber(s[n+1:])
		n += len(",") + digits
		if digits == 0 {
			max = -1
		}
	}
	return min, max, n + len("}"), strings.HasPrefix(s[n:], "}")
}

// leadingNumber returns the decimal number at the start of s, and the count of its digits. A number that is too large becomes some
// number greater than maxRepeat.
func leadingNumber(s string) (value, digits int) {
	for ; digits < len(s) && isDigit(s[digits]); digits++ {
		if value <= maxRepeat {
			value = value*10 + int(s[digits]-'0')
		}
	}
	return value, digits
}

// repeated parses the ? or + after a quantifier, and returns n repeated.
func (p *pcre) repeated(n *node, min, max int) *node {
	g := greedy
	if p.has(Ungreedy) {
		g = lazy
	}
	behind := p.pos
	for p.more() && (p.take(`\Q\E`) || !p.lookingAt(`\Q`) && p.skip()) {
		continue
	}
	switch {
	case p.take("?"):
		g = lazy
		if p.has(Ungreedy) {
			g = greedy
		}
	case p.take("+"):
		g = possessive
	default:
		p.pos = behind
	}
	if n.op == opLook && max != 0 { // repeating an assertion makes no difference
		max = 1
		if min > 0 {
			return n
		}
	}
	if min == 1 && max == 1 && g != possessive {
		return n
	}
	return &node{op: opRepeat, subs: []*node{n}, min: min, max: max, greed: g}
}
