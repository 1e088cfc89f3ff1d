// Command testrun runs "go test" so that no test is left out in silence:
//
//	testrun [-go GO] [-packages PATTERNS] [-only TRAIT] [-long] [-ahead] [-rounds N [-busy N]] -- FLAG...
//
// It prints one line for each package and the output of each failed test. It ends with one summary of the skipped tests, grouped by
// their reasons. Root in continuous integration (CI=true) has all that a test can need, so there a skipped test fails the run, unless
// it is a long one. A long test is one that calls testkit.Long, and -long runs exactly those.
//
// With -rounds, it looks for tests that fail now and then. It never retries a test: one failure in any round fails the run.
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
	"strings"
)

func main() {
	r := runner{
		forbidSkips: os.Getenv("CI") == "true" && os.Geteuid() == 0,
		out:         os.Stdout,
	}
	flag.StringVar(&r.goCommand, "go", "go", "the go command")
	flag.StringVar(&r.patterns, "packages", "./...", "the packages, as patterns separated by spaces")
	flag.Var(&r.only, "only", "run only the packages with this trait: clock, goroutines or host")
	flag.BoolVar(&r.onlyLong, "long", false, "run only the long tests")
	flag.BoolVar(&r.compileAhead, "ahead", false, "compile later tests while the processors are idle")
	flag.IntVar(&r.rounds, "rounds", 0, "run the tests so many times, and list the failures with their rates")
	flag.IntVar(&r.busyLoops, "busy", 0, "the number of busy loops that run beside those rounds")
	flag.Parse()
	if err := r.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

var errSkipped = errors.New("tests were left out that no other stage of CI runs")

// A runner has the settings of one run. See the flags in main.
type runner struct {
	goCommand    string
	patterns     string
	only         trait // empty for all packages
	onlyLong     bool
	compileAhead bool
	rounds       int // zero for an ordinary run
	busyLoops    int
	forbidSkips  bool
	out          io.Writer
}

// run calls "go test" with the flags, and prints the report.
func (r runner) run(flags []string) error {
	packages, err := loadPackages(r.goCommand, strings.Fields(r.patterns))
	if err != nil {
		return fmt.Errorf("read the tests: %w", err)
	}
	var importPaths, longTests []string
	for _, pkg := range packages {
		if r.selects(pkg) {
			importPaths = append(importPaths, pkg.importPath)
			longTests = append(longTests, pkg.longTests...)
		}
	}
	if len(importPaths) == 0 {
		fmt.Fprintf(r.out, "%s has no tests for this run\n", r.patterns)
		return nil
	}

	args := slices.Concat(flags, importPaths)
	if r.onlyLong {
		args = append(args, "-run", "^("+strings.Join(longTests, "|")+")$")
	}
	if r.rounds > 0 {
		return r.stress(args)
	}

	if r.compileAhead {
		stop, err := r.startCompilingAhead(flags, importPaths)
		if err != nil {
			return err
		}
		defer stop()
	}
	report, err := r.goTest(args)
	report.printSummary()
	if err != nil {
		return err
	}
	if r.forbidSkips {
		return r.checkSkips(report.skipped, longTests)
	}
	return nil
}

// selects reports whether a package belongs to this run. Merely linking the tests of the others would take minutes.
func (r runner) selects(pkg testPackage) bool {
	if r.onlyLong && len(pkg.longTests) == 0 {
		return false
	}
	return r.only == "" || pkg.traits[r.only]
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
	if r.onlyLong {
		cmd.Env = append(cmd.Env, "LONG=1")
	}

	report := newReport(r.out)
	if err := report.follow(cmd); err != nil {
		return report, fmt.Errorf("go test: %w", err)
	}
	return report, nil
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
