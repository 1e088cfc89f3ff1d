package budget

import (
	"errors"
	"sync"
)

// step is how far work may grow before the budget is asked again. It is also what any work gets for free.
const step = 64 << 10

var errReleased = errors.New("the work that has reserved this memory has ended")

// A Reservation is the share of one request or job in a Budget. It is safe for concurrent use.
//
// The first refusal is final: all later calls return the same error. A caller therefore learns from Err why its work has
// failed, even if the error has passed through a parser that describes it in its own words.
type Reservation struct {
	budget  *Budget
	owner   string
	request *Reservation // the first one among its siblings

	mu        sync.Mutex // guards the fields below
	wanted    claim
	unchecked int64 // bytes by which the work has grown since the budget was last asked
	hasClaim  bool
	released  bool
	err       error

	onShortage *shortageHandler // the newest one; see OnShortage
}

// A shortageHandler is an element of an immutable list, which siblings share.
type shortageHandler struct {
	free     func()
	previous *shortageHandler
}

// NewReservation returns an empty Reservation, which the caller must release. The reservations of one owner together get only
// a share of the budget. The empty owner may use all of it.
func (b *Budget) NewReservation(owner string) *Reservation {
	if b == nil {
		return nil
	}
	r := &Reservation{budget: b, owner: owner}
	r.request = r
	return r
}

// Sibling returns another empty Reservation for a step of the same request, which can release it before the request ends.
func (r *Reservation) Sibling() *Reservation {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return &Reservation{budget: r.budget, owner: r.owner, request: r.request, onShortage: r.onShortage}
}

// OnShortage adds a function that frees memory which this work may sacrifice. The function is called only if the work, or a later
// Sibling, would otherwise be refused because the heap is full. It must not use the Reservation. Nil adds nothing.
func (r *Reservation) OnShortage(free func()) {
	if r == nil || free == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onShortage = &shortageHandler{free: free, previous: r.onShortage}
}

// Reserve announces that the caller is about to allocate n bytes. They stay reserved until Release.
func (r *Reservation) Reserve(n int64) error {
	return r.grow(n, claim{reserved: n})
}

// Check reports that the work has allocated about n more bytes, and fails if the heap has outgrown the budget.
func (r *Reservation) Check(n int64) error {
	return r.grow(n, claim{})
}

// grow records that the work has grown by n bytes, and that it wants a claim that is larger by more.
func (r *Reservation) grow(n int64, more claim) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return r.err
	}
	if r.released {
		return errReleased
	}

	r.wanted = r.wanted.plus(more)
	r.unchecked += n
	if r.unchecked <= step {
		return nil
	}
	r.unchecked = 0
	err := r.budget.grant(r, r.wanted)
	if errors.Is(err, errHeapFull) && r.onShortage != nil {
		for handler := r.onShortage; handler != nil; handler = handler.previous {
			handler.free()
		}
		err = r.budget.grant(r, r.wanted)
	}
	if err != nil {
		return r.refuseLocked(err)
	}
	r.hasClaim = true
	return nil
}

func (r *Reservation) refuse(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refuseLocked(err)
}

// refuseLocked makes err the final answer. The claim ends at once, because the work is about to drop its memory, and its
// competitors should not be refused as well.
func (r *Reservation) refuseLocked(err error) error {
	r.err = err
	r.budget.recordRefusal(r.owner, err)
	r.endClaimLocked()
	return err
}

// Err returns the refusal, or nil if there has been none.
func (r *Reservation) Err() error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Release returns everything to the budget. Later requests for memory fail, which stops work that has been abandoned.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.released = true
	r.endClaimLocked()
}

func (r *Reservation) endClaimLocked() {
	if r.hasClaim {
		r.budget.release(r)
		r.hasClaim = false
	}
}
