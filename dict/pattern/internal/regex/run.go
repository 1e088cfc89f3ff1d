package regex

// run executes the program from instruction pc at position pos, up to iMatch, or up to the iEnd of a subprogram. nesting is
// the number of subprograms around it.
func (m *Matcher) run(pc, pos int32, nesting int) (end int32, found bool, err error) {
	re, key := m.re, m.key
	base := len(m.stack)
	for {
		m.steps++
		if m.steps > m.nextCheck {
			if err := m.check(); err != nil {
				return 0, false, err
			}
		}
		in := &re.prog[pc]
		next := pc + 1
		ok := true
		switch in.code {
		case iByte, iSet:
			ok = re.accepts(in, key, pos)
			pos++
		case iCount:
			want := pos + in.y
			ok = int(want) <= len(key) && m.scan(&re.sets[in.x], pos, want) == want
			pos = want
		case iSpan:
			pos, ok = m.enterSpan(pc, pos)
		case iSplit:
			next, ok = m.split(pc, pos)
		case iJump:
			next = in.x
		case iOpen:
			if m.capture {
				m.set(in.x, pos) // The group keeps the bounds of its previous round until it ends.
			}
		case iClose:
			if m.capture {
				m.set(2*in.x, m.regs[in.y])
				m.set(2*in.x+1, pos)
			}
		case iAssert:
			ok = m.holds(assert(in.b), pos)
		case iBackref:
			pos, ok = m.backref(in, pos)
		case iMark:
			m.set(in.x, pos)
		case iLoop:
			if m.regs[in.y] != pos {
				next = in.x
			}
		case iProgress:
			ok = m.regs[in.y] != pos
		case iLook, iAtomic:
			pos, ok, err = m.subprogram(pc, pos, nesting+1)
			if err != nil {
				return 0, false, err
			}
			next = in.x
		case iEnd:
			return pos, true, nil
		case iBack:
			pos -= in.x
			ok = pos >= 0
		case iFail:
			ok = false
		case iMatch:
			if !m.wantLongest || int(pos) == len(key) {
				return pos, true, nil
			}
			m.keepIfLongest(pos)
			ok = false
		}
		if !ok {
			next, pos, ok = m.backtrack(base)
			if !ok {
				return 0, false, nil
			}
		}
		pc = next
	}
}

// split executes an iSplit and returns the instruction to continue at.
func (m *Matcher) split(pc, pos int32) (next int32, ok bool) {
	in := &m.re.prog[pc]
	preferred, other := pc+1, in.x
	if greed(in.b) == lazy {
		preferred, other = other, preferred
	}
	if m.memo.covers(in.y) && m.memo.visit(in.y, pos) {
		return 0, false
	}
	first := &m.re.prog[preferred]
	if (first.code == iByte || first.code == iSet) && !m.re.accepts(first, m.key, pos) {
		return other, true
	}
	m.push(entry{kind: retryAt, pc: other, pos: pos})
	return preferred, true
}

// subprogram executes an iLook or iAtomic and returns the position to continue at.
func (m *Matcher) subprogram(pc, pos int32, nesting int) (next int32, ok bool, err error) {
	if nesting > maxNesting {
		return 0, false, ErrLimit
	}
	in := &m.re.prog[pc]
	base := len(m.stack)
	end, found, err := m.run(pc+1, pos, nesting)
	if err != nil {
		return 0, false, err
	}
	m.steps += (len(m.stack) - base) / bytesPerStep
	if in.code == iLook && in.b == lookAgainst {
		m.undoAll(base)
		return pos, !found, nil
	}
	m.dropChoices(base)
	if in.code == iAtomic {
		return end, found, nil
	}
	return pos, found, nil
}

func (m *Matcher) keepIfLongest(end int32) {
	if end > m.longestEnd {
		m.longestEnd = end
		m.longestRegs = append(m.longestRegs[:0], m.regs...)
		m.steps += len(m.regs) / bytesPerStep
	}
}

// backref compares the key with the text of group x. It fails if the group is not set.
func (m *Matcher) backref(in *inst, pos int32) (next int32, ok bool) {
	from, to := m.regs[2*in.x], m.regs[2*in.x+1]
	if from < 0 || from > to || int(pos+to-from) > len(m.key) {
		return 0, false
	}
	group, rest := m.key[from:to], m.key[pos:]
	fold := in.y != 0
	n := 0
	for n < len(group) && (group[n] == rest[n] || fold && lower(group[n]) == lower(rest[n])) {
		n++
	}
	m.steps += n / bytesPerStep
	return pos + int32(n), n == len(group)
}
