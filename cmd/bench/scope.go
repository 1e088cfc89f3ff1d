package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
)

// A scope is to a scenario what a testing.T is to a test: it ends the processes that package kit has started, and takes that package's
// failures. For example, if an agent cannot be started, kit calls Fatal, and run returns that error.
//
// The steps of a scenario fail in the same way. Only what runs in another goroutine, is repeated until it succeeds, or may be left out
// returns an error.
type scope struct {
	testing.TB // is nil, because kit needs only the methods below

	ctx      context.Context
	cleanups []func()
	err      error
}

// run calls work, which may call Fatal, and then all cleanups. It returns all their errors.
func (s *scope) run(work func()) error {
	callUntilExit(work)
	for _, cleanup := range slices.Backward(s.cleanups) {
		callUntilExit(cleanup)
	}
	return s.err
}

// callUntilExit returns when f has returned or has called runtime.Goexit.
func callUntilExit(f func()) {
	var calling sync.WaitGroup
	calling.Go(f)
	calling.Wait()
}

// Helper does nothing.
func (s *scope) Helper() {}

// Context returns a context that ends when the benchmark is interrupted.
func (s *scope) Context() context.Context { return s.ctx }

// Cleanup registers a function for the end of run.
func (s *scope) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

// Failed reports whether run will return an error.
func (s *scope) Failed() bool { return s.err != nil }

// Logf prints the log of a process after a failure.
func (s *scope) Logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// Error records a failure.
func (s *scope) Error(args ...any) { s.err = errors.Join(s.err, errors.New(fmt.Sprint(args...))) }

// Errorf records a failure.
func (s *scope) Errorf(format string, args ...any) { s.Error(fmt.Sprintf(format, args...)) }

// Fatal records a failure, and ends the work.
func (s *scope) Fatal(args ...any) {
	s.Error(args...)
	runtime.Goexit()
}

// Fatalf records a failure, and ends the work.
func (s *scope) Fatalf(format string, args ...any) { s.Fatal(fmt.Sprintf(format, args...)) }
