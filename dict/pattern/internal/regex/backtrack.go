package regex

// entryKind says how to undo a stack entry when the Matcher backtracks. The first three kinds are choices: there the
// Matcher can continue.
type entryKind uint8

const (
	retryAt      entryKind = iota // continue at instruction pc and position pos
	retryShorter                  // let the greedy span at pc end at pos or before, down to bound
	retryLonger                   // let the lazy span at pc end at pos or after, up to bound
	restoreReg                    // set register pc to pos
)

// An entry belongs to the stack of a Matcher. See entryKind for the meaning of its fields.
type entry struct {
	kind  entryKind
	pc    int32
	pos   int32
	bound int32
}

func (m *Matcher) push(e entry) {
	m.stack = append(m.stack, e)
}

func (m *Matcher) set(reg, value int32) {
	m.push(entry{kind: restoreReg, pc: reg, pos: m.regs[reg]})
	m.regs[reg] = value
}

// backtrack removes entries from the stack, and undoes them, until it finds a choice. It returns where to continue. ok
// is false if there is no choice above base.
func (m *Matcher) backtrack(base int) (pc, pos int32, ok bool) {
	for !ok && len(m.stack) > base {
		top := len(m.stack) - 1
		e := m.stack[top]
		m.stack = m.stack[:top]
		m.steps++
		pc = e.pc + 1
		switch e.kind {
		case retryAt:
			return e.pc, e.pos, true
		case retryShorter:
			pos, ok = m.shorten(e.pc, e.pos, e.bound)
		case retryLonger:
			pos, ok = m.lengthen(e.pc, e.pos, e.bound)
		case restoreReg:
			m.regs[e.pc] = e.pos
		}
	}
	return pc, pos, ok
}

// dropChoices removes the choices above base. It keeps the entries that restore registers.
func (m *Matcher) dropChoices(base int) {
	kept := m.stack[:base]
	for _, e := range m.stack[base:] {
		if e.kind == restoreReg {
			kept = append(kept, e)
		}
	}
	m.stack = kept
}

// undoAll removes all entries above base and restores the registers.
func (m *Matcher) undoAll(base int) {
	for i := len(m.stack) - 1; i >= base; i-- {
		if e := &m.stack[i]; e.kind == restoreReg {
			m.regs[e.pc] = e.pos
		}
	}
	m.stack = m.stack[:base]
}
