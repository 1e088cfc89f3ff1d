package regex

import (
	"strconv"
	"strings"
)

// escape parses an escape sequence outside a character class, after its backslash.
func (p *pcre) escape() (piece, error) {
	if !p.more() {
		return piece{}, p.errorf("\\ at end of pattern")
	}
	c := p.src[p.pos]
	p.pos++
	fold := p.has(IgnoreCase)
	switch c {
	case 'A', 'G': // \G is the position where the search began, which is always the start of the key
		return piece{n: assertNode(atBegin), noRepeat: true}, nil
	case 'Z':
		return piece{n: assertNode(atEndNL), noRepeat: true}, nil
	case 'z':
		return piece{n: assertNode(atEnd), noRepeat: true}, nil
	case 'b':
		return piece{n: assertNode(atWord), noRepeat: true}, nil
	case 'B':
		return piece{n: assertNode(atNotWord), noRepeat: true}, nil
	case 'K':
		return piece{}, p.unsupported("\\K")
	case 'C':
		return piece{n: setNode(anyByte())}, nil
	case 'N':
		if p.lookingAt("{") {
			if _, _, _, quantifier := bounds(p.src[p.pos:]); !quantifier {
				return piece{}, p.errorf("\\N{name} is not supported")
			}
		}
		return piece{n: setNode(newlineSet().not())}, nil
	case 'R':
		ends := setOf(func(b byte) bool { return '\n' <= b && b <= '\r' || b == 0x85 })
		crlf := cat(byteNode('\r', false), byteNode('\n', false))
		return piece{n: &node{op: opAtomic, subs: []*node{alt(crlf, setNode(ends))}}}, nil
	case 'X':
		crlf := cat(byteNode('\r', false), byteNode('\n', false))
		return piece{n: &node{op: opAtomic, subs: []*node{alt(crlf, setNode(anyByte()))}}}, nil
	case 'g':
		return p.escapeG()
	case 'k':
		for _, q := range []string{"<>", "''", "{}"} {
			if p.take(q[:1]) {
				name, err := p.name(q[1])
				if err != nil {
					return piece{}, err
				}
				return piece{n: p.named(name)}, nil
			}
		}
		return piece{}, p.errorf("\\k is not followed by a braced, angle-bracketed, or quoted name")
	case '1', '2', '3', '4', '5', '6', '7', '8', '9':
		_, digits := leadingNumber(p.src[p.pos:])
		number, err := strconv.Atoi(p.src[p.pos-1 : p.pos+digits])
		if err != nil {
			return piece{}, p.errorf("number is too big")
		}
		if number < 10 || c >= '8' || number <= p.groups {
			p.pos += digits
			return piece{n: p.numbered(number)}, nil
		}
	}
	p.pos--
	if s, ok, err := p.escapedSet(); ok || err != nil {
		return piece{n: setNode(s)}, err
	}
	b, err := p.escapedByte()
	return piece{n: byteNode(b, fold)}, err
}

// escapeG parses the rest of a back reference \g1, \g-1 or \g{name}.
func (p *pcre) escapeG() (piece, error) {
	if p.lookingAt("<") || p.lookingAt("'") {
		return piece{}, p.unsupported("a subroutine call")
	}
	var word string
	if p.take("{") {
		var ok bool
		if word, ok = p.until('}'); !ok {
			return piece{}, p.errorf("missing } after \\g{")
		}
	} else {
		from := p.pos
		if p.lookingAt("-") || p.lookingAt("+") {
			p.pos++
		}
		_, digits := leadingNumber(p.src[p.pos:])
		p.pos += digits
		word = p.src[from:p.pos]
	}
	if !isNumber(word) {
		return piece{n: p.named(word)}, p.checkName(word)
	}
	number, err := p.relative(word)
	return piece{n: p.numbered(number)}, err
}

// isNumber reports whether s consists of digits, possibly after a sign.
func isNumber(s string) bool {
	if s != "" && (s[0] == '+' || s[0] == '-') {
		s = s[1:]
	}
	return s != "" && strings.Trim(s, "0123456789") == ""
}

// escapedSet parses an escape that stands for a set of bytes, inside or outside a character class.
func (p *pcre) escapedSet() (s set, ok bool, err error) {
	c := p.src[p.pos]
	switch lower(c) {
	case 'd':
		s = setOf(isDigit)
	case 's':
		s = setOf(isSpace)
	case 'w':
		s = setOf(isWord)
	case 'h':
		s = setOf(func(b byte) bool { return b == '\t' || b == ' ' || b == 0xa0 })
	case 'v':
		s = setOf(func(b byte) bool { return '\n' <= b && b <= '\r' || b == 0x85 })
	case 'p':
		return s, false, p.unsupported("a Unicode property")
	default:
		return s, false, nil
	}
	p.pos++
	if isUpper(c) {
		s = s.not()
	}
	return s, true, nil
}

// escapedByte parses an escape that stands for one byte, inside or outside a character class.
func (p *pcre) escapedByte() (byte, error) {
	c := p.src[p.pos]
	p.pos++
	switch c {
	case 'a':
		return 7, nil
	case 'e':
		return 0x1b, nil
	case 'f':
		return '\f', nil
	case 'n':
		return '\n', nil
	case 'r':
		return '\r', nil
	case 't':
		return '\t', nil
	case 'c':
		if !p.more() || !isPrint(p.src[p.pos]) {
			return 0, p.errorf("\\c must be followed by a printable ASCII character")
		}
		p.pos++
		return upper(p.src[p.pos-1]) ^ 0x40, nil
	case 'o':
		if !p.take("{") {
			return 0, p.errorf("missing opening brace after \\o")
		}
		return p.braced(8)
	case 'x':
		if p.take("{") {
			return p.braced(16)
		}
		return p.digits(16, 2), nil
	case '0', '1', '2', '3', '4', '5', '6', '7':
		p.pos--
		from := p.pos
		b := p.digits(8, 3)
		if p.pos-from == 3 && p.src[from] > '3' {
			return 0, p.errorf("octal value is greater than \\377 in 8-bit non-UTF-8 mode")
		}
		return b, nil
	}
	if isAlnum(c) {
		return 0, p.errorf("unrecognized character %q follows \\", c)
	}
	return c, nil
}

// digits parses at most n digits.
func (p *pcre) digits(base, n int) byte {
	from := p.pos
	for p.more() && p.pos-from < n && (base == 16 && isXDigit(p.src[p.pos]) ||
		base == 8 && '0' <= p.src[p.pos] && p.src[p.pos] <= '7') {
		p.pos++
	}
	v, _ := strconv.ParseUint(p.src[from:p.pos], base, 16) // without digits the value is 0, as in PCRE2
	return byte(v)
}

func (p *pcre) braced(base int) (byte, error) {
	word, ok := p.until('}')
	if !ok {
		return 0, p.errorf("missing terminating } after \\x{ or \\o{")
	}
	v, err := strconv.ParseUint(word, base, 8)
	if err != nil || strings.Contains(word, "_") {
		return 0, p.errorf("bad character code %q", word)
	}
	return byte(v), nil
}
