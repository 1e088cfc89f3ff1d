// Command testrun runs "go test" so that no test is left out in silence:
//
//	testrun [-go GO] [-long] -- ARG...
//
// It prints one line for each package and the output of each failed test. It ends with one summary of the skipped tests, grouped by
// their reasons. Root in continuous integration (CI=true) has all that a test can need, so there a skipped test fails the run, unless
// it is a long one. A long test is one that calls testkit.Long, and -long runs exactly those.
//
// The working directory must be the root of the module.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	goCommand := flag.String("go", "go", "the go command")
	onlyLong := flag.Bool("long", false, "run only the long tests")
	flag.Parse()
	r := runner{
		goCommand:   *goCommand,
		onlyLong:    *onlyLong,
		forbidSkips: os.Getenv("CI") == "true" && os.Geteuid() == 0,
		out:         os.Stdout,
	}
	if err := r.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

var errSkipped = errors.New("tests were left out that no other stage of CI runs")

// A runner has the settings of one run.
type runner struct {
	goCommand   string
	onlyLong    bool
	forbidSkips bool
	out         io.Writer
}

// run calls "go test" with the arguments, and prints the report.
func (r runner) run(args []string) error {
	longTests, err := findLongTests(os.DirFS("."))
	if err != nil {
		return fmt.Errorf("find the long tests: %w", err)
	}
	cmd := exec.Command(r.goCommand, "test", "-json")
	cmd.Stderr = os.Stderr
	// A process with the race detector sleeps for a second before it ends, and the tests start hundreds.
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=100 "+os.Getenv("GORACE"))
	if r.onlyLong {
		cmd.Args = append(cmd.Args, "-run", "^("+strings.Join(longTests, "|")+")$")
		cmd.Env = append(cmd.Env, "LONG=1")
	}
	cmd.Args = append(cmd.Args, args...)

	report := newReport(r.out)
	err = report.follow(cmd)
	report.printSummary()
	if err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	if r.forbidSkips {
		return r.checkSkips(report.skipped, longTests)
	}
	return nil
}

// checkSkips returns an error that names the skipped tests, apart from the long ones if those were not asked for.
func (r runner) checkSkips(skipped map[testID]string, longTests []string) error {
	wantsLong := r.onlyLong || os.Getenv("LONG") != ""
	var missed []string
	for test := range skipped {
		if wantsLong || !slices.Contains(longTests, test.Test) {
			missed = append(missed, test.Test)
		}
	}
	if len(missed) == 0 {
		return nil
	}
	slices.Sort(missed)
	return fmt.Errorf("%w: %s", errSkipped, strings.Join(missed, ", "))
}
