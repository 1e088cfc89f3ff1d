package history

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"
)

// maxThinnedKeys is the largest number of keys for which eviction.thin spares changes. A writer of more keys is a bulk writer,
// and comparing its keys would delay the writes that wait for the eviction.
const maxThinnedKeys = 4096

// An eviction says how much to evict from which records. The heaviest writers lose records first, each in the tables where it
// has the most, and there the oldest. Nobody is cut below the size of a writer who loses nothing, apart from rounding to whole
// log entries and from thin.
type eviction struct {
	classes   []class
	need      int64     // bytes to free
	byWriter  bool      // otherwise all records count as those of one writer
	oldBefore time.Time // a writer loses its records from before this time first, in any table; zero means none

	// thin makes a writer lose the older half of its records in a table, but spares the first and the last change of each key if
	// the changes between them free enough.
	thin bool
}

// A writer is who the history charges for a record: a token on any node, or else one way on one node.
type writer struct {
	token string
	node  string
	way   Way
}

func writerOf(r *Record) writer {
	if r.Token != "" {
		return writer{token: r.Token}
	}
	return writer{node: r.Node, way: r.Way}
}

// An account holds the evictable records of one writer.
type account struct {
	writer      writer
	size        int64
	old, recent []*share // see eviction.oldBefore
}

// A share holds evictable records of one writer in one table.
type share struct {
	table *tableHistory
	size  int64
	steps []step // oldest first
}

// A step holds the evictable records of one log entry in one table. They are evicted together, so that an undo never takes a
// part of a change for all of it.
type step struct {
	first, end int   // positions in the table's records, between which there may also be records of other classes
	size       int64 // bytes
	generation int   // how often the whole table was replaced before
}

// A planner chooses the victims of an eviction.
type planner struct {
	eviction
	history *History
	victims victims
}

// evictLocked frees at least e.need bytes, or else evicts all records of e.classes.
func (h *History) evictLocked(e eviction) {
	p := &planner{eviction: e, history: h, victims: victims{}}
	accounts := p.accounts()
	slices.SortFunc(accounts, func(a, b *account) int {
		return cmp.Or(
			cmp.Compare(b.size, a.size),
			cmp.Compare(a.writer.token, b.writer.token),
			cmp.Compare(a.writer.node, b.writer.node),
			cmp.Compare(a.writer.way, b.writer.way))
	})
	cutLargest(accounts, e.need, func(a *account) int64 { return a.size }, p.cutAccount)
	h.removeLocked(p.victims)
}

// cutLargest frees need bytes by cutting the largest parts down to a common level, and returns how many it has freed. parts
// must be sorted by descending size. cut must free at least the bytes that it is asked for, and returns how many it has freed.
func cutLargest[T any](parts []T, need int64, size func(T) int64, cut func(T, int64) int64) int64 {
	level, sum := int64(0), int64(0)
	for i, part := range parts {
		sum += size(part)
		level = max(0, (sum-need)/int64(i+1))
		if i+1 < len(parts) && level >= size(parts[i+1]) {
			break
		}
	}
	freed := int64(0)
	for _, part := range parts {
		wanted := min(size(part)-level, need-freed)
		if wanted <= 0 {
			break
		}
		freed += cut(part, wanted)
	}
	return freed
}

func (p *planner) isEvictable(t *tableHistory, r *Record) bool {
	return slices.Contains(p.classes, p.history.classOfLocked(t, r))
}

// accounts returns the evictable records by writer and table, in no particular order.
func (p *planner) accounts() []*account {
	accounts := map[writer]*account{}
	for _, t := range p.history.tables {
		for s := range p.steps(t) {
			r := &t.records[s.first]
			var w writer
			if p.byWriter {
				w = writerOf(r)
			}
			a := accounts[w]
			if a == nil {
				a = &account{writer: w}
				accounts[w] = a
			}
			a.size += s.size
			if !p.oldBefore.IsZero() && r.Time.Before(p.oldBefore) {
				a.old = addStep(a.old, t, s)
			} else {
				a.recent = addStep(a.recent, t, s)
			}
		}
	}
	return slices.Collect(maps.Values(accounts))
}

