package cachebuffer_test

import (
	"fmt"
	"testing"
)

// These are values of verify(8).
const (
	valid      = "0:0:17:250 ok"
	refreshing = "0:18:17:250 ok"
	rejected   = "2:0:17:550 no"
	deferred   = "1:0:17:connection refused"
	inProgress = "3:17:0:in progress"
)

func (r *relay) catchUp() {
	r.isStale = false
	r.catchUps++
}

// flood writes more entries than the buffer holds.
func (r *relay) flood(value string) {
	for i := range 5000 {
		r.update(fmt.Sprint(value, i), value)
	}
}

// TestBuffer_SharedRefusals ensures that a refusal in the raft table is not read and displaces nothing, but can be cleaned up.
func TestBuffer_SharedRefusals(t *testing.T) {
	for _, refusal := range []string{rejected, "2:18:17:550 no", deferred, inProgress} {
		r := newRelay(t)
		r.committed["old"] = refusal
		r.committed["good"] = refreshing
		r.wantLookup("old", missing)
		r.wantLookup("good", refreshing)

		r.update("ours", valid)
		r.committed["ours"] = refusal
		r.wantLookup("ours", valid)

		if found, err := r.buffer.DeleteIf(table, []byte("old"), []byte(refusal)); !found || err != nil {
			t.Fatalf("deletion of %s: %v, %v", refusal, found, err)
		}
		r.wantBatch(r.buffer.BeginDeletions(), "old="+refusal)
	}
}

// TestBuffer_ValidElsewhere ensures that another relay's "valid" ends a rejection.
func TestBuffer_ValidElsewhere(t *testing.T) {
	r := newRelay(t)
	r.update("address", rejected)
	r.committed["address"] = valid
	r.wantLookup("address", valid)
	r.wantEmptyBuffer()
}

// TestBuffer_FloodOfRejections ensures that rejections and other entries do not starve each other.
func TestBuffer_FloodOfRejections(t *testing.T) {
	r := newRelay(t)
	r.update("verified", valid)
	r.update("first", rejected)
	r.flood(rejected)
	r.wantLookup("verified", valid)
	r.wantLookup("first", missing)
	if counts := r.buffer.Counts(); counts.Dropped != 0 || counts.Waiting != 1 || counts.Bytes > 1<<20 {
		t.Errorf("got %+v", counts)
	}

	r.flood(valid)
	r.update("last", rejected)
	r.update("client", "passed")
	r.wantLookup("last", rejected)
}

// TestBuffer_CatchUp ensures that a relay forgets its refusals when it has caught up, and not before. Later ones count again.
func TestBuffer_CatchUp(t *testing.T) {
	for _, refusal := range []string{rejected, deferred, inProgress} {
		r := newRelay(t)
		r.isStale = true
		r.update("address", refusal)
		r.update("verified", valid)
		r.wantLookup("address", refusal)

		r.catchUp()
		r.wantLookup("address", missing)
		r.wantBatch(r.buffer.BeginUpdates(), "verified="+valid)
		r.update("address", inProgress)
		r.update("address", refusal)
		r.wantLookup("address", refusal)
	}
}

// TestBuffer_ChangedTables ensures that a change of the tables discards an unsent "valid" only if the relay was stale.
func TestBuffer_ChangedTables(t *testing.T) {
	for name, test := range map[string]struct {
		event func(*relay)
		want  []string
	}{
		"healthy":     {event: func(*relay) {}, want: []string{"client=passed", "address=" + valid}},
		"catching up": {event: func(r *relay) { r.isStale = true }, want: []string{"client=passed"}},
		"caught up":   {event: (*relay).catchUp, want: []string{"client=passed"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t)
			r.update("client", "passed")
			r.update("address", valid)
			r.tablesVersion++
			test.event(r)
			r.wantBatch(r.buffer.BeginUpdates(), test.want...)
		})
	}
}

// TestBuffer_LateResult ensures that the result of a probe with outdated aliases is discarded even if it arrives after the catch-up.
func TestBuffer_LateResult(t *testing.T) {
	for _, result := range []string{valid, rejected} {
		r := newRelay(t)
		r.isStale = true
		r.update("address", inProgress)
		r.tablesVersion++
		r.catchUp()

		r.wantLookup("address", missing) // verify(8) reads an address before it stores a rejection.
		r.update("address", result)
		r.wantLookup("address", missing)
		r.wantBatch(r.buffer.BeginUpdates())
	}
}

// TestBuffer_OverlappingProbes ensures that a second probe, which starts after the catch-up, does not vouch for the result of the first.
func TestBuffer_OverlappingProbes(t *testing.T) {
	for outdated, current := range map[string]string{valid: rejected, rejected: valid} {
		r := newRelay(t)
		r.isStale = true
		r.update("address", inProgress)
		r.tablesVersion++
		r.catchUp()
		r.update("address", inProgress)
		r.wantLookup("address", inProgress)

		r.update("address", outdated)
		r.wantLookup("address", missing)
		r.wantBatch(r.buffer.BeginUpdates())
		r.update("address", current)
		r.wantLookup("address", current)
	}
}

// TestBuffer_ForgetAddresses ensures that all spellings of an address are forgotten, and that only a rejection is reported.
func TestBuffer_ForgetAddresses(t *testing.T) {
	address := [][]byte{[]byte("Änn@example.com")}
	spellings := []string{"Änn@example.com", "änn@example.com", "ÄNN@Example.COM"}
	for _, value := range []string{rejected, deferred, inProgress} {
		r := newRelay(t)
		r.update("bob@example.com", rejected)
		for _, spelling := range spellings {
			r.update(spelling, value)
		}
		if r.buffer.ForgetAddresses("other table", address) {
			t.Error("the address was found in another table")
		}
		rejections := r.buffer.Rejections(table, address)
		for _, spelling := range spellings {
			if isListed := rejections[spelling] == value; isListed != (value == rejected) {
				t.Errorf("%s: the rejections are %v", value, rejections)
			}
			r.wantLookup(spelling, value)
		}
		if got := r.buffer.ForgetAddresses(table, address); got != (value == rejected) {
			t.Errorf("%s: got %v", value, got)
		}
		for _, spelling := range spellings {
			r.wantLookup(spelling, missing)
		}
		r.wantLookup("bob@example.com", rejected)
	}
}
