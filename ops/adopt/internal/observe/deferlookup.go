package observe

// Postfix defers all mail if a table in its restrictions fails. So main.cf may name the defer lookup (package stale) only if both programs
// that can get it know the name: the agent, and the front end, which answers while the agent is down. During an upgrade, either may still
// be older than this command.

import (
	"bytes"
	"context"
	"os/exec"

	"postraft/dict"
)

// findDeferLookupObstacle returns Host.DeferLookupObstacle. An agent that is down, and a front end that is not installed, are assumed to
// be of this release once they run.
func findDeferLookupObstacle(ctx context.Context, settings *Settings, agent Agent) string {
	if agent.Err == nil && !agent.hasDeferLookup {
		return "the running agent is too old to answer it; restart the agent"
	}

	// A front end exits when it loses its agent, so it is the installed program that would answer, and not the running one.
	program := settings.FrontEndProgram()
	if service := settings.Proxymap(); service.IsFrontEnd() {
		program = service.Command()
	}
	path := settings.DaemonPath(program)
	help, err := exec.CommandContext(ctx, path, "--help").Output()
	if err == nil && !bytes.Contains(help, []byte(dict.DeferTable)) {
		return path + " is too old to answer it; install the front end of this release"
	}
	return ""
}
