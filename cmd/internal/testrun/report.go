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

// An event is a line of "go test -json"; see "go doc test2json".
type event struct {
	testID
	Action string
	Output string
}

// message matches the first line of what a test has passed to t.Log, t.Error or t.Skip.
var message = regexp.MustCompile(`(?m)^    \w+\.go:\d+: (.*)`)

// A report turns the events of a run into text. It holds the output of each test back until the test has failed.
//
// gotestsum cannot fail a run for a skipped test, and lists each long test on its own instead of by reason. The events would thus
// still have to be read here, and compiling gotestsum would slow down the first run.
type report struct {
	out io.Writer

	running map[testID][]byte // the output so far
	skipped map[testID]string // the reason
	failed  []testID
	causes  map[testID]string // the first message of each failed test
	passed  int
}

func newReport(out io.Writer) *report {
	return &report{
		out:     out,
		running: map[testID][]byte{},
		skipped: map[testID]string{},
		causes:  map[testID]string{},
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
		if len(messages) > 0 {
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

// printSummary prints the skipped tests by their reasons, the failed tests, and the totals.
func (r *report) printSummary() {
	byReason := map[string][]testID{}
	for test, reason := range r.skipped {
		byReason[reason] = append(byReason[reason], test)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		r.printGroup("LEFT OUT: "+reason, byReason[reason])
	}
	if len(r.failed) > 0 {
		r.printGroup("FAILED", r.failed)
	}
	// The end of a long log may be all that a reader gets.
	for _, test := range r.failed {
		if cause, hasMessage := r.causes[test]; hasMessage {
			fmt.Fprintf(r.out, "        %s: %.300s\n", test.Test, cause)
		}
	}
	fmt.Fprintf(r.out, "\n%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), len(r.skipped))
}

// printGroup prints a heading, and below it one line for each package.
func (r *report) printGroup(heading string, tests []testID) {
	byPackage := map[string][]string{}
	for _, test := range tests {
		byPackage[test.Package] = append(byPackage[test.Package], cmp.Or(test.Test, "(the package)"))
	}
	fmt.Fprintf(r.out, "\n%s\n", heading)
	for _, pkg := range slices.Sorted(maps.Keys(byPackage)) {
		slices.Sort(byPackage[pkg])
		fmt.Fprintf(r.out, "    %s: %s\n", pkg, strings.Join(byPackage[pkg], " "))
	}
}
