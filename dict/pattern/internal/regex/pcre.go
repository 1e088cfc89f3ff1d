package regex

import (
	"errors"
	"fmt"
	"strings"

	"postraft/dict"
)

// Flags are options of a pattern.
type Flags uint16

const (
	IgnoreCase    Flags = 1 << iota // flag i
	MultiLine                       // flag m: PCRE2_MULTILINE or REG_NEWLINE
	DotAll                          // flag s of pcre
	Extended                        // flag x of pcre
	Anchored                        // flag A of pcre
	DollarEndOnly                   // flag E of pcre
	Ungreedy                        // flag U of pcre
	Basic                           // flag x of regexp: basic expressions, without REG_EXTENDED
)

// ParsePCRE parses a pattern of PCRE2.
func ParsePCRE(pattern string, flags Flags) (*Syntax, error) {
	p := &pcre{src: pattern, flags: flags, names: map[string]int{}}
	root, err := p.parse()
	if err != nil {
		return nil, err
	}
	return &Syntax{root: root, groups: p.groups, anchored: flags&Anchored != 0 || anchored(root)}, nil
}

// A pcre is the parser for one pattern of PCRE2.
type pcre struct {
	src         string
	pos         int
	flags       Flags
	groups      int            // number of capturing groups so far
	depth       int            // nested groups
	names       map[string]int // numbers of the groups with a name
	quoted      bool           // inside \Q...\E
	finalChecks []func() error // called at the end of the pattern, when all groups are known
}

func (p *pcre) errorf(format string, args ...any) error {
	return fmt.Errorf("at offset %d: %s", p.pos, fmt.Sprintf(format, args...))
}

func (p *pcre) unsupported(what string) error {
	return fmt.Errorf("at offset %d: %s is %w", p.pos, what, dict.ErrUnsupported)
}

