package agent

// This file has the agent's part in the standby. It keeps the copy from which a front end answers while the agent is down, and it
// decides when the agent takes over again.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/fsm/standby"
	"postraft/ops/api"
	"postraft/ops/internal/relay/standbycopy"
	"postraft/ops/internal/support/task"
	"postraft/proxy"
	"postraft/proxy/master"
)

// outageCheckInterval is how often the agent looks for the record of a standby that has ended.
const outageCheckInterval = 250 * time.Millisecond

// keepStandbyCopy maintains the copy until ctx ends.
func (a *agent) keepStandbyCopy(ctx context.Context) {
	dataDir := a.settings.Node.DataDir
	keeper := &standbycopy.Keeper{DataDir: dataDir, Warnings: a.warnings, Current: a.currentStandbyCopy}
	keeper.Run(ctx)

	// A node restarts without its data when its tables have turned out to be wrong. The copy is then wrong too.
	if errors.Is(a.node.Err(), cluster.ErrRestart) && store.Dir(dataDir).Has(store.DiscardMark) {
		err := os.Remove(standby.Path(dataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			a.log.Warn("cannot remove the standby copy of the discarded tables", "err", err)
		}
	}
}

// currentStandbyCopy returns what the copy should hold, or nil while the node would defer lookups. So a node that is still catching
// up never replaces a good copy with incomplete tables.
func (a *agent) currentStandbyCopy() *standby.Copy {
	confirmed := a.node.LastContact() // This comes first, so that the tables are at least as new.
	state, err := a.node.State()
	if err != nil {
		return nil
	}
	return &standby.Copy{
		Settings: standby.Settings{
			Aliases:      a.proxy.Aliases(),
			MaxStaleness: a.settings.Node.MaxStaleness,
			Rules:        a.staleness.Rules(),
		},
		State:     standby.Select(state, a.staleness.IsLookedUp),
		Confirmed: confirmed,
	}
}

// saveAliases leaves the aliases in the run directory, for a front end that has no copy.
func (a *agent) saveAliases(aliases proxy.Aliases) {
	failure := task.Failure{Setting: "run_dir", Effect: "Postfix may bypass the alias settings while the agent is down"}
	a.warnings.Report(failure, aliases.Save(a.settings.runDir))
}

// canEndStandby reports whether the agent serves Postfix at least as well as the copy would. After max_staleness, neither answers.
func (a *agent) canEndStandby() bool {
	err := a.node.CheckServing("")
	return err == nil || errors.Is(err, cluster.ErrStale)
}

// clearOutages removes the record of each standby that has ended, until ctx ends. One run of the agent can see several, if it is
// paused.
func (a *agent) clearOutages(ctx context.Context) {
	failure := task.Failure{Setting: "run_dir", Effect: "the next standby will be reported with a wrong start"}
	task.Every(ctx, outageCheckInterval, func() {
		if a.canEndStandby() {
			a.warnings.Report(failure, master.EndOutage(a.settings.runDir))
		}
	})
}

// addStandbyWarning reports a standby that continues although the agent runs.
func (a *agent) addStandbyWarning(status *api.Status) {
	if a.canEndStandby() {
		return
	}
	if outage, ok := master.ReadOutage(a.settings.runDir); ok {
		status.AddWarning(api.Warning{Kind: api.WarnFrontEnd, Text: outage.String()})
	}
}
