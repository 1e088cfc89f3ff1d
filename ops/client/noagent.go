package client

// A failed connection to the local socket says only "no such file" or "connection refused". This file tells the operator why the agent is
// not running, and how to start it.

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/host/lastexit"
)

// noAgentError returns the error for a local socket on which no agent listens. If the last agent has recorded why it exited, the error
// gives that cause, because merely starting the agent again would not help.
func noAgentError(socket string) error {
	if lastexit.WasKilled(filepath.Dir(socket)) {
		return api.Errorf(api.NoAgent, "no agent at %s, because it was killed or has crashed", socket).
			Advise("%s; then start it with: %s", lastexit.JournalAdvice, startCommand())
	}

	record, isRecorded := lastexit.Read(filepath.Dir(socket))
	if isRecorded && record.Cause != lastexit.Left {
		when := record.Time.Local().Format(time.DateTime)
		return api.ReasonAgentFailed.Errorf("no agent at %s; it failed at %s: %s", socket, when, record.Message).
			Advise("%s", cmp.Or(record.Advice, "correct that, and start it with: "+startCommand()))
	}

	// The operator may have prepared the node to rejoin since it has left. Then it only has to be started.
	if isRecorded && cluster.HasLeft(record.DataDir) {
		return api.NodeLeftError(api.NoAgent)
	}
	stopped := api.Errorf(api.NoAgent, "no agent at %s", socket).
		Advise("start it with: %s; if it runs in another directory, name that with --run-dir", startCommand())
	stopped.Summary = api.Summary{
		Cause: "no agent is running in " + filepath.Dir(socket),
		Hint:  "start it with: " + startCommand(),
	}
	return stopped
}

// startCommand returns the shell command that starts the agent on this host.
func startCommand() string {
	// This is the test that sd_booted(3) makes.
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		return "systemctl start postraft"
	}
	return "postraft agent"
}
