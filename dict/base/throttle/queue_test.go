package throttle_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/throttle"
)

// TestQueue_Blocked ensures that a blocked job delays no caller, that the waiting jobs keep their order, and that a loss is reported.
func TestQueue_Blocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var events []string
		queue := throttle.NewQueue(2, func(dropped int) { events = append(events, fmt.Sprint("lost ", dropped)) })
		unblockCh := make(chan struct{})
		queue.Add(func() { <-unblockCh })
		synctest.Wait()
		for i := range 5 {
			queue.Add(func() { events = append(events, fmt.Sprint("job ", i)) })
		}

		close(unblockCh)
		queue.Close(time.Second)
		queue.Add(func() { t.Error("a job ran after Close") })
		if want := []string{"job 0", "job 1", "lost 3"}; !slices.Equal(events, want) {
			t.Errorf("got %q, want %q", events, want)
		}
	})
}

// TestQueue_CloseGivesUp ensures that a blocked job does not keep a process from exiting.
func TestQueue_CloseGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := throttle.NewQueue(1, func(int) {})
		unblockCh := make(chan struct{})
		defer close(unblockCh)
		queue.Add(func() { <-unblockCh })

		began := time.Now()
		queue.Close(time.Second)
		if took := time.Since(began); took != time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}
