package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
)

var (
	errUnreliable = errors.New("some tests do not pass every time")
	errNothingRan = errors.New("no test has run; check the selection of tests, and set LONG=1 to include the long ones")
)

// stress runs the tests several times beside busy loops, and lists each test that has failed with its rate. Every round starts new
// processes with another order of the tests.
func (r runner) stress(args []string) error {
	stop := startBusyLoops(r.busyLoops)
	defer stop()

	failures := map[testID]int{}
	causes := map[testID]string{}
	for round := 1; round <= r.rounds; round++ {
		fmt.Fprintf(r.out, "== round %d of %d\n", round, r.rounds)
		report, err := r.goTest(args)
		if err != nil && len(report.failed) == 0 {
			return err
		}
		report.printTotals()
		if report.passed == 0 && len(report.failed) == 0 {
			return errNothingRan
		}
		for _, test := range report.failed {
			failures[test]++
			causes[test] = cmp.Or(causes[test], report.causes[test])
		}
	}

	mostFrequentFirst := func(a, b testID) int {
		return cmp.Or(failures[b]-failures[a], compareTests(a, b))
	}
	fmt.Fprintf(r.out, "\n%d tests have failed in %d rounds beside %d busy loops\n", len(failures), r.rounds, r.busyLoops)
	for _, test := range slices.SortedFunc(maps.Keys(failures), mostFrequentFirst) {
		fmt.Fprintf(r.out, "    %d of %d: %s: %.300s\n", failures[test], r.rounds, test, causes[test])
	}
	if len(failures) > 0 {
		return errUnreliable
	}
	return nil
}

// startBusyLoops keeps threads of this process busy until stop is called. Unlike child processes, they cannot outlive an interrupt.
func startBusyLoops(count int) (stop func()) {
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), count+1))
	ctx, cancel := context.WithCancel(context.Background())
	var loops sync.WaitGroup
	for range count {
		loops.Go(func() {
			for ctx.Err() == nil {
				continue
			}
		})
	}
	return func() {
		cancel()
		loops.Wait()
	}
}