func (p *pcre) parse() (*node, error) {
	subs, err := p.branches(false)
	if err != nil {
		return nil, err
	}
	if p.pos < len(p.src) {
		return nil, p.errorf("unmatched closing parenthesis")
	}
	for _, check := range p.finalChecks {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return alt(subs...), nil
}

func (p *pcre) has(f Flags) bool        { return p.flags&f != 0 }
func (p *pcre) more() bool              { return p.pos < len(p.src) }
func (p *pcre) lookingAt(s string) bool { return strings.HasPrefix(p.src[p.pos:], s) }

func (p *pcre) take(s string) bool {
	if p.lookingAt(s) {
		p.pos += len(s)
		return true
	}
	return false
}

// until returns the text before the next byte end, and moves past that byte. ok is false if there is none.
func (p *pcre) until(end byte) (text string, ok bool) {
	i := strings.IndexByte(p.src[p.pos:], end)
	if i < 0 {
		return "", false
	}
	s := p.src[p.pos : p.pos+i]
	p.pos += i + 1
	return s, true
}

// branches parses alternatives, up to a closing parenthesis or the end of the pattern. With resetGroups, the groups of all
// alternatives have the same numbers.
func (p *pcre) branches(resetGroups bool) (subs []*node, err error) {
	if p.depth++; p.depth > maxDepth {
		return nil, p.errorf("parentheses are too deeply nested")
	}
	defer func() { p.depth-- }()
	first, last := p.groups, p.groups
	for {
		if resetGroups {
			p.groups = first
		}
		n, err := p.sequence()
		if err != nil {
			return nil, err
		}
		last = max(last, p.groups)
		if subs = append(subs, n); !p.take("|") {
			p.groups = last
			return subs, nil
		}
	}
}

// A piece is an item of a pattern.
type piece struct {
	n        *node // nil for an option setting, which matches nothing
	noRepeat bool  // no quantifier may follow
}

func (p *pcre) sequence() (*node, error) {
	var subs []*node
	canRepeat := false
	for p.more() {
		if p.quoted {
			if p.take(`\E`) {
				p.quoted = false
				continue
			}
			subs, canRepeat = append(subs, byteNode(p.src[p.pos], p.has(IgnoreCase))), true
			p.pos++
			continue
		}
		c := p.src[p.pos]
		if c == '|' || c == ')' {
			break
		}
		if p.skip() {
			continue
		}
		min, max, ok, err := p.quantifier()
		if err != nil {
			return nil, err
		}
		if ok {
			if !canRepeat {
				return nil, p.errorf("quantifier does not follow a repeatable item")
			}
			last := len(subs) - 1
			subs[last] = p.repeated(subs[last], min, max)
			canRepeat = false
			continue
		}
		item, err := p.item()
		if err != nil {
			return nil, err
		}
		if item.n != nil {
			subs = append(subs, item.n)
		}
		canRepeat = !item.noRepeat
	}
	return cat(subs...), nil
}

// skip moves past text without a meaning of its own: \E, \Q, comments and, with Extended, white space.
func (p *pcre) skip() bool {
	if p.take(`\E`) {
		return true
	}
	if p.take(`\Q`) {
		p.quoted = true
		return true
	}
	if p.lookingAt("(?#") {
		_, isClosed := p.until(')')
		return isClosed
	}
	if !p.has(Extended) {
		return false
	}
	if isSpace(p.src[p.pos]) {
		p.pos++
		return true
	}
	if p.src[p.pos] != '#' {
		return false
	}
	if _, ok := p.until('\n'); !ok {
		p.pos = len(p.src)
	}
	return true
}

// item parses one item that is not a quantifier.
func (p *pcre) item() (piece, error) {
	c := p.src[p.pos]
	p.pos++
	switch c {
	case '.':
		return piece{n: p.dot()}, nil
	case '^':
		a := atBegin
		if p.has(MultiLine) {
			a = atLineStart
		}
		return piece{n: assertNode(a), noRepeat: true}, nil
	case '$':
		a := atEndNL
		switch {
		case p.has(MultiLine):
			a = atLineEnd
		case p.has(DollarEndOnly):
			a = atEnd
		}
		return piece{n: assertNode(a), noRepeat: true}, nil
	case '[':
		n, err := p.class()
		return piece{n: n}, err
	case '(':
		return p.group()
	case '\\':
		return p.escape()
	default:
		return piece{n: byteNode(c, p.has(IgnoreCase))}, nil
	}
}

func (p *pcre) dot() *node {
	if p.has(DotAll) {
		return setNode(anyByte())
	}
	return setNode(newlineSet().not())
}

func newlineSet() (s set) {
	s.add('\n')
	return s
}

// named returns a back reference to the group with this name. The group is known only at the end of the pattern.
func (p *pcre) named(name string) *node {
	n := &node{op: opBackref, fold: p.has(IgnoreCase)}
	at := p.pos
	p.finalChecks = append(p.finalChecks, func() error {
		if n.n = p.names[name]; n.n == 0 {
			return fmt.Errorf("at offset %d: reference to non-existent subpattern %q", at, name)
		}
		return nil
	})
	return n
}

// numbered returns a back reference to the group with this number. Whether there is one is known only at the end of the
// pattern.
func (p *pcre) numbered(number int) *node {
	at := p.pos
	p.finalChecks = append(p.finalChecks, func() error {
		if number > p.groups {
			return fmt.Errorf("at offset %d: reference to non-existent subpattern %d", at, number)
		}
		return nil
	})
	return &node{op: opBackref, fold: p.has(IgnoreCase), n: number}
}

// newGroup returns the number of a new capturing group.
func (p *pcre) newGroup(name string) (int, error) {
	if p.groups >= maxGroups {
		return 0, p.errorf("more than %d capturing groups", maxGroups)
	}
	p.groups++
	if name == "" {
		return p.groups, nil
	}
	if number, used := p.names[name]; used && number != p.groups {
		return 0, p.errorf("two named subpatterns have the same name %q", name)
	}
	for other, number := range p.names {
		if other != name && number == p.groups { // in (?|...)
			return 0, p.errorf("different names for subpatterns of the same number are not allowed")
		}
	}
	p.names[name] = p.groups
	return p.groups, nil
}

var errNoClose = errors.New("missing closing parenthesis")
