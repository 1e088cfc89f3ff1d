package screen

// This file shows that a long request is still running, where the amount of work is not known.

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// quietPeriod is how long an activity may take before it is shown. Most checks end sooner.
const quietPeriod = 2 * time.Second

// ShowElapsed keeps a line with an activity and its duration on standard error, if that is a terminal. The caller must call stop before
// it prints anything else.
func (s *Screen) ShowElapsed(activity string) (stop func()) {
	if !IsTerminal(s.Stderr) {
		return func() {}
	}
	return printElapsed(s.Stderr, activity)
}

// printElapsed rewrites the line each second, until stop erases it.
func printElapsed(terminal io.Writer, activity string) (stop func()) {
	const eraseLine = "\r\x1b[K"
	start := time.Now()
	stopCh := make(chan struct{})
	var printer sync.WaitGroup
	printer.Go(func() {
		select {
		case <-stopCh:
			return
		case <-time.After(quietPeriod):
		}
		defer fmt.Fprint(terminal, eraseLine)
		for {
			fmt.Fprintf(terminal, "%s%s: %v", eraseLine, activity, time.Since(start).Round(time.Second))
			select {
			case <-stopCh:
				return
			case <-time.After(time.Second):
			}
		}
	})
	return func() {
		close(stopCh)
		printer.Wait()
	}
}
