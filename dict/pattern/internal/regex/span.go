package regex

import "bytes"

// scan returns the first position in [from, to) whose byte is not in s, or to if there is none.
func (m *Matcher) scan(s *set, from, to int32) int32 {
	text := m.key[from:to]
	n := 0
	if len(text) > 64 && s.len() >= 255 {
		// Sets such as . and [^@] exclude one byte at most, for which the processor can search many times faster.
		excluded := s.not()
		n = -1
		if excluded.len() == 1 {
			n = bytes.IndexByte(text, excluded.first())
		}
		if n < 0 {
			n = len(text)
		}
		m.steps += n / (16 * bytesPerStep)
		return from + int32(n)
	}
	for n < len(text) && s.has(text[n]) {
		n++
	}
	m.steps += n / bytesPerStep
	return from + int32(n)
}

// enterSpan executes an iSpan. It returns the first end to try, and leaves the others on the stack.
func (m *Matcher) enterSpan(pc, pos int32) (end int32, ok bool) {
	in := &m.re.prog[pc]
	sp := &m.re.spans[in.x]
	memoized := m.memo.covers(in.y)
	marksItself := greed(in.b) == lazy && sp.max == unbounded // see lengthen
	if memoized && !marksItself && m.memo.visit(in.y, pos) {
		return 0, false
	}
	limit := int32(len(m.key))
	if sp.max != unbounded {
		limit = min(limit, pos+sp.max)
	}
	if greed(in.b) == lazy {
		return m.lengthen(pc, pos, limit)
	}

	complete := true
	if memoized && sp.max == unbounded {
		end, complete = m.scanUnvisited(in.y, &m.re.sets[sp.set], pos)
	} else {
		end = m.scan(&m.re.sets[sp.set], pos, limit)
	}
	if greed(in.b) == possessive {
		return end, complete
	}
	return m.shorten(pc, end, pos)
}

// scanUnvisited is scan for a memoized span without a maximum. Passing a position is the same as entering the span there,
// so each position is marked, and the scan is cut short before one that is marked already.
func (m *Matcher) scanUnvisited(row int32, s *set, from int32) (end int32, complete bool) {
	end = from
	complete = true
	for int(end) < len(m.key) && s.has(m.key[end]) {
		if m.memo.visit(row, end+1) {
			complete = false
			break
		}
		end++
	}
	m.steps += int(end-from) / 2
	return end, complete
}

// shorten returns the last end in [lowest, from] of the greedy span at pc from which the program can continue.
func (m *Matcher) shorten(pc, from, lowest int32) (end int32, ok bool) {
	follow := &m.re.sets[m.re.spans[m.re.prog[pc].x].follow]
	key := m.key
	end = from
	if int(end) < len(key) {
		for end >= lowest && !follow.has(key[end]) {
			end--
		}
	}
	m.steps += 1 + int(from-end)/bytesPerStep
	if end > lowest {
		m.push(entry{kind: retryShorter, pc: pc, pos: end - 1, bound: lowest})
	}
	return end, end >= lowest
}

// lengthen returns the first end in [from, limit] of the lazy span at pc from which the program can continue. Like
// scanUnvisited, it marks each position that a memoized span without a maximum reaches.
func (m *Matcher) lengthen(pc, from, limit int32) (end int32, ok bool) {
	in := &m.re.prog[pc]
	sp := &m.re.spans[in.x]
	members, follow := &m.re.sets[sp.set], &m.re.sets[sp.follow]
	marksPositions := sp.max == unbounded && m.memo.covers(in.y)
	for end = from; !marksPositions || !m.memo.visit(in.y, end); end++ {
		canGrow := end < limit && members.has(m.key[end])
		ok = int(end) == len(m.key) || follow.has(m.key[end])
		if ok && canGrow {
			m.push(entry{kind: retryLonger, pc: pc, pos: end + 1, bound: limit})
		}
		if ok || !canGrow {
			break
		}
	}
	m.steps += 1 + int(end-from)/2
	return end, ok
}
