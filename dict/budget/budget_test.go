package budget_test

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"postraft/dict/budget"
)

const mb = 1 << 20

// newBudget returns a budget of 100 MB for a process whose heap has the size that inUse points to.
func newBudget(inUse *int64) *budget.Budget {
	return budget.New(budget.Config{
		Limit: 100 * mb,
		InUse: func() int64 { return *inUse },
	})
}

func wantGranted(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

func wantRefused(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("%s: got %v, want a refusal", what, err)
	}
}

// TestBudget_Reservations ensures that reservations count together with the heap until they are released.
func TestBudget_Reservations(t *testing.T) {
	b := newBudget(new(int64(40 * mb)))
	first, second := b.NewReservation(""), b.NewReservation("")
	wantGranted(t, "50 of 60 free", first.Reserve(50*mb))
	wantRefused(t, "20 of 10 free", second.Reserve(20*mb))
	wantRefused(t, "the recorded refusal", b.LastRefusal().Err)

	first.Release()
	wantRefused(t, "a reservation that was refused before", second.Reserve(1))
	wantGranted(t, "55 of 60 free", b.NewReservation("").Reserve(55*mb))
	if first.Reserve(mb) == nil {
		t.Error("a released reservation has grown")
	}
}

// TestBudget_SmallWorkIsFree ensures that an exhausted budget admits small requests, and stops a reader that goes on.
func TestBudget_SmallWorkIsFree(t *testing.T) {
	b := newBudget(new(int64(200 * mb)))
	wantGranted(t, "a small reply", b.NewReservation("a").ReserveReply([]byte("key"), make([]byte, 1000)))

	read, err := io.Copy(io.Discard, b.NewReservation("").Reader(strings.NewReader(strings.Repeat("x", mb)), 0))
	wantRefused(t, "a large body", err)
	if read > mb/8 {
		t.Errorf("%d bytes were read before the refusal", read)
	}
}

// TestBudget_Shares ensures that one owner cannot take the memory of the others.
func TestBudget_Shares(t *testing.T) {
	b := newBudget(new(int64(0)))
	wantRefused(t, "more than half at once", b.NewReservation("a").Reserve(51*mb))

	upload := b.NewReservation("a").NewInput()
	wantGranted(t, "one large upload", upload.Add(60*mb))
	wantGranted(t, "20 beside it", b.NewReservation("a").Reserve(20*mb))
	wantRefused(t, "30 beside it", b.NewReservation("a").Reserve(10*mb))
	wantGranted(t, "another owner", b.NewReservation("b").Reserve(40*mb))
}

// TestBudget_Siblings ensures that the reservations of one request count as one request, and not as parallel ones.
func TestBudget_Siblings(t *testing.T) {
	b := newBudget(new(int64(0)))
	merge := b.NewReservation("a")
	upload := merge.NewInput()
	wantGranted(t, "an upload", upload.Add(30*mb))
	wantGranted(t, "the copy that it is merged into", merge.Sibling().Reserve(40*mb))
	wantRefused(t, "more than half in two steps", merge.Sibling().Reserve(11*mb))
	wantRefused(t, "a parallel request", b.NewReservation("a").Reserve(26*mb))
}

// TestInput_Limit ensures that entries end at the limit for one input, and that the consumer can tell.
func TestInput_Limit(t *testing.T) {
	memory := smallInputs()
	value := make([]byte, 1000)
	endless := func(yield func(key, value []byte) bool) {
		for yield([]byte("key"), value) {
		}
	}
	count := 0
	for range memory.Entries(endless) {
		count++
	}
	wantRefused(t, "endless entries", memory.Err())
	if count < 1000 || count > 1100 {
		t.Errorf("%d entries of 1 kB have passed a limit of 1 MB", count)
	}
}

// TestBudget_Garbage ensures that the real heap counts, and that garbage does not.
func TestBudget_Garbage(t *testing.T) {
	b := budget.New(budget.Config{Limit: 64 * mb})
	held := make([]byte, 40*mb)
	wantRefused(t, "30 beside 40 in use", b.NewReservation("").Reserve(30*mb))
	runtime.KeepAlive(held)
	wantGranted(t, "30 beside 40 of garbage", b.NewReservation("").Reserve(30*mb))
}

// TestReservation_OnShortage ensures that work sacrifices memory only if the heap is too full for it, and then continues.
func TestReservation_OnShortage(t *testing.T) {
	inUse := int64(90 * mb)
	b := newBudget(&inUse)
	newReservation := func(owner string) *budget.Reservation {
		memory := b.NewReservation(owner)
		memory.OnShortage(func() { inUse = 40 * mb })
		memory.OnShortage(func() {}) // It frees nothing, and must not displace the first.
		return memory
	}

	wantGranted(t, "5 of 10 free", newReservation("").Reserve(5*mb))
	wantRefused(t, "more than the share of a token", newReservation("token").Reserve(51*mb))
	if inUse != 90*mb {
		t.Fatal("memory was sacrificed without need")
	}
	wantGranted(t, "30 for a later step", newReservation("").Sibling().Reserve(30*mb))
	if refusal := b.LastRefusal(); refusal.Owner != "token" {
		t.Errorf("the shortage is recorded as a refusal: %v", refusal.Err)
	}
	wantRefused(t, "30 of 25 free", newReservation("").Reserve(30*mb))
}
