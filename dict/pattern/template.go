package pattern

import (
	"fmt"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern/internal/memsize"
)

// A template is the result of a rule. It can contain groups of the match.
type template struct {
	literal      []byte // the whole result if it contains no group
	parts        []part
	highestGroup int // highest number of a group in parts, 0 if there is none
}

// A part is either text or, if group is not 0, the text of a group.
type part struct {
	text  string
	group int
}

// maxGroup is the highest group number that is accepted in a result. No pattern has as many groups.
const maxGroup = 1 << 20

// parseTemplate parses a result as mac_parse() of Postfix does.
func parseTemplate(s string) (t template, err error) {
	var lit []byte
	flush := func() {
		if len(lit) > 0 {
			t.parts = append(t.parts, part{text: string(lit)})
			lit = nil
		}
	}
	for i := 0; i < len(s); {
		if s[i] != '$' {
			lit = append(lit, s[i])
			i++
			continue
		}
		if strings.HasPrefix(s[i:], "$$") {
			lit = append(lit, '$')
			i += 2
			continue
		}
		flush()
		name, next, err := macroName(s, i+1)
		if err != nil {
			return t, err
		}
		i = next
		if strings.Trim(name, "0123456789") != "" {
			return t, fmt.Errorf("non-numeric replacement index %q", name)
		}
		n, err := strconv.Atoi(name)
		if err != nil || n < 1 || n > maxGroup {
			return t, fmt.Errorf("out of range replacement index %q", name)
		}
		t.parts = append(t.parts, part{group: n})
		t.highestGroup = max(t.highestGroup, n)
	}
	if t.highestGroup == 0 {
		t.literal, t.parts = append([]byte{}, lit...), nil
	}
	flush()
	return t, nil
}

func (t *template) bytes() int64 {
	size := memsize.Slice(t.literal) + memsize.Slice(t.parts)
	for _, p := range t.parts {
		size += memsize.String(p.text)
	}
	return size
}

// macroName parses the name after a dollar sign: text in parentheses or braces, or a word.
func macroName(s string, i int) (name string, next int, err error) {
	start := i
	if i < len(s) && (s[i] == '(' || s[i] == '{') {
		open, closing := s[i], byte(')')
		if open == '{' {
			closing = '}'
		}
		start++
		level := 1
		for i = start; level > 0; i++ {
			if i >= len(s) {
				return "", 0, fmt.Errorf("truncated macro reference: %q", s)
			}
			switch s[i] {
			case open:
				level++
			case closing:
				level--
			}
		}
		name, next = s[start:i-1], i
	} else {
		for i < len(s) && (isAlnum(s[i]) || s[i] == '_') {
			i++
		}
		name, next = s[start:i], i
	}
	if name == "" {
		return "", 0, fmt.Errorf("empty macro name: %q", s)
	}
	return name, next, nil
}

// expand replaces the groups in the result by their text in key. groups holds their bounds, as of regex.Matcher.Match.
func (t *template) expand(key []byte, groups []int) ([]byte, error) {
	if t.highestGroup == 0 {
		return t.literal, nil
	}
	var out []byte
	for _, p := range t.parts {
		if p.group == 0 {
			out = append(out, p.text...)
			continue
		}
		if from, to := groups[2*p.group], groups[2*p.group+1]; from >= 0 && to > from {
			out = append(out, key[from:to]...)
		}
		if len(out) > dict.MaxValueLen {
			return nil, fmt.Errorf("result longer than %d bytes: %w", dict.MaxValueLen, dict.ErrConfig)
		}
	}
	return out, nil
}