// steps yields the evictable records of a table, oldest first.
func (p *planner) steps(t *tableHistory) iter.Seq[step] {
	return func(yield func(step) bool) {
		var current step
		generation := 0
		for i := range t.records {
			r := &t.records[i]
			if p.isEvictable(t, r) {
				if current.size == 0 {
					current = step{first: i, generation: generation}
				}
				current.end = i + 1
				current.size += r.size()
			}
			if r.Whole {
				generation++
			}
			endsEntry := i == len(t.records)-1 || t.records[i+1].Index != r.Index
			if endsEntry && current.size > 0 {
				if !yield(current) {
					return
				}
				current = step{}
			}
		}
	}
}

// addStep adds a step to the share of its table. All steps of one table must be added before those of the next.
func addStep(shares []*share, t *tableHistory, s step) []*share {
	if len(shares) == 0 || shares[len(shares)-1].table != t {
		shares = append(shares, &share{table: t})
	}
	last := shares[len(shares)-1]
	last.size += s.size
	last.steps = append(last.steps, s)
	return shares
}

func (p *planner) cutAccount(a *account, need int64) int64 {
	freed := p.cutShares(a.old, need)
	if freed < need {
		freed += p.cutShares(a.recent, need-freed)
	}
	return freed
}

func (p *planner) cutShares(shares []*share, need int64) int64 {
	oldest := func(s *share) uint64 { return s.table.records[s.steps[0].first].Index }
	slices.SortFunc(shares, func(a, b *share) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(oldest(a), oldest(b)), cmp.Compare(a.table.name, b.table.name))
	})
	return cutLargest(shares, need, func(s *share) int64 { return s.size }, p.cutShare)
}

func (p *planner) cutShare(s *share, need int64) int64 {
	if !p.thin {
		return p.choose(s.table, oldestSteps(s.steps, need))
	}
	older := oldestSteps(s.steps, max(need, s.size/2))
	spared, ok := s.firstAndLastChanges()
	if !ok {
		return p.choose(s.table, older)
	}
	var between []step
	for i, candidate := range older {
		if !spared[i] {
			between = append(between, candidate)
		}
	}
	if sizeOfSteps(between) >= need {
		return p.choose(s.table, between)
	}
	return p.choose(s.table, older)
}

// firstAndLastChanges reports for each step whether it has the first or the last change of a key. With the first change, the
// table before a series of edits can still be rebuilt. With the last one, the key can still be undone. ok is false if
// there are more than maxThinnedKeys.
func (s *share) firstAndLastChanges() (found []bool, ok bool) {
	found = make([]bool, len(s.steps))
	lastStep := map[string]int{} // by key
	for i, current := range s.steps {
		for _, r := range s.table.records[current.first:current.end] {
			previous, seen := lastStep[string(r.Key)]
			if r.Whole || !seen || s.steps[previous].generation != current.generation {
				found[i] = true
			}
			lastStep[string(r.Key)] = i
			if len(lastStep) > maxThinnedKeys {
				return nil, false
			}
		}
	}
	for _, i := range lastStep {
		found[i] = true
	}
	return found, true
}

// oldestSteps returns the fewest oldest steps that take size bytes.
func oldestSteps(steps []step, size int64) []step {
	count := 0
	for count < len(steps) && size > 0 {
		size -= steps[count].size
		count++
	}
	return steps[:count]
}

func sizeOfSteps(steps []step) int64 {
	size := int64(0)
	for _, s := range steps {
		size += s.size
	}
	return size
}

// choose makes the records of steps victims, and returns their size.
func (p *planner) choose(t *tableHistory, steps []step) int64 {
	evicted := p.victims.of(t)
	for _, s := range steps {
		for i := s.first; i < s.end; i++ {
			if p.isEvictable(t, &t.records[i]) {
				evicted[i] = true
			}
		}
	}
	return sizeOfSteps(steps)
}
