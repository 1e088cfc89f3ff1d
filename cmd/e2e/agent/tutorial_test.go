package agent

import (
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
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
	d := startDemo(t, clitest.ShortDir(t), nil, "--nodes", "3", "--base-port", strconv.Itoa(testkit.FreePorts(t, 13)))

	for _, step := range steps {
		if step.command[0] == "kill" {
			pid, _ := strconv.Atoi(regexp.MustCompile(`n2 +pid (\d+)`).FindStringSubmatch(d.process.Out.String())[1])
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			continue
		}
		result := d.Run(append(step.command[1:], "--timeout", testkit.Patience.String())...)
		if result.Code != 0 && len(step.output) == 0 {
			t.Fatalf("%q has failed: %+v", step.command, result)
		}
		for _, line := range step.output {
			pattern := strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*")
			if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(result.Err + result.Out) {
				t.Fatalf("%q has not printed %q: %+v", step.command, line, result)
			}
		}
	}
}
