package regex

import "strings"

// peekBracket returns the next token of a bracket expression such as [a-z[:digit:]], as glibc's peek_token_bracket does. Its kind is
// tokByte, tokEnd, ']', '-', or the second byte of [. [= [:
func (p *posix) peekBracket() token {
	if p.pos >= len(p.src) {
		return token{kind: tokEnd}
	}
	c := p.src[p.pos]
	switch {
	case c == '[' && p.pos+1 < len(p.src):
		switch c2 := p.src[p.pos+1]; c2 {
		case '.', '=', ':':
			return token{kind: c2, c: c2, n: 2}
		}
	case c == ']', c == '-':
		return token{kind: c, c: c, n: 1}
	}
	return token{c: c, n: 1}
}

// An element is one member of a bracket expression: the byte c, or a set of bytes.
type element struct {
	c       byte
	set     set
	isClass bool // set counts, not c. It cannot be the start or end of a range
}

// bracket parses a bracket expression, after its opening bracket. To ignore case, glibc converts both pattern and key
// to upper case. This happens before it looks at ranges.
func (p *posix) bracket() (*node, error) {
	negated := false
	if p.pos < len(p.src) && p.src[p.pos] == '^' {
		negated = true
		p.pos++
	}
	var s set
	if negated && p.flags&MultiLine != 0 {
		s.add('\n')
	}
	for first := true; first || p.peekBracket().kind != ']'; first = false { // the first ] is an ordinary character
		start, err := p.element(first)
		if err != nil {
			return nil, err
		}
		rest := p.src[p.pos:]
		switch {
		case start.isClass:
			s.addSet(start.set)
		case !strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "-]"): // the last - is an ordinary character
			s.add(start.c)
		default:
			p.pos += len("-")
			end, err := p.element(true)
			if err != nil {
				return nil, err
			}
			if end.isClass || end.c < start.c {
				return nil, errBadRange
			}
			s.addRange(start.c, end.c)
		}
	}
	p.pos += len("]")
	if p.fold() {
		upperCase := s
		s = setOf(func(b byte) bool { return upperCase.has(upper(b)) })
	}
	if negated {
		s = s.not()
	}
	return setNode(s), nil
}

// element parses one member of a bracket expression.
func (p *posix) element(hyphenAllowed bool) (element, error) {
	t := p.peekBracket()
	p.pos += t.n
	switch t.kind {
	case tokEnd:
		return element{}, errNoBracket
	case '.', '=', ':':
		return p.symbol(t.kind)
	case '-':
		if !hyphenAllowed && p.peekBracket().kind != ']' {
			return element{}, errBadRange
		}
	}
	return element{c: p.foldUpper(t.c)}, nil
}

func (p *posix) foldUpper(c byte) byte {
	if p.fold() {
		return upper(c)
	}
	return c
}

// symbol parses the rest of [.x.], [=x=] or [:name:], after its first two bytes.
func (p *posix) symbol(kind byte) (element, error) {
	const most = 32 // glibc's BRACKET_NAME_BUF_SIZE
	from := p.pos
	for i := from; i+1 < len(p.src) && i-from < most; i++ {
		if p.src[i] != kind || p.src[i+1] != ']' {
			continue
		}
		name := p.src[from:i]
		p.pos = i + 2
		if kind == ':' {
			if p.fold() && (name == "upper" || name == "lower") {
				name = "alpha"
			}
			s, ok := class(name)
			if !ok {
				return element{}, errBadClass
			}
			return element{set: s, isClass: true}, nil
		}
		if len(name) != 1 {
			return element{}, errBadCollate
		}
		e := element{c: p.foldUpper(name[0])}
		if kind == '=' {
			e.isClass = true
			e.set.add(e.c)
		}
		return e, nil
	}
	return element{}, errNoBracket
}
