package tables_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// latencies are sorted.
type latencies []time.Duration

func (l latencies) median() time.Duration { return l[len(l)/2] }

func (l latencies) String() string {
	return fmt.Sprintf("%d with a median of %v, the slowest %v", len(l), l.median(), l[len(l)-1])
}

// measure runs an action at least once, and until done reports true.
func measure(done func() bool, action func()) latencies {
	var all latencies
	for len(all) == 0 || !done() {
		began := time.Now()
		action()
		all = append(all, time.Since(began))
	}
	slices.Sort(all)
	return all
}

// TestExpiry_Many ensures that entries which expire in the same second are all removed, and that lookups and writes go on
// meanwhile.
func TestExpiry_Many(t *testing.T) {
	testkit.Slow(t)
	expireTogether(t, testkit.Size(5000, 100_000), testkit.Size(2*time.Second, 8*time.Second))
}

// BenchmarkExpiry_Many fails if the expiry of 100,000 entries is slow, or delays writes.
func BenchmarkExpiry_Many(b *testing.B) {
	for b.Loop() {
		took, writeDelay := expireTogether(b, 100_000, 8*time.Second)
		if took > 2*time.Second || writeDelay > 25*time.Millisecond {
			b.Errorf("the expiry took %v, and delayed the median write by %v", took, writeDelay)
		}
	}
}

// expireTogether imports entries with one lifetime, and reads and writes until they are gone. It returns how long their removal took,
// and what it added to the median write.
func expireTogether(t testing.TB, size int, lifetime time.Duration) (took, writeDelay time.Duration) {
	// Further nodes would compete for the same processors.
	leader := on(newCluster(t, 1).Leader())

	expires := time.Now().Add(lifetime).Truncate(time.Second)
	var text strings.Builder
	text.WriteString("key,value,expires\n")
	for i := range size {
		fmt.Fprintf(&text, "user%d@example.com,deputy@example.com,%s\n", i, expires.Format(time.RFC3339))
		if i%2 == 0 {
			fmt.Fprintf(&text, "user%d@example.com,owner@example.com,\n", i)
		}
	}
	execute(t, leader, importOp(t, "t.csv", text.String(), tables.ImportOptions{}))

	writes := 0
	write := func() {
		writes++
		execute(t, leader, writeOp("other", fmt.Sprint(writes), tables.Details{}))
	}
	isOver := func() bool {
		return currentTable(leader).TemporaryLen() == 0 || time.Since(expires) > testkit.Patience
	}
	before := measure(func() bool { return time.Now().After(expires) }, write)

	lookupCh := make(chan latencies)
	go func() {
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		lookupCh <- measure(func() bool { <-pace.C; return isOver() }, func() {
			if _, found, err := leader.FSM().State().Lookup("t", []byte("user0@example.com")); !found || err != nil {
				t.Errorf("a covered entry is not found: %v", err)
			}
		})
	}()
	during := measure(isOver, write)
	took = time.Since(expires)
	lookup := <-lookupCh

	if got := currentTable(leader).Len(); got != size/2+1 {
		t.Errorf("%d entries are left, want %d", got, size/2+1)
	}
	t.Logf("%d entries expired in %v\nwrites before: %v\nwrites meanwhile: %v\nlookups: %v", size, took, before, during, lookup)
	return took, during.median() - before.median()
}
