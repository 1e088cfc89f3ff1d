package screen

// This file shows that a long request is still running, where the amount of work is not known.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"postraft/dict/base/wait"
)

// quietPeriod is how long an activity may take before it is shown. Most checks end sooner.
const quietPeriod = 2 * time.Second

// ShowElapsed keeps a line with an activity and its duration on standard error, if that is a terminal. It is for a request whose amount of
// work is not known. The caller must call stop before it prints anything but a warning.
func (s *Screen) ShowElapsed(activity string) (stop func()) {
	if !IsTerminal(s.Stderr) {
		return func() {}
	}
	return s.printElapsed(activity)
}

// printElapsed rewrites the line each second, until stop erases it.
func (s *Screen) printElapsed(activity string) (stop func()) {
	start := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var printer sync.WaitGroup
	printer.Go(func() {
		for pause := quietPeriod; wait.Sleep(ctx, pause); pause = time.Second {
			elapsed := time.Since(start).Round(time.Second)
			s.status.draw(func() { fmt.Fprintf(s.Stderr, "%s%s: %v", eraseLine, activity, elapsed) })
		}
		s.status.erase(s.Stderr)
	})
	return func() {
		cancel()
		printer.Wait()
	}
}
