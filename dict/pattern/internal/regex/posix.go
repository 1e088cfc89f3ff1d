package regex

import (
	"errors"
	"strings"
)

// The error messages of regcomp(3).
var (
	errBadRepeat  = errors.New("invalid preceding regular expression")
	errBadBrace   = errors.New("invalid content of \\{\\}")
	errNoBrace    = errors.New("unmatched \\{")
	errBadRef     = errors.New("invalid back reference")
	errBackslash  = errors.New("trailing backslash")
	errNoParen    = errors.New("unmatched ( or \\(")
	errEndParen   = errors.New("unmatched ) or \\)")
	errNoBracket  = errors.New("unmatched [, [^, [:, [., or [=")
	errBadRange   = errors.New("invalid range end")
	errBadClass   = errors.New("invalid character class name")
	errBadCollate = errors.New("invalid collation character")
	errTooBig     = errors.New("regular expression too big")
)

// ParsePOSIX parses a POSIX pattern: an extended one, or a basic one with the flag Basic. Both kinds have the
// additions of glibc: back references and \< \> \b \B \w \W \s \S \` \'
func ParsePOSIX(pattern string, flags Flags) (*Syntax, error) {
	p := &posix{src: pattern, flags: flags, atStart: true}
	root, err := p.alternatives(0)
	if err != nil {
		return nil, err
	}
	return &Syntax{root: root, groups: p.groups, posix: true, anchored: anchored(root)}, nil
}

// A posix is the parser for one POSIX pattern. It follows posix/regcomp.c of glibc.
type posix struct {
	src          string
	pos          int
	flags        Flags
	groups       int
	closedGroups uint // bit set of the groups that a back reference may use here
	atStart      bool // a ^ at this position is an anchor, also in a basic expression
}

// A token is a token of glibc's peek_token.
type token struct {
	kind    byte // tokByte and so on, or the operator as written in an extended expression
	c       byte
	escaped bool // there was a backslash before c
	n       int  // length in the pattern in bytes
}

const (
	tokByte              = 0 // the ordinary character c
	tokEnd               = 1
	tokTrailingBackslash = 2 // a backslash at the end of the pattern
	tokGlibcEscape       = 3 // one of glibc's escapes; c is its letter
	tokBackref           = 4 // a back reference; c is its digit
)

func (p *posix) basic() bool { return p.flags&Basic != 0 }
func (p *posix) fold() bool  { return p.flags&IgnoreCase != 0 }

// peek returns the next token without moving past it.
func (p *posix) peek() token {
	if p.pos >= len(p.src) {
		return token{kind: tokEnd}
	}
	c := p.src[p.pos]
	if c == '\\' {
		if p.pos+1 >= len(p.src) {
			return token{kind: tokTrailingBackslash, n: 1}
		}
		c = p.src[p.pos+1]
		switch {
		case '1' <= c && c <= '9':
			return token{kind: tokBackref, c: c, n: 2}
		case strings.IndexByte("<>bBwWsS`'", c) >= 0:
			return token{kind: tokGlibcEscape, c: c, n: 2}
		case p.basic() && strings.IndexByte("|+?(){}", c) >= 0:
			return token{kind: c, n: 2}
		}
		return token{c: c, escaped: true, n: 2}
	}
	t := token{c: c, n: 1}
	switch c {
	case '*', '.', '[':
		t.kind = c
	case '+', '?', '(', ')', '|', '{', '}':
		if !p.basic() {
			t.kind = c
		}
	case '^':
		if !p.basic() || p.atStart {
			t.kind = c
		}
	case '$':
		if !p.basic() || p.pos+1 == len(p.src) || strings.HasPrefix(p.src[p.pos+1:], `\|`) || strings.HasPrefix(p.src[p.pos+1:], `\)`) {
			t.kind = c
		}
	}
	return t
}

func (p *posix) advance(t token) {
	p.pos += t.n
	p.atStart = false
}

// alternatives parses up to the end of the pattern, or up to a closing parenthesis if nest is not 0. nest is the number
// of groups around it.
func (p *posix) alternatives(nest int) (*node, error) {
	if nest > maxDepth {
		return nil, errTooBig
	}
	var subs []*node
	before := p.closedGroups // a back reference may not use a group of another alternative
	all := before
	for {
		p.closedGroups = before
		n, err := p.branch(nest)
		if err != nil {
			return nil, err
		}
		all |= p.closedGroups
		p.closedGroups = all
		subs = append(subs, n)
		t := p.peek()
		if t.kind != '|' {
			// glibc tries alternatives in the order of its nodes, and the node of an empty first one has a higher number.
			if len(subs) > 1 && subs[0].op == opEmpty {
				subs[0], subs[1] = subs[1], subs[0]
			}
			return alt(subs...), nil
		}
		p.advance(t)
		p.atStart = true
	}
}

func (p *posix) branch(nest int) (*node, error) {
	var subs []*node
	for {
		t := p.peek()
		if t.kind == tokEnd || t.kind == '|' || t.kind == ')' && nest > 0 {
			return cat(subs...), nil
		}
		n, err := p.expression(t, nest)
		if err != nil {
			return nil, err
		}
		if n.op != opEmpty {
			subs = append(subs, n)
		}
	}
}

