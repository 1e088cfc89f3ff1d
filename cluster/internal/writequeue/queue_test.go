package writequeue

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"postraft/fsm"
)

var errImpatient = errors.New("the caller has given up")

func opWrite(bytes int) *Write {
	return &Write{Ops: []fsm.Op{{Table: "t"}}, Bytes: bytes, Deadline: time.Now().Add(time.Minute)}
}

func commandWrite() *Write {
	return &Write{Command: &fsm.Command{Body: &fsm.Drop{Table: "t"}}, Deadline: time.Now().Add(time.Minute)}
}

func mustAdd(t *testing.T, q *Queue, writes ...*Write) {
	t.Helper()
	for _, w := range writes {
		if err := q.Add(w); err != nil {
			t.Fatal(err)
		}
	}
}

func hasEnded(w *Write) bool {
	select {
	case <-w.Ended():
		return true
	default:
		return false
	}
}

// TestQueue_Batches ensures that ops share a batch up to its size limit, in their order, and that a command is always alone.
func TestQueue_Batches(t *testing.T) {
	batches := [][]*Write{
		{opWrite(1), opWrite(1)},
		{commandWrite()},
		{commandWrite()},
		{opWrite(1), opWrite(maxBatchBytes - 1)},
		{opWrite(1)},
		{opWrite(2 * maxBatchBytes)},
	}
	q := New()
	mustAdd(t, q, slices.Concat(batches...)...)
	for i, want := range batches {
		q.BeginBatch()
		if got := q.currentBatchLocked(); !slices.Equal(got, want) {
			t.Fatalf("batch %d is %v, want %v", i, got, want)
		}
		q.EndBatch(Outcome{State: Refused})
	}
	if bytes, _ := q.Load(); bytes != 0 {
		t.Errorf("the empty queue has %d bytes", bytes)
	}
}

// TestQueue_Results ensures that a write gets the result of its own op, even if an earlier write of the batch was given up.
func TestQueue_Results(t *testing.T) {
	q := New()
	abandoned, kept, late := opWrite(1), opWrite(1), opWrite(1)
	mustAdd(t, q, abandoned, kept)
	q.BeginBatch()
	mustAdd(t, q, late)
	q.GiveUp(abandoned, errImpatient)
	statuses := []fsm.OpStatus{0, 1}
	q.EndBatch(Outcome{State: Done, Result: fsm.Result{Status: fsm.Applied, Ops: statuses}})
	q.GiveUp(kept, errImpatient) // This comes too late to count.

	if o := abandoned.Outcome(); o.State != Sent || !errors.Is(o.Cause, errImpatient) {
		t.Errorf("the abandoned write: %+v", o)
	}
	if o := kept.Outcome(); !hasEnded(kept) || o.State != Done || o.Cause != nil || !slices.Equal(o.Result.Ops, statuses[1:]) {
		t.Errorf("the other write of the batch: %+v", o)
	}
	if hasEnded(late) {
		t.Error("a write that was not in the batch has ended")
	}
}

// TestQueue_NoEffect ensures that the writes of a batch without effect are sent again, except those that were given up meanwhile.
func TestQueue_NoEffect(t *testing.T) {
	q := New()
	abandoned, kept := opWrite(1), opWrite(1)
	mustAdd(t, q, abandoned, kept)
	q.BeginBatch()
	q.EndBatch(Outcome{State: Waiting})
	q.GiveUp(abandoned, errImpatient)

	if o := abandoned.Outcome(); o.State != Waiting {
		t.Errorf("the abandoned write: %+v", o)
	}
	command, _ := q.BeginBatch()
	if ops := command.Body.(*fsm.Write).Ops; len(ops) != 1 || hasEnded(kept) {
		t.Errorf("the next batch has %d ops, and its write has ended: %v", len(ops), hasEnded(kept))
	}
}

// TestQueue_Stalled ensures that the queue makes probes after an unanswered write, and only until a leader answers.
func TestQueue_Stalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		added := time.Now()
		mustAdd(t, q, opWrite(1))
		q.BeginBatch()
		time.Sleep(time.Second)
		q.EndBatch(Outcome{State: Sent})
		if _, since := q.Load(); !since.Equal(added) {
			t.Errorf("stalled since %v, want %v", since, added)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := q.WaitForBatch(ctx); err != nil {
			t.Fatalf("no probe is due: %v", err)
		}
		q.BeginBatch()
		q.EndBatch(Outcome{State: Done})
		if err := q.WaitForBatch(ctx); err == nil {
			t.Error("a batch is due after the probe was answered")
		}
	})
}

// TestQueue_Limits ensures that the queue rejects a write that exceeds its memory, or that has no time left.
func TestQueue_Limits(t *testing.T) {
	q := New()
	if err := q.Add(&Write{Deadline: time.Now()}); !errors.Is(err, ErrNoTimeLeft) {
		t.Errorf("got %v, want %v", err, ErrNoTimeLeft)
	}
	mustAdd(t, q, opWrite(maxQueueBytes))
	if err := q.Add(opWrite(1)); !errors.Is(err, ErrFull) {
		t.Errorf("got %v, want %v", err, ErrFull)
	}
}
