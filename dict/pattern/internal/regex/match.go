package regex

import (
	"errors"
	"runtime"
)

// ErrLimit says that a search exceeded a limit or the budget of its Matcher, so it is not known whether the key matches.
var ErrLimit = errors.New("pattern is too expensive to match against this key")

// Work is counted in steps. A step is one instruction or a scan of bytesPerStep bytes, and takes a few nanoseconds.
const (
	bytesPerStep = 4

	// One search may take searchSteps, and searchStepsPerByte more for each byte of the key. The first figure corresponds to
	// PCRE2's match limit of ten million choices. The second leaves room for quadratic patterns on keys of some kilobytes.
	searchSteps        = 50_000_000
	searchStepsPerByte = 4096

	checkInterval = 4096 // steps between two checks of the stack's size

	// yieldInterval is about 100 microseconds of steps. Go would preempt a long search only after 10 ms, and a few of them at once
	// would keep cheap lookups waiting for a multiple of that.
	yieldInterval = 25_000
)

// Limits on the memory of a Matcher.
const (
	maxStack     = 2 << 20  // entries of the stack
	maxNesting   = 1_000    // nested subprograms
	maxVisited   = 2 << 20  // words of the memoization table
	maxKeptItems = 16 << 10 // entries or words that Release keeps for the next key
)

// A Matcher runs programs against one key. Only one goroutine may use it at a time. The zero value is ready for Reset.
type Matcher struct {
	key       []byte
	steps     int // since Reset
	budget    int
	yieldedAt int // value of steps when other goroutines were last given a turn

	// The following fields belong to the current search.
	re        *Regex
	limit     int // value of steps beyond which the search fails
	nextCheck int // value of steps beyond which check must be called
	regs      []int32
	stack     []entry
	capture   bool // record the bounds of groups
	memo      memo

	wantLongest bool    // find the longest match from a start, as POSIX requires
	longestEnd  int32   // end of the longest match so far, -1 if there is none
	longestRegs []int32 // the registers at that end
}

// Reset sets the key for the following calls of Match, and the number of steps that they may take together.
func (m *Matcher) Reset(key []byte, budget int) {
	m.key = key
	m.steps = 0
	m.budget = budget
	m.yieldedAt = 0
}

// Release drops the references to the key and the last pattern, and the buffers that an expensive search has left.
func (m *Matcher) Release() {
	m.key = nil
	m.re = nil
	if cap(m.stack) > maxKeptItems {
		m.stack = nil
	}
	if cap(m.memo.visited) > maxKeptItems {
		m.memo.visited = nil
	}
}

// Spend charges work of the caller to the budget. It returns ErrLimit if the budget is exceeded.
func (m *Matcher) Spend(steps int) error {
	m.steps += steps
	if m.OverBudget() {
		return ErrLimit
	}
	m.yieldIfDue()
	return nil
}

func (m *Matcher) yieldIfDue() {
	if m.steps-m.yieldedAt > yieldInterval {
		m.yieldedAt = m.steps
		runtime.Gosched()
	}
}

// OverBudget reports whether the budget is exceeded. If it is not, ErrLimit means that a larger budget would not help.
func (m *Matcher) OverBudget() bool { return m.steps > m.budget }

// Match reports whether re matches somewhere in the key. If groups is not nil, groups[2n] and groups[2n+1] are set to the
// start and end of group n, or to -1 if it has not matched. Group 0 is the whole match.
func (m *Matcher) Match(re *Regex, groups []int) (bool, error) {
	m.re = re
	m.limit = min(m.budget, m.steps+searchSteps+searchStepsPerByte*len(m.key))

	// Most searches fail, and they are cheaper without groups. So groups are found by a second search from the known start.
	found, err := m.search(0, false)
	if !found || groups == nil {
		return found, err
	}
	found, err = m.search(m.regs[0], true)
	if !found {
		return false, err
	}
	for i := range groups {
		groups[i] = -1
		if i < 2*(re.groups+1) {
			groups[i] = int(m.regs[i])
		}
	}
	return true, nil
}

// search finds the first match at or after start, and leaves its bounds in the registers.
func (m *Matcher) search(start int32, wantGroups bool) (bool, error) {
	re := m.re
	lastStart := int32(len(m.key) - re.minLen)
	if re.anchored {
		lastStart = min(lastStart, 0)
	}
	start = m.nextStart(start, lastStart)
	if start > lastStart {
		return false, m.Spend(1)
	}
	m.prepare(wantGroups)
	for start <= lastStart {
		end, found, err := m.run(0, start, 0)
		if err != nil {
			return false, err
		}
		if !found && m.longestEnd >= 0 {
			end = m.longestEnd
			found = true
			copy(m.regs, m.longestRegs)
		}
		if found {
			m.regs[0] = start
			m.regs[1] = end
			return true, nil
		}
		if re.leading >= 0 {
			start = m.scan(&re.sets[re.leading], start, lastStart)
		}
		start = m.nextStart(start+1, lastStart)
	}
	return false, nil
}

// nextStart returns the first position from start on at which a match can begin, or a position beyond lastStart.
func (m *Matcher) nextStart(start, lastStart int32) int32 {
	first := &m.re.sets[m.re.first]
	pos := start
	for pos <= lastStart && int(pos) < len(m.key) && !first.has(m.key[pos]) {
		pos++
	}
	m.steps += int(pos-start) / bytesPerStep
	return pos
}

// prepare initializes the state of a search. A failed attempt restores the registers, so once is enough for all starts.
func (m *Matcher) prepare(wantGroups bool) {
	re := m.re
	m.capture = wantGroups || re.hasBackrefs
	m.wantLongest = wantGroups && re.posix
	m.longestEnd = -1
	m.stack = m.stack[:0]
	m.regs = m.regs[:0]
	for range re.regs {
		m.regs = append(m.regs, -1)
	}
	m.steps += 1 + re.regs/bytesPerStep
	m.planMemoization(wantGroups)
	m.scheduleCheck()
}

func (m *Matcher) scheduleCheck() {
	m.nextCheck = min(m.steps+checkInterval, m.limit, m.memo.startAt)
}

// check enforces the limits, and starts memoization when it is due.
func (m *Matcher) check() error {
	if m.steps > m.limit || len(m.stack) > maxStack {
		return ErrLimit
	}
	if m.steps > m.memo.startAt {
		if err := m.startMemoization(); err != nil {
			return err
		}
	}
	m.yieldIfDue()
	m.scheduleCheck()
	return nil
}
