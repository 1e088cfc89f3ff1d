// Package budget keeps the memory of a process below a limit, by refusing the work that would exceed it.
//
// A Budget does not keep books on tables, history or caches. It reads the size of the heap, which includes all of them. Each
// request or background job has a Reservation, through which it asks before it needs more memory:
//
//   - Memory that is allocated in one piece, such as an encoded reply, is announced with Reserve. It counts in addition to the
//     heap until the work ends.
//   - Memory that grows in small steps, such as a table that is being read, is reported to an Input. The heap shows it, so the
//     work continues for as long as there is room.
//
// The first 64 KiB of any work are free. Lookups, single writes and the status therefore work even if the budget is exhausted.
//
// A nil *Budget and a nil *Reservation are valid and refuse nothing, so commands share their parsers with the agent.
package budget

import (
	"errors"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// ErrExhausted means that work was refused for lack of memory, before it changed anything.
var ErrExhausted = errors.New("the memory budget is full")

// errHeapFull is the ErrExhausted that freeing memory can avoid, unlike that for the share of an owner.
var errHeapFull = fmt.Errorf("%w: the tables and the work in progress would need more", ErrExhausted)

// Fractions of the limit.
const (
	// largestShare is the fraction that one request of an owner may reserve.
	largestShare = 2

	// othersShare is the fraction that the requests of an owner may use besides the largest one. Of several large uploads,
	// one therefore succeeds.
	othersShare = 4

	// marginShare is the fraction that must be free after a forced collection. Without a margin, work that approaches the limit
	// would force a collection at every step.
	marginShare = 32
)

// Config is the configuration of a Budget.
type Config struct {
	// Limit is the number of bytes that the heap and all reservations may take together.
	Limit int64

	// CheckInput returns an error if one Input may not have this many bytes, whatever the free memory. Nil allows any size.
	CheckInput func(bytes int64) error

	// InUse returns the bytes that the process uses. Nil reads them from the Go runtime; only tests set it.
	InUse func() int64
}

// A Budget decides whether there is memory for more work. It is safe for concurrent use.
type Budget struct {
	config Config

	collectMu   sync.Mutex   // serializes forced collections
	collections atomic.Int64 // forced collections that have started

	mu          sync.Mutex // guards the fields below
	claims      map[*Reservation]claim
	reserved    int64 // the sum of claim.reserved
	lastRefusal Refusal
}

// A claim is what a Budget has granted to one Reservation.
type claim struct {
	reserved int64 // counts in addition to the heap
	input    int64 // is a part of the heap
}

func (c claim) plus(more claim) claim {
	return claim{reserved: c.reserved + more.reserved, input: c.input + more.input}
}

// A Refusal describes work that a Budget has refused.
type Refusal struct {
	Time  time.Time // zero if nothing has been refused
	Owner string
	Err   error
}

// New returns a Budget.
func New(config Config) *Budget {
	if config.InUse == nil {
		config.InUse = heapInUse
	}
	return &Budget{
		config: config,
		claims: map[*Reservation]claim{},
	}
}

// LastRefusal returns the most recent refusal.
func (b *Budget) LastRefusal() Refusal {
	if b == nil {
		return Refusal{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lastRefusal
}

// grant raises the claim of a reservation to wanted, or returns an ErrExhausted.
func (b *Budget) grant(r *Reservation, wanted claim) error {
	arrival := b.collections.Load()
	collectionMayHelp, err := b.tryGrant(r, wanted, 0)
	if !collectionMayHelp {
		return err
	}
	b.collectGarbage(arrival)
	_, err = b.tryGrant(r, wanted, b.config.Limit/marginShare)
	return err
}

// tryGrant is grant without a garbage collection. It leaves margin bytes free.
func (b *Budget) tryGrant(r *Reservation, wanted claim, margin int64) (collectionMayHelp bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.checkShareLocked(r, wanted); err != nil {
		return false, err
	}

	reserved := b.reserved - b.claims[r].reserved + wanted.reserved
	needed := b.config.InUse() + reserved + margin
	if needed > b.config.Limit {
		err := fmt.Errorf("%w than %s", errHeapFull, FormatSize(b.config.Limit))
		return reserved < b.config.Limit, err
	}
	b.claims[r] = wanted
	b.reserved = reserved
	return false, nil
}

// checkShareLocked returns an error if the owner of a reservation would leave too little for everybody else.
func (b *Budget) checkShareLocked(r *Reservation, wanted claim) error {
	if r.owner == "" {
		return nil
	}
	byRequest := map[*Reservation]claim{r.request: wanted}
	for other, granted := range b.claims {
		if other != r && other.owner == r.owner {
			byRequest[other.request] = byRequest[other.request].plus(granted)
		}
	}
	if most := b.config.Limit / largestShare; byRequest[r.request].reserved > most {
		return fmt.Errorf("%w: one request of a token may take at most %s", ErrExhausted, FormatSize(most))
	}

	var total, largest int64
	for _, claimed := range byRequest {
		size := claimed.reserved + claimed.input
		total += size
		largest = max(largest, size)
	}
	if most := b.config.Limit / othersShare; total-largest > most {
		return fmt.Errorf("%w: the parallel requests of one token may take at most %s", ErrExhausted, FormatSize(most))
	}
	return nil
}

// collectGarbage returns after a collection that has started since b.collections had the value arrival. All callers that wait
// at the same time share one.
func (b *Budget) collectGarbage(arrival int64) {
	b.collectMu.Lock()
	defer b.collectMu.Unlock()
	if b.collections.CompareAndSwap(arrival, arrival+1) {
		runtime.GC()
	}
}

// release ends the claim of a reservation.
func (b *Budget) release(r *Reservation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reserved -= b.claims[r].reserved
	delete(b.claims, r)
}

func (b *Budget) recordRefusal(owner string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastRefusal = Refusal{
		Time:  time.Now(),
		Owner: owner,
		Err:   err,
	}
}

// heapInUse returns the bytes of all objects and stacks, including the garbage that has not been collected yet.
func heapInUse() int64 {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
	}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// FormatSize formats a number of bytes for a message.
func FormatSize(bytes int64) string {
	return fmt.Sprintf("%.1f MB", float64(bytes)/(1<<20))
}
