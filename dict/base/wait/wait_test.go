package wait_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/wait"
)

// TestSleep_EndsWithContext ensures that Sleep takes its whole time, unless the context ends first.
func TestSleep_EndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, want := range []time.Duration{2 * time.Second, time.Second, 0} {
			began := time.Now()
			isComplete := wait.Sleep(ctx, 2*time.Second)
			if got := time.Since(began); got != want || isComplete != (want == 2*time.Second) {
				t.Errorf("slept for %v and returned %t, want %v", got, isComplete, want)
			}
		}
	})
}

// TestLock_WaiterGivesUp ensures that a waiter gets the cause of its context, and that the lock still passes to the next waiter.
func TestLock_WaiterGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := wait.NewLock()
		if err := lock.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(2*time.Second, lock.Release)

		tooSlow := errors.New("too slow")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, tooSlow)
		defer cancel()
		if err := lock.Acquire(ctx); !errors.Is(err, tooSlow) {
			t.Errorf("while the lock is held: %v, want %v", err, tooSlow)
		}
		if err := lock.Acquire(t.Context()); err != nil {
			t.Errorf("after the release: %v", err)
		}
	})
}

// TestWake_NeverBlocks ensures that signals which nobody has received yet become one.
func TestWake_NeverBlocks(t *testing.T) {
	wakeCh := make(chan struct{}, 1)
	wait.Wake(wakeCh)
	wait.Wake(wakeCh)
	if len(wakeCh) != 1 {
		t.Errorf("%d signals are pending, want 1", len(wakeCh))
	}
}
