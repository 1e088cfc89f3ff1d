package apply

// proxymap(8) opens a table with "proxy:" only if proxy_read_maps or proxy_write_maps approves it, and a daemon exits if its table is
// denied. During a switch, old daemons have proxy:hash:/etc/postfix/virtual while new ones have proxy:raft:virtual. So both are approved
// until the last stage. This file works out those temporary approvals.

import (
	"cmp"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
)

// mayHaveOutdatedProxiedTables reports whether a running process may use a table with "proxy:" that the plan does not expect. That has two
// causes: an earlier run was interrupted, or somebody has put an original table back into main.cf, which is called a drift.
func mayHaveOutdatedProxiedTables(base *baseline.Baseline) bool {
	isProxied := func(drift baseline.Drift) bool { return drift.Use.Proxied }
	return base.Settings.IsUnfinished() || slices.ContainsFunc(base.Drifts, isProxied)
}

// temporaryApprovals returns the tables with "proxy:" that Postfix uses before or after a change, or that the tests look up. tables are
// those of the plan. newlyProxied are those among them that keep their name and gain the prefix, as mysql:/etc/postfix/box.cf may.
func temporaryApprovals(base *baseline.Baseline, tables, newlyProxied []*plan.Table) observe.Approvals {
	// An interrupted run has left its approvals, and processes that need them.
	approvals := observe.Approvals{}
	for param, tables := range base.Settings.TemporaryApprovals {
		approvals[param] = slices.Clone(tables)
	}

	approvals.Add("proxy_read_maps", probeTable)
	for _, table := range tables {
		if slices.Contains(newlyProxied, table) {
			approvals.Add("proxy_read_maps", withProxyPrefix(table.Name.String()))
		}
		approveBothNames(approvals, table)
	}

	// An earlier migration has given these SQL and LDAP tables the prefix. This change may take it away.
	for _, prefixed := range base.Record.Prefixes {
		approvals.Add("proxy_read_maps", withProxyPrefix(prefixed.Table))
	}

	// Running processes use the original tables that somebody has put back.
	for _, drift := range base.Drifts {
		if drift.Use.Proxied {
			approvals.Add(drift.Use.ApprovalParam(), withProxyPrefix(drift.Table.Name.String()))
		}
	}
	return approvals
}

// approveBothNames approves the raft table that belongs to a table, such as proxy:raft:virtual, and the original name if that has "proxy:".
func approveBothNames(approvals observe.Approvals, table *plan.Table) {
	// A watched table is a file that Postfix reads itself, and whose changes the agent imports. Old processes may still use its raft table.
	isWatched := table.WatchedFor != ""
	raftTable := cmp.Or(table.AnsweredBy(), table.WatchedFor)
	isOriginal := table.RaftTable != "" || isWatched // Otherwise the table stays as it is, or is a raft table already.

	for _, use := range table.Uses {
		if raftTable != "" {
			approvals.Add(use.ApprovalParam(), observe.RaftPrefix+raftTable)
		}
		if isOriginal && use.Proxied {
			approvals.Add(use.ApprovalParam(), withProxyPrefix(table.Name.String()))
		}
	}
}

// withProxyPrefix returns a table as main.cf must name it: with "proxy:" in front, and with each "$" escaped.
func withProxyPrefix(table string) string {
	return "proxy:" + strings.ReplaceAll(table, "$", "$$")
}
