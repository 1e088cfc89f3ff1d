package agent

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// startFullDemo starts a demo of three nodes, as "make run" does.
func startFullDemo(t *testing.T, dir string) demo {
	t.Helper()
	return startDemo(t, dir, nil, "--nodes", "3", "--base-port", strconv.Itoa(testkit.FreePorts(t, 13)))
}

// shell prepares a command to run in the demo's directory, in a shell that has the printed alias.
func (d demo) shell(t *testing.T, command string) *exec.Cmd {
	alias := regexp.MustCompile(`alias prdemo=.*`).FindString(d.process.Out.String())
	if strings.HasPrefix(command, "prdemo ") {
		command += " --timeout " + testkit.Patience.String() // The machine may be busy.
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", "PATH=$PATH:/usr/sbin\n"+alias+"\n"+command)
	shell.Dir = d.dir
	return shell
}

// TestDemo_PrintedCommands ensures that the demo shows a Postfix lookup, that its commands work as printed, and that it starts
// again after them.
func TestDemo_PrintedCommands(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	d := startFullDemo(t, kit.ShortDir(t)+"/a b")
	instructions := d.process.Out.String()
	clitest.Has(t, instructions,
		"n1's proxywrite socket: hello@example.com -> alice@example.com\n",
		"n2's proxymap socket:  hello@example.com -> alice@example.com\n")

	// A screen has 24 lines. Three lines with long paths wrap, and the cursor takes one.
	if lines := strings.Count(instructions, "\n"); lines > 20 {
		t.Errorf("the %d lines do not fit one screen:\n%s", lines, instructions)
	}

	var transcript strings.Builder
	for _, command := range regexp.MustCompile(`(?m)^  (.*)$`).FindAllStringSubmatch(instructions, -1) {
		printed, err := d.shell(t, command[1]).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command[1], err, printed)
		}
		transcript.Write(printed)
	}
	clitest.Has(t, transcript.String(), "help@example.com\tbob@example.com\n", "n3 has left", "virtual_alias: 1 added", "Accepted for bob@")
	if kit.HasPostfix() {
		clitest.Has(t, transcript.String(), "\nalice@example.com, bob@example.com\n")
	}
	clitest.Has(t, d.OK("members"), "\nspare ")

	d.OK("put", "virtual_alias", "hello@example.com", "erin@example.com")
	d.process.End(syscall.SIGTERM)
	again := startDemo(t, d.dir, nil, "--nodes", "3")
	defer again.process.End(syscall.SIGTERM)
	clitest.Has(t, again.process.Out.String(), "proxymap socket:  hello@example.com -> erin@example.com\n")
}
