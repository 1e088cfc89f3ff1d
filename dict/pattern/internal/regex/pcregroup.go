package regex

import (
	"strconv"
	"strings"
)

// group parses the rest of a group, after its opening parenthesis.
func (p *pcre) group() (piece, error) {
	switch {
	case p.lookingAt("*") && p.pos+1 < len(p.src) && isAlpha(p.src[p.pos+1]):
		word, _, _ := strings.Cut(p.src[p.pos:], ")")
		return piece{}, p.unsupported("(" + word + ")")
	case !p.take("?"):
		return p.capture("")
	case p.take("|"):
		return p.body(&node{op: opAlt})
	case p.take(":"):
		return p.body(nil)
	case p.take(">"):
		return p.body(&node{op: opAtomic})
	case p.take("="):
		return p.body(&node{op: opLook})
	case p.take("!"):
		if p.take(")") {
			return piece{n: &node{op: opFail}}, nil
		}
		return p.body(&node{op: opLook, neg: true})
	case p.take("<="):
		return p.body(&node{op: opLook, behind: true})
	case p.take("<!"):
		return p.body(&node{op: opLook, behind: true, neg: true})
	case p.take("P<"), p.take("<"):
		return p.namedGroup('>')
	case p.take("'"):
		return p.namedGroup('\'')
	case p.take("P="):
		name, err := p.name(')')
		if err != nil {
			return piece{}, err
		}
		return piece{n: p.named(name)}, nil
	}
	if what := unsupportedGroup(p.src[p.pos:]); what != "" {
		return piece{}, p.unsupported(what)
	}
	return p.options()
}

// unsupportedGroup returns what s begins with, after "(?", if this package does not support it.
func unsupportedGroup(s string) string {
	number := strings.TrimLeft(s, "+-")
	switch {
	case strings.HasPrefix(s, "("):
		return "a condition"
	case strings.HasPrefix(s, "C"):
		return "a callout"
	case strings.HasPrefix(s, "R"), strings.HasPrefix(s, "&"), strings.HasPrefix(s, "P>"), number != "" && isDigit(number[0]):
		return "a subroutine call"
	}
	return ""
}

// body parses the alternatives and the closing parenthesis of a group. wrap is the node that gets them as subs: nil for
// (?:...), an opAlt for (?|...).
func (p *pcre) body(wrap *node) (piece, error) {
	saved := p.flags
	subs, err := p.branches(wrap != nil && wrap.op == opAlt)
	if err != nil {
		return piece{}, err
	}
	if !p.take(")") {
		return piece{}, errNoClose
	}
	p.flags = saved
	switch {
	case wrap == nil || wrap.op == opAlt:
		return piece{n: alt(subs...)}, nil
	case wrap.behind: // each branch has its own length
		wrap.subs = subs
	default:
		wrap.subs = []*node{alt(subs...)}
	}
	return piece{n: wrap}, nil
}

func (p *pcre) capture(name string) (piece, error) {
	number, err := p.newGroup(name)
	if err != nil {
		return piece{}, err
	}
	return p.body(&node{op: opCapture, n: number})
}

func (p *pcre) namedGroup(end byte) (piece, error) {
	name, err := p.name(end)
	if err != nil {
		return piece{}, err
	}
	return p.capture(name)
}

// name parses the name of a group, up to the byte end.
func (p *pcre) name(end byte) (string, error) {
	name, ok := p.until(end)
	if !ok {
		return "", p.errorf("syntax error in subpattern name (missing terminator?)")
	}
	return name, p.checkName(name)
}

func (p *pcre) checkName(name string) error {
	if name == "" || isDigit(name[0]) || len(name) > 32 ||
		strings.ContainsFunc(name, func(r rune) bool { return r > 127 || !isWord(byte(r)) }) {
		return p.errorf("bad subpattern name %q", name)
	}
	return nil
}

// relative returns the group number for s. With a sign, s counts from the current group.
func (p *pcre) relative(s string) (int, error) {
	n, err := strconv.Atoi(s)
	switch {
	case err != nil || n == 0 || n > maxGroups:
		return 0, p.errorf("bad subpattern number %q", s)
	case s[0] == '+':
		n += p.groups
	case s[0] == '-':
		n += p.groups + 1
	}
	if n < 1 {
		return 0, p.errorf("reference to non-existent subpattern %s", s)
	}
	return n, nil
}

// options parses (?imsx-imsx) and (?imsx-imsx:...).
func (p *pcre) options() (piece, error) {
	before := p.flags
	setting := true
	for p.more() {
		c := p.src[p.pos]
		p.pos++
		var f Flags
		switch c {
		case 'i':
			f = IgnoreCase
		case 'm':
			f = MultiLine
		case 's':
			f = DotAll
		case 'U':
			f = Ungreedy
		case 'x':
			if f = Extended; p.lookingAt("x") {
				return piece{}, p.unsupported("the option xx")
			}
		case 'n', 'J', '^':
			return piece{}, p.unsupported("the option " + string(c))
		case '-':
			if !setting {
				return piece{}, p.errorf("invalid hyphen in option setting")
			}
			setting = false
			continue
		case ')':
			return piece{noRepeat: true}, nil
		case ':':
			n, err := p.body(nil)
			p.flags = before
			return n, err
		default:
			p.pos--
			return piece{}, p.errorf("unrecognized character after (? or (?-")
		}
		if setting {
			p.flags |= f
		} else {
			p.flags &^= f
		}
	}
	return piece{}, errNoClose
}
