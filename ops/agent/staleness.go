package agent

import (
	"postraft/dict/stale"
	"postraft/ops/internal/feature/stale/staleness"
)

// newStalenessGuard returns the guard for the open node.
func (a *fullAgent) newStalenessGuard() *staleness.Guard {
	return staleness.New(staleness.Config{
		Node:            a.node.Node,
		Postfix:         &a.postfix,
		StaleImports:    a.sources.StaleTables,
		StaleForPostfix: a.fallbacks.StaleForPostfix,
		Mirrors:         a.mirroredTables,
		Fallbacks:       a.fallbacks.Copies,
		Policy:          func() staleness.Policy { return staleness.Policy(a.currentSettings().staleRecipients) },
	})
}

// CheckMiss implements proxy.MissChecker. The proxymap server cannot be given the guard itself, because it is created first.
func (a *fullAgent) CheckMiss(instance string, miss stale.Miss) error {
	return a.staleness.CheckMiss(instance, miss)
}
