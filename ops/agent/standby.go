package agent

// This file has the agent's part in the standby. It keeps the standby copy from which a front end answers while the agent is down, and it
// decides when the agent takes over again.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/dict/fallback"
	"postraft/dict/wait"
	"postraft/fsm/standby"
	"postraft/ops/internal/task"
	"postraft/proxy"
	"postraft/proxy/master"
)

// outageCheckInterval is how often the agent looks for the record of a standby that has ended without a next front end, for example
// because Postfix was stopped.
const outageCheckInterval = 5 * time.Second

// standbySource implements standbycopy.Agent.
type standbySource struct {
	*fullAgent
}

// Current returns nil while the node would defer lookups.
func (s standbySource) Current() *standby.Copy {
	confirmed := s.node.LastContact() // This comes first, so that the tables are at least as new.
	state, err := s.node.State()
	if err != nil {
		return nil
	}
	return &standby.Copy{
		Settings: standby.Settings{
			Aliases:        s.proxy.Aliases(),
			MaxStaleness:   s.settings.Node.MaxStaleness,
			Fallbacks:      s.fallbacks.Copies(),
			Originals:      s.fallbacks.Originals(),
			DeletedDomains: s.fallbacks.UpdateDeletedDomains(),
			Rules:          s.staleness.Rules(),
		},
		State:     state,
		Confirmed: confirmed,
	}
}

func (s standbySource) AwaitChange(ctx context.Context, index uint64) {
	if err := s.node.FSM().WaitIndex(ctx, index+1); err != nil {
		<-ctx.Done() // A node that cannot apply entries any more has no changes.
	}
}

func (s standbySource) IsLookedUp(table string) bool {
	return s.staleness.IsLookedUp(table)
}

func (s standbySource) CanUseJournal() bool {
	return !s.hasOldFrontEnd.Load()
}

// finish leaves the standby copy ready for any next agent or front end. That can take seconds, so it must be called after the
// front ends have been released.
func (a *fullAgent) finish() {
	if err := a.standbyCopy.Compact(); err != nil {
		a.log.Warn("cannot compact the standby copy, so version 1.3 could not read it after a downgrade", "err", err)
	}
}

// keepStandbyCopy maintains the standby copy until ctx ends.
func (a *fullAgent) keepStandbyCopy(ctx context.Context) {
	a.standbyCopy.Run(ctx)

	// A node restarts without its data when its tables have turned out to be wrong. The standby copy is then wrong too.
	dataDir := a.settings.Node.DataDir
	if errors.Is(a.node.Err(), cluster.ErrRestart) && store.Dir(dataDir).Has(store.DiscardMark) {
		err := os.Remove(standby.Path(dataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			a.log.Warn("cannot remove the standby copy of the discarded tables", "err", err)
		}
	}
}

// savedDeletedDomains returns the recently deleted domains that the previous run has left in the standby copy. An unreadable copy has none,
// and needs no report, because this run replaces it.
func (a *fullAgent) savedDeletedDomains() fallback.DeletedDomains {
	if len(a.settings.sourceTables(a.dbSettings)) == 0 {
		return nil // A relay without a database need not read the file.
	}
	file, err := standby.Open(a.settings.Node.DataDir)
	if err != nil {
		return nil
	}
	defer file.Close()
	settings, err := file.Settings()
	if err != nil {
		return nil
	}
	return settings.DeletedDomains
}

// saveAliases leaves the aliases in the run directory, for a front end that has no standby copy.
func (a *fullAgent) saveAliases(aliases proxy.Aliases) {
	failure := task.Failure{Setting: "run_dir", Effect: "Postfix may bypass the alias settings while the agent is down"}
	a.warnings.Report(failure, aliases.Save(a.settings.runDir))
}

// canEndStandby reports whether the agent serves Postfix at least as well as the standby copy would. After max_staleness, neither answers.
func (a *fullAgent) canEndStandby() bool {
	err := a.node.CheckServing("")
	hasTables := err == nil || errors.Is(err, cluster.ErrStale)
	return hasTables && a.staleness.HasReadPostfix()
}

// clearOutages removes the record of each standby that has ended, until ctx ends. One run of the agent can see several, if it is
// paused.
func (a *fullAgent) clearOutages(ctx context.Context) {
	failure := task.Failure{Setting: "run_dir", Effect: "the next standby will be reported with a wrong start"}
	for ctx.Err() == nil {
		if a.canEndStandby() {
			a.warnings.Report(failure, master.EndOutage(a.settings.runDir))
		}
		select {
		case <-a.standbyEndedCh:
		case <-time.After(outageCheckInterval):
		case <-ctx.Done():
		}
	}
}

// noteFrontEnd records that a front end has passed its sockets, which ends a standby. It does not block.
func (a *fullAgent) noteFrontEnd(hello master.Hello) {
	if hello.Standby {
		a.hasOldFrontEnd.Store(!hello.ReadsJournal)
	}
	wait.Wake(a.standbyEndedCh)
}