// expression parses one item, whose first token is t, and its repetition operators.
func (p *posix) expression(t token, nest int) (n *node, err error) {
	p.advance(t)
	switch t.kind {
	case tokByte:
		n = p.literal(t)
	case '(':
		if n, err = p.group(nest); err != nil {
			return nil, err
		}
	case '[':
		if n, err = p.bracket(); err != nil {
			return nil, err
		}
	case tokBackref:
		if p.closedGroups>>(t.c-'0')&1 == 0 {
			return nil, errBadRef
		}
		n = &node{op: opBackref, n: int(t.c - '0'), fold: p.fold()}
	case '.':
		var none set
		none.add(0)
		if p.flags&MultiLine != 0 {
			none.add('\n')
		}
		n = setNode(none.not())
	case '^', '$':
		return p.anchor(t.kind), nil // an anchor cannot be repeated
	case tokGlibcEscape:
		var repeats bool
		if n, repeats = glibcEscape(t.c); !repeats {
			return n, nil
		}
	case '*', '+', '?':
		if !p.basic() {
			return nil, errBadRepeat
		}
		n = byteNode(t.kind, false)
	case '{':
		return nil, errBadRepeat
	case ')':
		if p.basic() {
			return nil, errEndParen
		}
		n = byteNode(')', false)
	case '}':
		n = byteNode('}', false)
	default:
		return nil, errBackslash
	}
	return p.repeats(n)
}

// literal returns the node of an ordinary character. To ignore case, glibc converts the key to upper case, but not an
// escaped character. So an escaped lower case letter never matches.
func (p *posix) literal(t token) *node {
	if p.fold() && t.escaped && isLower(t.c) {
		return &node{op: opFail}
	}
	return byteNode(t.c, p.fold())
}

func (p *posix) anchor(kind byte) *node {
	lines := p.flags&MultiLine != 0
	switch {
	case kind == '^' && lines:
		return assertNode(atLineStartAny)
	case kind == '^':
		return assertNode(atBegin)
	case lines:
		return assertNode(atLineEnd)
	default:
		return assertNode(atEnd)
	}
}

// glibcEscape returns the node of one of glibc's escapes, and whether it can be repeated.
func glibcEscape(c byte) (n *node, repeats bool) {
	switch c {
	case '<':
		return assertNode(atWordStart), false
	case '>':
		return assertNode(atWordEnd), false
	case 'b':
		return assertNode(atWord), false
	case 'B':
		return assertNode(atNotWord), false
	case '`':
		return assertNode(atBegin), false
	case '\'':
		return assertNode(atEnd), false
	}
	s := setOf(isWord)
	if lower(c) == 's' {
		s = setOf(isSpace)
	}
	if isUpper(c) {
		s = s.not()
	}
	return setNode(s), true
}

func (p *posix) group(nest int) (*node, error) {
	p.atStart = true
	if p.groups >= maxGroups {
		return nil, errTooBig
	}
	p.groups++
	number := p.groups
	body, err := p.alternatives(nest + 1)
	if err != nil {
		return nil, err
	}
	t := p.peek()
	if t.kind != ')' {
		return nil, errNoParen
	}
	p.advance(t)
	if number <= 9 {
		p.closedGroups |= 1 << number
	}
	return &node{op: opCapture, n: number, subs: []*node{body}}, nil
}

// repeats parses the repetition operators after an item.
func (p *posix) repeats(n *node) (*node, error) {
	for {
		t := p.peek()
		min, max := 0, -1
		switch t.kind {
		case '*':
			p.advance(t)
		case '+':
			p.advance(t)
			min = 1
		case '?':
			p.advance(t)
			max = 1
		case '{':
			p.advance(t)
			var err error
			if min, max, err = p.interval(); err != nil {
				return nil, err
			}
		default:
			return n, nil
		}
		if p.basic() {
			if t := p.peek(); t.kind == '*' || t.kind == '{' {
				return nil, errBadRepeat
			}
		}
		switch {
		case max == 0:
			n = &node{op: opEmpty}
		case min == 1 && max == 1:
		default:
			n = &node{op: opRepeat, subs: []*node{n}, min: min, max: max}
		}
	}
}

// interval parses the rest of {n,m}, after the opening brace. max is -1 if there is no limit.
func (p *posix) interval() (min, max int, err error) {
	const most = 32767 // RE_DUP_MAX
	min, digits := leadingNumber(p.src[p.pos:])
	p.pos += digits
	max = min
	t := p.peek()
	comma := t.kind == tokByte && t.c == ',' // it may have a backslash before it
	if digits == 0 && !comma {
		return 0, 0, p.braceError()
	}
	if comma {
		p.advance(t)
		max, digits = leadingNumber(p.src[p.pos:])
		p.pos += digits
		if digits == 0 {
			max = -1
		}
	}
	t = p.peek()
	if t.kind != '}' {
		return 0, 0, p.braceError()
	}
	if max >= 0 && min > max {
		return 0, 0, errBadBrace
	}
	if min > most || max > most {
		return 0, 0, errTooBig
	}
	p.advance(t)
	return min, max, nil
}

func (p *posix) braceError() error {
	if p.pos >= len(p.src) {
		return errNoBrace
	}
	return errBadBrace
}
