package statuscmd

// This file has what "postraft status" says when no agent answers.
//
// The client's error already includes the cause that the last agent has recorded in its run directory. A reboot empties that directory,
// so the command also looks at the two lasting causes itself: an error in the configuration, and a node that has left its cluster.
//
// While the agent is down, the relay is "on standby": the front end, which Postfix runs as its proxymap service, answers lookups from a
// copy of the tables on disk.

import (
	"cmp"
	"errors"

	"golang.org/x/sys/unix"

	"postraft/cluster"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/cmd/internal/setup"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// reportFailure handles a status request that has failed. A script gets the plain error. On a terminal and with --check, an agent that is
// down is reported like any other incident: with its effect on mail, and the steps that resolve it.
func (c *statusCommand) reportFailure(err error) error {
	err = c.withStartAdvice(err)
	kind := api.Classify(err).Kind
	isDown := kind == api.NoAgent || kind == api.Retry
	switch {
	case isDown && c.check && c.JSON:
		return c.printCheck([]api.Incident{c.downIncident(err)}, findings{})
	case isDown && c.check:
		c.printAgentDown(err)
		return cmderr.ErrUnhealthy
	case isDown && !c.JSON && screen.IsTerminal(c.Stdout):
		c.printAgentDown(err)
		return cmderr.SilentExit(kind.ExitCode())
	default:
		c.reportStandby()
		return err
	}
}

// downIncident describes an agent that does not answer.
func (c *statusCommand) downIncident(err error) api.Incident {
	incident := c.agentIncident(err)
	if failure := api.Classify(err); failure.Reason == api.ReasonNodeLeft {
		incident.Summary = failure.Text
		incident.Cause = ""
	}
	return incident
}

// printAgentDown prints the incident. A node that has left is no incident, unless Postfix still depends on it. The exit code is nonzero
// even then, because scripts take zero to mean that the node answers lookups.
func (c *statusCommand) printAgentDown(err error) {
	failure := api.Classify(err)
	if failure.Reason == api.ReasonNodeLeft && !c.postfixNeedsAgent() {
		c.PrintWrapped("This node has left its cluster or was removed, so its agent stays stopped.")
		c.printAgentFlags(failure.Next)
		c.PrintSteps("  ", failure.Next)
		return
	}
	c.printVerdict([]api.Incident{c.downIncident(err)}, findings{})
}

// withStartAdvice corrects the advice to start the agent of this host, if that is known to fail.
func (c *statusCommand) withStartAdvice(err error) error {
	if !api.HasKind(err, api.NoAgent) || c.APIURL != "" {
		return err
	}
	failure := api.Classify(err)
	dataDir := c.ConfiguredDataDir()
	if failure.Reason == api.ReasonNodeLeft || dataDir != "" && cluster.HasLeft(dataDir) {
		return api.NodeLeftError(api.NoAgent)
	}

	const check = "postraft agent --check-config"
	config := cmp.Or(c.Getenv(agentconfig.EnvPrefix+"CONFIG"), setup.ServiceConfig)
	if settingsErr := setup.SettingsError(config, c.RunDir, c.Config.Environ); settingsErr != nil {
		return failure.Advise("it cannot start until you correct this: %v; to test the settings, run: %s", settingsErr, check)
	}
	if failure.Reason == api.ReasonAgentFailed {
		return failure
	}
	return failure.Advise("%s; if it does not start, run: %s", failure.Next, check)
}

// postfixNeedsAgent reports whether Postfix on this host is known to look up raft tables: either a front end has noticed that the agent is
// down, or the default main.cf has such a table.
func (c *statusCommand) postfixNeedsAgent() bool {
	_, isOnStandby := master.ReadOutage(c.RunDir)
	return isOnStandby || c.UsesRaftTables("")
}

// reportStandby tells whether Postfix on this host is served without the agent.
func (c *statusCommand) reportStandby() {
	if c.APIURL != "" {
		return
	}
	if outage, ok := master.ReadOutage(c.RunDir); ok {
		c.Warnf("%s", outage)
	}
}

// isDiskUnusable reports whether a directory is on a file system on which Postfix could not queue a message. dir may be empty.
func isDiskUnusable(dir string) bool {
	const minFreeBytes = 15_360_000 // Postfix demands 1.5 times message_size_limit, whose default this assumes.
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return false
	}
	isReadOnly := errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS)
	return isReadOnly || int64(disk.Bavail)*int64(disk.Bsize) < minFreeBytes
}
