package regex

import (
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
)

// Limits of one pattern.
const (
	maxProgram = 200_000        // see Regex.Size
	maxWork    = 4 * maxProgram // nodes that are compiled
	maxDepth   = 250            // nested groups
	maxRepeat  = 65535
	maxGroups  = 1000
)

var errTooLarge = fmt.Errorf("pattern too large, which is %w", dict.ErrUnsupported)

type compiler struct {
	re         *Regex
	setIndexes map[set]int32 // index in re.sets
	work       int           // number of compiled nodes
	revisited  bool          // a search can reach the next instruction more than once
	noMemo     bool          // the next instruction cannot be memoized
	err        error
}

// Compile translates the pattern into a program.
func (s *Syntax) Compile() (*Regex, error) {
	re := &Regex{
		groups:      s.groups,
		regs:        3 * (s.groups + 1),
		minLen:      minLen(s.root),
		leading:     -1,
		posix:       s.posix,
		anchored:    s.anchored,
		hasBackrefs: s.root.any(func(n *node) bool { return n.op == opBackref }),
	}
	c := &compiler{
		re:         re,
		setIndexes: map[set]int32{},
		revisited:  !re.anchored,
		noMemo:     re.hasBackrefs, // What they match depends on earlier choices, not only on the position.
	}
	c.node(s.root)
	c.emit(inst{code: iMatch})
	if c.err != nil {
		return nil, c.err
	}

	re.first = c.setIndex(re.firstBytes(0))
	if run, ok := leadingRun(s.root); ok && !re.hasBackrefs {
		re.leading = c.setIndex(run)
	}
	for pc, in := range re.prog {
		if in.code == iSpan {
			re.spans[in.x].follow = c.setIndex(re.firstBytes(int32(pc) + 1))
		}
	}

	// A table keeps thousands of programs, so the spare capacity that append has left is released.
	re.prog = slices.Clone(re.prog)
	re.sets = slices.Clone(re.sets)
	return re, nil
}

// grow adds to the size of the pattern; see Regex.Size.
func (c *compiler) grow(size int) {
	c.re.size += size
	if c.re.size > maxProgram && c.err == nil {
		c.err = errTooLarge
	}
}

func (c *compiler) emit(in inst) int32 {
	c.grow(1)
	if c.err != nil {
		return 0
	}
	c.re.prog = append(c.re.prog, in)
	return int32(len(c.re.prog) - 1)
}

func (c *compiler) here() int32 { return int32(len(c.re.prog)) }

// patch makes the next instruction the target of the instructions at these addresses.
func (c *compiler) patch(addresses ...int32) {
	if c.err != nil {
		return
	}
	for _, pc := range addresses {
		c.re.prog[pc].x = c.here()
	}
}

func (c *compiler) setIndex(s set) int32 {
	i, ok := c.setIndexes[s]
	if !ok {
		i = int32(len(c.re.sets))
		c.re.sets = append(c.re.sets, s)
		c.setIndexes[s] = i
	}
	return i
}

// newRow returns the memoization row for a new choice.
func (c *compiler) newRow() int32 {
	c.revisited = true
	if c.noMemo {
		return noRow
	}
	c.re.rows++
	return int32(c.re.rows - 1)
}

func (c *compiler) newRegister() int32 {
	c.re.regs++
	return int32(c.re.regs - 1)
}

// split emits a choice whose target is yet to be patched.
func (c *compiler) split(g greed) int32 {
	return c.emit(inst{code: iSplit, b: byte(g), y: c.newRow()})
}

func (c *compiler) node(n *node) {
	c.work++
	if c.work > maxWork && c.err == nil {
		c.err = errTooLarge
	}
	if c.err != nil {
		return
	}
	switch n.op {
	case opEmpty:
	case opFail:
		c.emit(inst{code: iFail})
	case opSet:
		c.oneOf(n.set)
	case opCat:
		c.sequence(n.subs)
	case opAlt:
		c.alternation(n)
	case opRepeat:
		c.repeat(n)
	case opCapture:
		temp := int32(2*(c.re.groups+1) + n.n)
		c.emit(inst{code: iOpen, x: temp})
		c.node(n.subs[0])
		c.emit(inst{code: iClose, x: int32(n.n), y: temp})
	case opAssert:
		c.emit(inst{code: iAssert, b: byte(n.assert)})
	case opBackref:
		fold := int32(0)
		if n.fold {
			fold = 1
		}
		c.emit(inst{code: iBackref, x: int32(n.n), y: fold})
	case opAtomic:
		c.subprogram(inst{code: iAtomic}, func() { c.node(n.subs[0]) })
	case opLook:
		c.look(n)
	}
}

func (c *compiler) sequence(nodes []*node) {
	for _, n := range nodes {
		c.node(n)
	}
}

// oneOf emits the instruction that matches one byte of s.
func (c *compiler) oneOf(s set) {
	b, ok := s.literal()
	switch {
	case !ok:
		c.emit(inst{code: iSet, x: c.setIndex(s)})
	case s.len() == 1:
		c.emit(inst{code: iByte, b: s.first()})
	default:
		c.emit(inst{code: iByte, b: b, caseBit: caseDistance})
	}
}

// subprogram emits in, which is an iLook or iAtomic, followed by the instructions that body emits.
func (c *compiler) subprogram(in inst, body func()) {
	start := c.emit(in)
	revisited, noMemo := c.revisited, c.noMemo

	// Memoization assumes that a choice which was tried before has failed, but a subprogram can succeed many times. The
	// exception is an assertion that runs only once, as in ^(?!.*text).
	c.noMemo = noMemo || revisited || in.code != iLook
	body()
	c.revisited, c.noMemo = revisited, noMemo
	c.emit(inst{code: iEnd})
	c.patch(start)
}

// look compiles a look-around assertion. The branches of a look-behind are n.subs. Each has its own fixed length.
func (c *compiler) look(n *node) {
	in := inst{code: iLook}
	if n.neg {
		in.b = lookAgainst
	}
	c.subprogram(in, func() {
		if n.behind {
			c.choice(len(n.subs), func(i int) { c.behind(n.subs[i]) })
		} else {
			c.node(n.subs[0])
		}
	})
}

func (c *compiler) behind(branch *node) {
	width, ok := branch.width()
	if !ok {
		c.err = errors.New("lookbehind assertion is not fixed length")
		return
	}
	c.emit(inst{code: iBack, x: int32(width)})
	c.node(branch)
}
