package regex

import "math"

// A memo records which choices a search has tried at which positions. A choice that is reached again can only fail again,
// or is still being explored. Memoization can therefore begin in the middle of a search.
type memo struct {
	startAt int // value of Matcher.steps beyond which memoization begins
	active  bool
	visited []uint64 // one row of bits for each choice, with one bit for each position
	width   int      // words in a row
}

// wordsPerStep is the part of the table that can be cleared in the time of one step.
const wordsPerStep = 8

// planMemoization decides when the search has been expensive enough to pay for clearing the table.
func (m *Matcher) planMemoization(wantGroups bool) {
	re := m.re
	m.memo.active = false
	m.memo.width = len(m.key)/64 + 1
	words := re.rows * m.memo.width

	// A loop that can be empty returns to a choice that is still being explored. Cutting that path short never changes whether
	// the key matches, but it can change the groups. PCRE2 defines them exactly, and glibc does not.
	affectsGroups := wantGroups && re.emptyLoop
	switch {
	case words == 0 || words > maxVisited || affectsGroups && !re.posix:
		m.memo.startAt = math.MaxInt
	case affectsGroups:
		m.memo.startAt = m.steps + 64*(len(m.key)+16)
	default:
		m.memo.startAt = m.steps + 256 + len(m.key) + words/wordsPerStep
	}
}

func (m *Matcher) startMemoization() error {
	words := m.re.rows * m.memo.width
	if err := m.Spend(words / wordsPerStep); err != nil {
		return err
	}
	if cap(m.memo.visited) < words {
		m.memo.visited = make([]uint64, words)
	}
	m.memo.visited = m.memo.visited[:words]
	clear(m.memo.visited)
	m.memo.active = true
	m.memo.startAt = math.MaxInt
	return nil
}

// covers reports whether the choice with this row is being memoized.
func (t *memo) covers(row int32) bool { return t.active && row != noRow }

// visit marks a choice as tried at a position. It returns true if it was marked before.
func (t *memo) visit(row, pos int32) bool {
	word := &t.visited[int(row)*t.width+int(pos>>6)]
	bit := uint64(1) << (pos & 63)
	before := *word&bit != 0
	*word |= bit
	return before
}
