package regex

import "slices"

// A Syntax is a parsed pattern. It is much larger than its Regex, so callers should not keep it.
type Syntax struct {
	root     *node
	groups   int
	posix    bool
	anchored bool // matches only at the start of the key
}

// op is the kind of a node.
type op uint8

const (
	opEmpty   op = iota
	opFail       // never matches
	opSet        // one byte of set
	opCat        // subs, one after the other
	opAlt        // one of subs, tried in this order
	opRepeat     // subs[0], min to max times; max -1 means no limit
	opCapture    // subs[0], which is capturing group n
	opAssert     // the condition assert
	opBackref    // the text of group n
	opAtomic     // atomic group subs[0]: no backtracking into it
	opLook       // look-ahead subs[0], or look-behind with branches subs; negative with neg
)

// assert is a condition on a position in the key.
type assert uint8

const (
	atBegin        assert = iota // \A
	atEnd                        // \z
	atEndNL                      // \Z: the end, or before a newline at the end
	atLineStart                  // ^ of PCRE2 with flag m: not after a newline at the end of the key
	atLineStartAny               // ^ of POSIX with flag m
	atLineEnd                    // $ with flag m
	atWord                       // \b
	atNotWord                    // \B
	atWordStart                  // \<
	atWordEnd                    // \>
)

// greed says how many times a repetition tries first, and whether it can backtrack.
type greed uint8

const (
	greedy greed = iota
	lazy
	possessive
)

// A node is a part of a pattern. Its op says which of the other fields count.
type node struct {
	op     op
	set    set
	subs   []*node
	min    int
	max    int
	greed  greed
	n      int
	fold   bool // ignore case
	assert assert
	behind bool
	neg    bool
}

func cat(subs ...*node) *node {
	if len(subs) == 1 {
		return subs[0]
	}
	if len(subs) == 0 {
		return &node{op: opEmpty}
	}
	return &node{op: opCat, subs: subs}
}

func alt(subs ...*node) *node {
	if len(subs) == 1 {
		return subs[0]
	}
	return &node{op: opAlt, subs: subs}
}

func setNode(s set) *node { return &node{op: opSet, set: s} }

func byteNode(b byte, fold bool) *node {
	var s set
	s.add(b)
	if fold {
		s = s.fold()
	}
	return setNode(s)
}

func assertNode(a assert) *node { return &node{op: opAssert, assert: a} }

// any reports whether f is true for n or a node below it.
func (n *node) any(f func(*node) bool) bool {
	return f(n) || slices.ContainsFunc(n.subs, func(sub *node) bool { return sub.any(f) })
}

// width returns the number of bytes that n matches. ok is false if that is not always the same.
func (n *node) width() (w int, ok bool) {
	switch n.op {
	case opSet:
		return 1, true
	case opEmpty, opAssert, opLook, opFail:
		return 0, true
	case opCat:
		for _, sub := range n.subs {
			sw, ok := sub.width()
			if !ok {
				return 0, false
			}
			w += sw
		}
		return w, true
	case opAlt:
		for i, sub := range n.subs {
			sw, ok := sub.width()
			if !ok || i > 0 && sw != w {
				return 0, false
			}
			w = sw
		}
		return w, true
	case opRepeat:
		w, ok := n.subs[0].width()
		return w * n.min, ok && w < maxProgram && (n.min == n.max || w == 0)
	case opCapture, opAtomic:
		return n.subs[0].width()
	}
	return 0, false
}
