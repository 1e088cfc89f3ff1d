// Command testrun runs "go test", and adds the totals and an account of the skipped tests:
//
//	testrun [-go GO] [-record FILE] [-rerun FILE] [-forbid-skips] [-rounds N [-busy N]] -- ARGUMENT...
//
// The arguments are those of "go test". testrun prints one line for each package as it finishes, and the output of each failed test.
//
// A test skips itself if it is long, or needs root or a missing program. To ensure that such a test still runs, continuous integration
// has two stages. The first lists the skipped tests in a file (-record). The second has everything that they need, runs them (-rerun),
// and fails if one is skipped again (-forbid-skips). It runs a listed subtest without its siblings, and fails if a name no longer
// matches a test. A subtest that can be skipped must therefore not depend on its siblings, and must have the same name in every run.
//
// With -rounds, testrun looks for tests that fail now and then. It never retries a failed test: one failure in any round fails the run.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
)

// errFailed says that the summary lists failed tests.
var errFailed = errors.New("some tests have failed")

func main() {
	r := runner{out: os.Stdout}
	flag.StringVar(&r.goCommand, "go", "go", "the go command")
	flag.StringVar(&r.record, "record", "", "list the skipped tests in this file")
	flag.StringVar(&r.rerun, "rerun", "", "run the tests that this file lists")
	flag.BoolVar(&r.forbidSkips, "forbid-skips", false, "count a skipped test as failed")
	flag.IntVar(&r.rounds, "rounds", 0, "run the tests so many times, and list the failures with their rates")
	flag.IntVar(&r.busyLoops, "busy", 0, "the number of busy loops that run beside those rounds")
	flag.Parse()
	if err := r.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

// A runner has the settings of one run. See the flags in main.
type runner struct {
	goCommand   string
	record      string
	rerun       string
	forbidSkips bool
	rounds      int // zero for an ordinary run
	busyLoops   int
	out         io.Writer
}

func (r runner) run(args []string) error {
	if r.rounds > 0 {
		return r.stress(args)
	}
	if r.rerun == "" {
		return r.runOnce(args, nil)
	}

	tests, err := readList(r.rerun)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		fmt.Fprintf(r.out, "%s lists no tests\n", r.rerun)
		return nil
	}
	selection := []string{"-run", patternFor(tests)}
	return r.runOnce(slices.Concat(selection, args, packagesOf(tests)), tests) // If args end with packages, these start first.
}

// runOnce performs an ordinary run, which must include the expected tests.
func (r runner) runOnce(args []string, expected []testID) error {
	report, goErr := r.goTest(args)
	if r.record != "" {
		if err := writeList(r.record, report.skipped); err != nil {
			return err
		}
	}

	report.failMissing(expected)
	if r.forbidSkips {
		report.failSkipped()
	}
	report.printSummary(r.record)
	if len(report.failed) > 0 {
		return errFailed
	}
	return goErr
}

// goTest runs "go test" once. It returns a report even with an error.
func (r runner) goTest(args []string) (*report, error) {
	cmd := exec.Command(r.goCommand, "test", "-json")
	cmd.Args = append(cmd.Args, args...)
	cmd.Stderr = os.Stderr
	// A process with the race detector sleeps for a second before it ends, and the tests start hundreds.
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=100 "+os.Getenv("GORACE"))
	// Most tests have small heaps, which Go would collect every few megabytes. kit.Main keeps this setting from the agents.
	cmd.Env = append(cmd.Env, "GOGC="+cmp.Or(os.Getenv("GOGC"), "400"))

	report := newReport(r.out)
	if err := report.follow(cmd); err != nil {
		return report, fmt.Errorf("go test: %w", err)
	}
	return report, nil
}
