package observe

// Postfix defers all mail if a table in its restrictions fails. So the defer lookup (package stale) may be added to main.cf only if it will
// be answered. Normally the agent answers it, and while the agent is down, the front end does. During an upgrade, either program may be too
// old for that. This file checks both.

import (
	"bytes"
	"context"
	"os/exec"

	"postraft/dict"
)

// findDeferLookupObstacle returns a message that says which program is too old for the defer lookup, or "" if neither is. An agent that
// is down, and a front end that cannot be run, are assumed to be of this release once they work.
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

	// A front end that answers the lookup mentions the name of the table in its help text.
	help, err := exec.CommandContext(ctx, path, "--help").Output()
	if err == nil && !bytes.Contains(help, []byte(dict.DeferTable)) {
		return path + " is too old to answer it; install the front end of this release"
	}
	return ""
}
