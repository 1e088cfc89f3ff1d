package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// A testID names a test. Test is empty for what concerns the package as a whole.
type testID struct {
	Package string
	Test    string
}

// String returns the package and the name.
func (id testID) String() string {
	return strings.TrimSpace(id.Package + " " + id.Test)
}

func compareTests(a, b testID) int {
	return cmp.Compare(a.String(), b.String())
}

// An event is a line of "go test -json"; see "go doc test2json".
type event struct {
	testID
	Action string
	Output string
}

// message matches the first line of what a test has passed to t.Log, t.Error or t.Skip.
var message = regexp.MustCompile(`(?m)^    \w+\.go:\d+: (.*)`)

// panicLine matches the first line of a panic, which is also how a test program reports its timeout.
var panicLine = regexp.MustCompile(`(?m)^panic: .*`)

// A report turns the events of a run into text. It holds the output of each test back until the test has failed.
//
// gotestsum cannot fail a run for a skipped test, and it lists every one of them. The events would thus still
// have to be read here, and compiling gotestsum would slow down the first run.
type report struct {
	out io.Writer

	running map[testID][]byte // the output so far
	skipped map[testID]string // the reason
	failed  []testID
	causes  map[testID]string // the panic or the first message of each failed test
	passed  int
	ended   map[testID]bool // the tests with any verdict
}

func newReport(out io.Writer) *report {
	return &report{
		out:     out,
		running: map[testID][]byte{},
		skipped: map[testID]string{},
		causes:  map[testID]string{},
		ended:   map[testID]bool{},
	}
}

// follow runs a "go test -json", and adds its events as they arrive.
func (r *report) follow(cmd *exec.Cmd) error {
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	lines := bufio.NewReader(stdout)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			r.add(e)
		} else {
			r.out.Write(line)
		}
		if err != nil {
			return cmd.Wait()
		}
	}
}

func (r *report) add(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		r.running[e.testID] = append(r.running[e.testID], e.Output...)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e.testID, e.Action)
		} else {
			r.endTest(e.testID, e.Action)
		}
	}
}

func (r *report) endTest(test testID, verdict string) {
	output := string(r.running[test])
	delete(r.running, test)
	r.ended[test] = true
	messages := message.FindAllStringSubmatch(output, -1)
	switch verdict {
	case "pass":
		r.passed++
	case "skip":
		r.skipped[test] = "gives no reason"
		if len(messages) > 0 {
			r.skipped[test] = messages[len(messages)-1][1]
		}
	case "fail":
		r.failed = append(r.failed, test)
		if cause := panicLine.FindString(output); cause != "" {
			r.causes[test] = cause
		} else if len(messages) > 0 {
			r.causes[test] = strings.TrimSpace(messages[0][0])
		}
		fmt.Fprint(r.out, output)
		// The logs of servers bury the messages of a test, so their first lines are repeated.
		const screenLines = 40
		if strings.Count(output, "\n") > screenLines {
			fmt.Fprintf(r.out, "** %s in short:\n", test.Test)
			for _, match := range messages {
				fmt.Fprintf(r.out, "%.300s\n", match[0])
			}
		}
	}
}

func (r *report) endPackage(pkg testID, verdict string) {
	output := string(r.running[pkg])
	delete(r.running, pkg)
	switch verdict {
	case "pass":
		lines := strings.Split(strings.TrimSpace(output), "\n")
		fmt.Fprintln(r.out, lines[len(lines)-1])
	case "fail":
		// A test that was running during a crash or a timeout has no verdict, and its output has the cause.
		for test := range r.running {
			if test.Package == pkg.Package {
				r.endTest(test, "fail")
			}
		}
		if !slices.ContainsFunc(r.failed, func(test testID) bool { return test.Package == pkg.Package }) {
			r.failed = append(r.failed, pkg)
		}
		fmt.Fprint(r.out, output)
	}
}

// printSummary prints the failed tests, one line about the skipped ones, and the totals. skipList names the file that lists the skipped
// tests, and is empty if there is none.
func (r *report) printSummary(skipList string) {
	fmt.Fprintln(r.out)
	// The end of a long log may be all that a reader gets, so the first message of each failure is repeated.
	for _, test := range r.failed {
		fmt.Fprintf(r.out, "FAILED %s %.300s\n", test, r.causes[test])
	}
	if len(r.skipped) > 0 && skipList != "" {
		fmt.Fprintf(r.out, "Left out: tests that are long, or need root or other programs (see %s). As root, \"make test-all\" runs them.\n", skipList)
	}
	r.printTotals()
}

func (r *report) printTotals() {
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), len(r.skipped))
}

// failSkipped turns each skipped test into a failed one.
func (r *report) failSkipped() {
	for _, test := range slices.SortedFunc(maps.Keys(r.skipped), compareTests) {
		r.failed = append(r.failed, test)
		r.causes[test] = "was skipped: " + r.skipped[test]
	}
	clear(r.skipped)
}

// failMissing adds a failure for each expected test that has no verdict. The go command does not mind a name that matches no test.
func (r *report) failMissing(expected []testID) {
	for _, test := range expected {
		if !r.ended[test] {
			r.failed = append(r.failed, test)
			r.causes[test] = "has not run"
		}
	}
}
