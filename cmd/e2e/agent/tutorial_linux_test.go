package agent

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A tutorialStep is a command of the tutorial, with the lines that the page shows below it. "..." stands for any text.
type tutorialStep struct {
	command []string
	output  []string
}

func readTutorial(t *testing.T) []tutorialStep {
	var steps []tutorialStep
	isInBlock := false
	for line := range strings.Lines(string(clitest.ReadFile(t, "../../../ops/docs/tutorial.md"))) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "```"):
			isInBlock = line == "```console"
		case isInBlock && strings.HasPrefix(line, "$ "):
			steps = append(steps, tutorialStep{command: strings.Fields(line)[1:]})
		case isInBlock:
			last := &steps[len(steps)-1]
			last.output = append(last.output, line)
		}
	}
	return steps
}

// TestTutorial ensures that the commands of the tutorial print what it shows, on a terminal like the reader's.
func TestTutorial(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	steps := readTutorial(t)
	if len(steps) == 0 {
		t.Fatal("the tutorial has no commands")
	}
	d := startFullDemo(t, kit.ShortDir(t))
	defer d.process.End(syscall.SIGTERM)

	for _, step := range steps {
		switch {
		case step.command[0] == "kill":
			node := strings.TrimPrefix(step.command[2], "PID_OF_")
			pid, _ := strconv.Atoi(regexp.MustCompile(node + ` +pid (\d+)`).FindStringSubmatch(d.process.Out.String())[1])
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		case step.command[0] == "postmap" && !kit.HasPostfix():
			// The reader is told to leave this command out.
		case step.command[1] == "status", step.command[1] == "members":
			// The reader is told to repeat these commands until the cluster has reached the state.
			pace := time.Tick(500 * time.Millisecond)
			testkit.Eventually(t, "the status is that of the tutorial", func() error {
				<-pace
				return step.run(t, d)
			})
		default:
			if err := step.run(t, d); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// run runs the command, and returns an error unless it prints what the tutorial shows.
func (s tutorialStep) run(t *testing.T, d demo) error {
	// The tutorial has the default port.
	join := regexp.MustCompile(`join 127\S+`)
	command := join.ReplaceAllString(strings.Join(s.command, " "), join.FindString(d.process.Out.String()))

	terminal := clitest.OpenTerminal(t)
	const endOfInput = "\x04" // An unexpected question must fail instead of waiting.
	kit.Must(t, terminal.Type(endOfInput))
	shell := d.shell(t, command)
	shell.Stdin = terminal.Program
	shell.Stdout = terminal.Program
	shell.Stderr = terminal.Program
	exitErr := shell.Run() // Some steps show a failure, so only the output decides.
	printed := terminal.Close()

	shown := strings.Join(s.output, "\n")
	if !matchesScreen(shown, printed) {
		return fmt.Errorf("%q (error: %v) has printed\n%s\nbut the tutorial shows\n%s", command, exitErr, printed, shown)
	}
	return nil
}

var (
	// overwritten matches a progress report, which later output replaces on the screen.
	overwritten = regexp.MustCompile(`.*\r`)

	// varying matches the number of a change in a sentence, and its number and time in a row of the history.
	varying = regexp.MustCompile(`(?m)(--index|change)\s+\d+|^\d+ .*\d\d:\d\d`)

	ellipsis = regexp.MustCompile(` ?\.\.\. ?`)
)

// matchesScreen reports whether the text that a page shows is all that a command has printed, except where the page has "...".
func matchesScreen(shown, printed string) bool {
	var parts []string
	for _, part := range ellipsis.Split(normalizeScreen(shown), -1) {
		parts = append(parts, regexp.QuoteMeta(part))
	}
	pattern := regexp.MustCompile("^" + strings.Join(parts, ".*") + "$")
	return pattern.MatchString(normalizeScreen(printed))
}

// normalizeScreen removes what differs between two runs. That includes the line breaks, which depend on the lengths of paths.
func normalizeScreen(text string) string {
	text = overwritten.ReplaceAllString(text, "")
	text = varying.ReplaceAllString(text, "$1 N")
	return strings.Join(strings.Fields(text), " ")
}

// TestTutorial_NoticesDifferences ensures that the comparison with the page can fail.
func TestTutorial_NoticesDifferences(t *testing.T) {
	const printed = "| saving\r        \rAdded ann.\nTo undo: postraft undo --index 7\n"
	for shown, want := range map[string]bool{
		"Added ann. To undo: postraft undo --index 58": true,
		"Added ann.\n...":                 true,
		"":                                false,
		"Added ann.":                      false,
		"Added bob.\n...":                 false,
		"... To undo: ... Added ann. ...": false,
	} {
		if got := matchesScreen(shown, printed); got != want {
			t.Errorf("matchesScreen(%q) = %v, want %v", shown, got, want)
		}
	}
}
