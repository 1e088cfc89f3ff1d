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
	"postraft/dict/testkit"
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

// TestTutorial ensures that the commands of the tutorial print what it shows.
func TestTutorial(t *testing.T) {
	t.Parallel()
	steps := readTutorial(t)
	if len(steps) == 0 {
		t.Fatal("the tutorial has no commands")
	}
	d := startDemo(t, kit.ShortDir(t), nil, "--nodes", "3", "--base-port", strconv.Itoa(testkit.FreePorts(t, 13)))

	for _, step := range steps {
		switch {
		case step.command[0] == "kill":
			node := strings.TrimPrefix(step.command[2], "PID_OF_")
			pid, _ := strconv.Atoi(regexp.MustCompile(node + ` +pid (\d+)`).FindStringSubmatch(d.process.Out.String())[1])
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		case step.command[1] == "status":
			// The reader is told to repeat this command until it warns.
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
	process := clitest.StartChild(t, nil, append(s.command[1:], "--run-dir", d.RunDir, "--timeout", testkit.Patience.String())...)
	code := process.Exit()
	printed := process.Out.String()
	if code != 0 && len(s.output) == 0 {
		return fmt.Errorf("%q has failed: %s", s.command, printed)
	}
	for _, line := range s.output {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*")
		if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(printed) {
			return fmt.Errorf("%q has not printed %q: %s", s.command, line, printed)
		}
	}
	return nil
}
