package sourcesync

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// The order of a key's values matters, so a sync must apply a change that consists only of a new
// order: somebody may have swapped the primary and the backup relay. But SQL without ORDER BY and
// some LDAP servers return the same values in another order each time, and that must not create a
// new version at every sync. The difference is whether the new order is repeatable.
const (
	// stableReadings is the number of consecutive readings after which an order is certain. Two
	// values in random order pass for it once in a million times.
	stableReadings = 20

	// confirmationTime limits the additional readings of one sync. There is at least one.
	confirmationTime = 3 * time.Second
)

// An orderTracker remembers the keys of one table whose values have no stable order. It is safe for
// concurrent use, and its zero value knows of none.
type orderTracker struct {
	mu       sync.Mutex // guards unstable; held while the source is read again
	unstable map[string]*orderStreak
}

// An orderStreak counts the consecutive readings that had the same order, which is not the table's.
type orderStreak struct {
	value    string
	readings int
}

// An orderCheck has what orderTracker.settle needs to know about one sync.
type orderCheck struct {
	table    *packed.Table
	reading  dict.Content
	readTime time.Duration // how long the reading took
	reread   func() (dict.Content, error)

	// thorough also reads the source again for keys that are known to be unstable. An operator who
	// has just added ORDER BY then sees the effect at once.
	thorough bool
}

// settle returns the entries to import. These are the entries of the reading, except that a key keeps
// the table's value if only the order of its values has changed, and that order is not repeatable.
func (t *orderTracker) settle(ctx context.Context, check orderCheck) (iter.Seq2[[]byte, []byte], error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	reordered := findReordered(check.table, check.reading)
	t.countStreaksLocked(check.table, reordered)

	candidates := map[string]string{}
	for key, value := range reordered {
		if t.unstable[key] == nil || check.thorough {
			candidates[key] = value
		}
	}
	if err := t.confirmLocked(ctx, check, candidates); err != nil {
		return nil, err
	}

	kept := map[string]bool{}
	for key := range reordered {
		streak := t.unstable[key]
		if streak != nil && streak.readings < stableReadings {
			kept[key] = true
		} else {
			delete(t.unstable, key)
		}
	}
	return withTableValues(check.reading, check.table, kept), nil
}

// countStreaksLocked updates the unstable keys after the first reading of a sync.
func (t *orderTracker) countStreaksLocked(table *packed.Table, reordered map[string]string) {
	if t.unstable == nil {
		t.unstable = map[string]*orderStreak{}
	}
	for key, streak := range t.unstable {
		_, exists := table.Get([]byte(key))
		value, isReordered := reordered[key]
		switch {
		case !exists:
			delete(t.unstable, key)
		case !isReordered:
			*streak = orderStreak{}
		case value == streak.value:
			streak.readings++
		default:
			*streak = orderStreak{value: value, readings: 1}
		}
	}
}

// confirmLocked reads the source again, and marks the candidates whose values then differ as unstable.
func (t *orderTracker) confirmLocked(ctx context.Context, check orderCheck, candidates map[string]string) error {
	end := time.Now().Add(confirmationTime)
	for readings := 1; readings < stableReadings && len(candidates) > 0; readings++ {
		if readings > 1 && time.Now().Add(check.readTime).After(end) {
			break
		}
		// An unconfirmed order is better than a sync that never finishes in time.
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*check.readTime {
			break
		}

		again, err := check.reread()
		if err != nil {
			return err
		}
		for key, value := range again.All() {
			expected, isCandidate := candidates[string(key)]
			if !isCandidate {
				continue
			}
			if string(value) != expected {
				t.unstable[string(key)] = &orderStreak{}
				delete(candidates, string(key))
			} else if streak := t.unstable[string(key)]; streak != nil {
				streak.readings++
			}
		}
	}
	return nil
}

// findReordered returns the entries of a source that differ from the table only in the order of
// their values.
func findReordered(table *packed.Table, reading dict.Content) map[string]string {
	reordered := map[string]string{}
	for key, value := range reading.All() {
		if bytes.IndexByte(value, ',') < 0 {
			continue
		}
		current, _ := table.Get(key)
		if len(current) != len(value) || bytes.Equal(current, value) {
			continue
		}
		if slices.EqualFunc(sortedValues(current), sortedValues(value), bytes.Equal) {
			reordered[string(key)] = string(value)
		}
	}
	return reordered
}

func sortedValues(list []byte) [][]byte {
	return slices.SortedFunc(bytes.SplitSeq(list, []byte(",")), bytes.Compare)
}

// withTableValues yields the entries of a source, with the table's values for the given keys.
func withTableValues(reading dict.Content, table *packed.Table, keys map[string]bool) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for key, value := range reading.All() {
			if keys[string(key)] {
				value, _ = table.Get(key)
			}
			if !yield(key, value) {
				return
			}
		}
	}
}
