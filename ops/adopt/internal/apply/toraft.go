package apply

// This file says how a migration switches a running Postfix from its own tables to raft tables. postfix.go makes stages of that, and
// verifyraft.go has their tests. The front end is postraft's replacement for proxymap(8).

import (
	"context"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
)

// switchToRaftTables returns the switch of a migration. It adds the front end first, so that the raft tables can be tested through it while
// Postfix still uses the originals.
func (r *Relay) switchToRaftTables(p *plan.Plan, c *diff.Change) postfixSwitch {
	newlyProxied := slices.DeleteFunc(slices.Clone(p.Tables), func(t *plan.Table) bool { return !p.GainsPrefix(t) })
	return postfixSwitch{
		change:        c,
		prepareEdits:  slices.Concat(c.Connect, c.Trial, earlyEdits(p.Settings, c)),
		switchEdits:   slices.Concat(c.Connect, c.Tables),
		approvals:     temporaryApprovals(&p.Baseline, p.Tables, newlyProxied),
		needsDrain:    migrationNeedsDrain(p),
		testNewTables: func(ctx context.Context) error { return r.testRaftTables(ctx, p, c) },
		verifyLookups: func(ctx context.Context) error { return r.verifyRaftLookups(ctx, p) },
	}
}

// migrationNeedsDrain reports whether processes that are running now may lose a table by a migration. They keep the files that they have
// opened, but a proxied table stops working when proxy_read_maps no longer approves it.
func migrationNeedsDrain(p *plan.Plan) bool {
	if mayHaveOutdatedProxiedTables(&p.Baseline) || p.LosesPrefix() || len(p.RestoredForWatch) > 0 {
		return true
	}
	return slices.ContainsFunc(p.Tables, replacesProxiedTable)
}

// replacesProxiedTable reports whether a table that Postfix reads through proxymap(8) gets another name.
func replacesProxiedTable(t *plan.Table) bool {
	isUpgraded := slices.ContainsFunc(t.Uses, func(u *plan.Use) bool { return u.UpgradedName != "" })
	return t.IsProxied() && t.WatchedFor == "" && (t.RaftTable != "" || isUpgraded)
}

// earlyEdits returns the edits that override the tables of a delivery agent. They must be in effect before main.cf changes,
// because a new process reads main.cf at once, but gets its options only after a reload.
func earlyEdits(settings *observe.Settings, c *diff.Change) []diff.Edit {
	var edits []diff.Edit
	for _, e := range c.Tables {
		parameter := observe.NewParameter(e.Target, e.Value)
		service, _ := settings.Service(parameter.Service)
		if !e.IsGone && parameter.Name == service.RecipientList() {
			edits = append(edits, e)
		}
	}
	return edits
}
