package cli

// This file has what "postraft status" says when no agent answers.
//
// The client's error already includes the cause that the last agent has recorded in its run directory. A reboot empties that directory,
// so the command also looks at the two lasting causes itself: an error in the configuration, and a node that has left its cluster.

import (
	"cmp"

	"postraft/cluster"
	"postraft/cmd/internal/setup"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// reportFailure handles a request that has failed. For a person and for --check, an agent that does not answer is a problem like any other.
func (c *statusCommand) reportFailure(err error) error {
	err = c.withStartAdvice(err)
	failure := api.Classify(err)
	isDown := failure.Kind == api.NoAgent || failure.Kind == api.Retry
	wantsVerdict := c.check || !c.json && isTerminal(c.config.Stdout)
	if !isDown || !wantsVerdict {
		c.reportStandby()
		return err
	}

	incident := c.agentIncident(err)
	hasLeft := failure.Reason == api.ReasonNodeLeft
	if hasLeft {
		incident.Summary = failure.Text
		incident.Cause = ""
	}
	if c.json {
		return c.printCheck([]api.Incident{incident}, findings{})
	}
	if hasLeft && !c.postfixNeedsAgent() {
		c.printWrapped("This node has left its cluster or was removed, so its agent stays stopped.")
		c.printSteps("  ", failure.Next)
	} else {
		c.printVerdict([]api.Incident{incident}, findings{})
	}

	// Scripts take success to mean that the node answers lookups, so a node that has left does not report it either.
	if c.check {
		return errUnhealthy
	}
	return silentExit(exitCode(failure.Kind))
}

// withStartAdvice corrects the advice to start the agent of this host, if that is known to fail.
func (c *statusCommand) withStartAdvice(err error) error {
	if !api.HasKind(err, api.NoAgent) || c.apiURL != "" {
		return err
	}
	failure := api.Classify(err)
	dataDir := c.configuredDataDir()
	if failure.Reason == api.ReasonNodeLeft || dataDir != "" && cluster.HasLeft(dataDir) {
		return api.NodeLeftError(api.NoAgent)
	}

	const check = "postraft agent --check-config"
	config := cmp.Or(c.getenv(agent.EnvPrefix+"CONFIG"), setup.ServiceConfig)
	if settingsErr := setup.SettingsError(config, c.runDir, c.config.Environ); settingsErr != nil {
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
	_, isOnStandby := master.ReadOutage(c.runDir)
	return isOnStandby || c.usesRaftTables("")
}

// reportStandby tells whether Postfix on this host is served without the agent.
func (c *statusCommand) reportStandby() {
	if c.apiURL != "" {
		return
	}
	if outage, ok := master.ReadOutage(c.runDir); ok {
		c.warnf("%s", outage)
	}
}
