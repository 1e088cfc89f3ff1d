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
	printed, err := d.paste(t, command)
	if err != nil && len(s.output) == 0 {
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
