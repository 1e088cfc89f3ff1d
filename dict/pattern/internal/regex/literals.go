package regex

import (
	"slices"
	"strings"
)

// Literals are strings that every matching key contains. They are in lower case and stand for any ASCII case. Each list is
// sorted and has no empty string.
type Literals struct {
	Prefixes []string   // the key begins with one of these; nil if nothing is known
	Required [][]string // the key contains at least one string of each list
}

// Limits on the expansion of a pattern into strings. They keep the literals within a small multiple of the pattern's length.
const (
	maxClassSize    = 4  // bytes of a character class
	maxProductBytes = 96 // all combinations of adjacent parts together
	maxExactRepeat  = 16 // rounds of x{n}
)

// Literals returns the strings without which a key cannot match.
func (s *Syntax) Literals() Literals {
	var literals Literals
	whole := fragmentOf(s.root)
	if s.anchored {
		literals.Prefixes = minimal(whole.prefixes)
	}
	for _, list := range whole.allRequired() {
		if !slices.Equal(list, literals.Prefixes) {
			literals.Required = append(literals.Required, list)
		}
	}
	return literals
}

// A fragment describes the matches of a node.
type fragment struct {
	prefixes []string   // each match begins with one of these, which may be empty
	exact    bool       // each match equals one of the prefixes
	required [][]string // as in Literals, apart from what exact implies
}

func emptyFragment() fragment   { return fragment{prefixes: []string{""}, exact: true} }
func unknownFragment() fragment { return fragment{prefixes: []string{""}} }

// allRequired returns required together with what exact implies.
func (f fragment) allRequired() [][]string {
	if !f.exact {
		return f.required
	}
	return appendRequired(slices.Clip(f.required), f.prefixes)
}

func appendRequired(required [][]string, texts []string) [][]string {
	if list := minimal(texts); list != nil {
		return append(required, list)
	}
	return required
}

// minimal returns the sorted texts without those that begin with another one. It returns nil if one is empty, because every
// key contains the empty string.
func minimal(texts []string) []string {
	if slices.Contains(texts, "") {
		return nil
	}
	sorted := slices.Clone(texts)
	slices.Sort(sorted)
	kept := sorted[:1]
	for _, text := range sorted[1:] {
		if !strings.HasPrefix(text, kept[len(kept)-1]) {
			kept = append(kept, text)
		}
	}
	return kept
}

// product returns every head followed by every tail. It returns false if the result would be too large.
func product(heads, tails []string) ([]string, bool) {
	if len(heads) == 1 && heads[0] == "" {
		return tails, true
	}
	if len(tails) == 1 && tails[0] == "" {
		return heads, true
	}
	var texts []string
	size := 0
	for _, head := range heads {
		for _, tail := range tails {
			size += len(head) + len(tail) + 1
			if size > maxProductBytes {
				return nil, false
			}
			texts = append(texts, head+tail)
		}
	}
	return texts, true
}

func fragmentOf(n *node) fragment {
	switch n.op {
	case opEmpty, opAssert:
		return emptyFragment()
	case opLook:
		f := emptyFragment()
		if !n.neg {
			f.required = alternationFragment(n.subs).allRequired()
		}
		return f
	case opSet:
		return classFragment(n.set)
	case opCapture, opAtomic:
		return fragmentOf(n.subs[0])
	case opRepeat:
		return repeatFragment(n)
	case opCat:
		return concatenate(sequenceParts(n.subs))
	case opAlt:
		return alternationFragment(n.subs)
	}
	return unknownFragment()
}

func classFragment(s set) fragment {
	members := s.lower()
	if members.len() == 0 || members.len() > maxClassSize {
		return unknownFragment()
	}
	f := fragment{exact: true}
	for members.len() > 0 {
		b := members.first()
		members.remove(b)
		f.prefixes = append(f.prefixes, string([]byte{b}))
	}
	return f
}

func repeatFragment(n *node) fragment {
	body := fragmentOf(n.subs[0])
	switch {
	case n.min == 0 && n.max == 1:
		if !slices.Contains(body.prefixes, "") {
			body.prefixes = append(slices.Clip(body.prefixes), "")
		}
		return fragment{prefixes: body.prefixes, exact: body.exact}
	case n.min == 0:
		return unknownFragment()
	case n.min == n.max && n.min <= maxExactRepeat && body.exact && body.required == nil:
		if f := concatenate(slices.Repeat([]fragment{body}, n.min)); f.exact {
			return f
		}
	}
	return fragment{prefixes: body.prefixes, required: body.allRequired()}
}

// sequenceParts returns the fragments of a sequence. Adjacent literal bytes form one fragment.
func sequenceParts(nodes []*node) []fragment {
	var parts []fragment
	for len(nodes) > 0 {
		text := leadingText(nodes)
		if text == "" {
			parts = append(parts, fragmentOf(nodes[0]))
			nodes = nodes[1:]
			continue
		}
		parts = append(parts, fragment{prefixes: []string{text}, exact: true})
		nodes = nodes[len(text):]
	}
	return parts
}

// leadingText returns the literal bytes with which a sequence begins.
func leadingText(nodes []*node) string {
	text := make([]byte, 0, 64)
	for _, n := range nodes {
		b, ok := n.set.literal()
		if n.op != opSet || !ok {
			break
		}
		text = append(text, b)
	}
	return string(text)
}

// concatenate combines adjacent exact parts into runs that are as long as possible. Each run yields one required list.
func concatenate(parts []fragment) fragment {
	var whole fragment
	run := []string{""}
	for _, part := range parts {
		whole.required = append(whole.required, part.required...)
		longer, fits := product(run, part.prefixes)
		if fits && part.exact {
			run = longer
			continue
		}
		if fits {
			run = longer
		}
		if whole.prefixes == nil {
			whole.prefixes = run
		}
		whole.required = appendRequired(whole.required, run)
		run = []string{""}
		if part.exact {
			run = part.prefixes
		}
	}
	if whole.prefixes == nil {
		whole.prefixes = run
		whole.exact = true
		return whole
	}
	whole.required = appendRequired(whole.required, run)
	return whole
}

// alternationFragment describes a choice between branches. Any union of one required list from each branch is required.
// It is not known which list is rare in keys, so there are three unions: of the first, the last and the longest ones.
func alternationFragment(branches []*node) fragment {
	if len(branches) == 1 {
		return fragmentOf(branches[0])
	}
	whole := fragment{exact: true}
	var first, last, longest []string
	for _, branch := range branches {
		f := fragmentOf(branch)
		whole.prefixes = append(whole.prefixes, f.prefixes...)
		whole.exact = whole.exact && f.exact
		required := f.allRequired()
		if len(required) == 0 {
			required = [][]string{{""}}
		}
		first = append(first, required[0]...)
		last = append(last, required[len(required)-1]...)
		longest = append(longest, slices.MaxFunc(required, compareShortest)...)
	}
	if whole.exact {
		return whole
	}
	for _, union := range [][]string{first, longest, last} {
		whole.required = appendRequired(whole.required, union)
	}
	whole.required = slices.CompactFunc(whole.required, slices.Equal)
	return whole
}

// compareShortest orders lists by the length of their shortest string.
func compareShortest(a, b []string) int {
	byLength := func(s, t string) int { return len(s) - len(t) }
	return byLength(slices.MinFunc(a, byLength), slices.MinFunc(b, byLength))
}
