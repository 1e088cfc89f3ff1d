package agent

import (
	"os"

	"postraft/dict/stale"
	"postraft/fsm/standby"
	"postraft/ops/internal/stale/staleness"
)

// newStalenessGuard returns the guard for the open node.
func (a *agent) newStalenessGuard() *staleness.Guard {
	_, err := os.Stat(standby.Path(a.settings.Node.DataDir))
	hasStandbyCopy := err == nil // The copy outlasts a reset.
	return staleness.New(staleness.Config{
		Node:           a.node.Node,
		Postfix:        &a.postfix,
		IsRestart:      hasStandbyCopy || len(a.node.FSM().State().Tables()) > 0,
		Stalls:         a.sources.Stalls,
		IsSynchronized: a.sources.IsSynchronized,
		Mirrors:        func() map[string]string { return a.tableJobs.currentSettings().mirroredTables() },
		Policy:         func() staleness.Policy { return staleness.Policy(a.tableJobs.currentSettings().staleRecipients) },
	})
}

// CheckMiss implements proxy.MissChecker. The proxymap server cannot be given the guard itself, because it is created first.
func (a *agent) CheckMiss(instance string, miss stale.Miss) error {
	return a.staleness.CheckMiss(instance, miss)
}
