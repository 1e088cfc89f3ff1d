package apply

// This file describes how a migration switches a running Postfix from its own tables to raft tables. postfixStages, in postfix.go, turns the
// description into stages. The edits of main.cf and master.cf come in three groups, which are fields of diff.Change:
//
//	Connect   adds the front end, which is postraft's replacement for proxymap(8), to master.cf
//	Trial     removes the option --standby during the test, so that the front end cannot pass by answering from its copy on disk
//	Tables    replaces the tables, for example hash:/etc/postfix/virtual by proxy:raft:virtual
//
// A Postfix process keeps the tables with which it has started. A file that it has opened stays usable, but a table with "proxy:" fails as
// soon as proxy_read_maps no longer lists it. If the migration removes a table from that list, it must first drain Postfix: it keeps the old
// table listed, and waits until the old processes have exited.

import (
	"context"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
)

// transitionToRaftTables describes a migration. The front end is added first, so that the raft tables can be tested through it
// while Postfix still uses its own tables.
func (r *Relay) transitionToRaftTables(p *plan.Plan, c *diff.Change) transition {
	var newlyProxied []*plan.Table // SQL and LDAP tables that keep their names, but gain the prefix "proxy:"
	for _, t := range p.Tables {
		if p.GainsPrefix(t) {
			newlyProxied = append(newlyProxied, t)
		}
	}
	return transition{
		change:        c,
		prepareEdits:  slices.Concat(c.Connect, c.Trial, deliveryAgentOverrides(p.Settings, c)),
		switchEdits:   slices.Concat(c.Connect, c.Tables),
		approvals:     temporaryApprovals(&p.Baseline, p.Tables, newlyProxied),
		needsDrain:    migrationNeedsDrain(p),
		testNewTables: func(ctx context.Context) error { return r.testRaftTables(ctx, p, c) },
		verifyLookups: func(ctx context.Context) error { return r.verifyRaftLookups(ctx, p) },
	}
}

// migrationNeedsDrain reports whether a running process may be using a table with "proxy:" that the migration removes from proxy_read_maps.
func migrationNeedsDrain(p *plan.Plan) bool {
	switch {
	case mayHaveOutdatedProxiedTables(&p.Baseline):
		return true // An interrupted run or a restored main.cf may have given processes tables that the plan does not show.
	case p.LosesPrefix():
		return true // For example, proxy:mysql:/etc/postfix/box.cf becomes mysql:/etc/postfix/box.cf again.
	case len(p.NewlyWatchedTables) > 0:
		return true // Because of --watch, proxy:raft:lists becomes hash:/etc/postfix/lists again.
	default:
		return slices.ContainsFunc(p.Tables, replacesProxiedTable)
	}
}

// replacesProxiedTable reports whether the migration gives another name to a table that has the prefix "proxy:".
func replacesProxiedTable(t *plan.Table) bool {
	isWatchedFile := t.WatchedFor != "" // The agent imports a watched file, but Postfix keeps reading it under the same name.
	if !t.IsProxied() || isWatchedFile {
		return false
	}
	becomesRaftTable := t.RaftTable != ""
	renamesEarlierMigration := slices.ContainsFunc(t.Uses, func(use *plan.Use) bool { return use.UpgradedName != "" })
	return becomesRaftTable || renamesEarlierMigration
}

// deliveryAgentOverrides returns the edits of master.cf that give local(8) or virtual(8) its own tables, such as "-o alias_maps=...". They
// must be in effect before main.cf changes, because a new process reads main.cf at once, but gets its -o options only after a reload.
func deliveryAgentOverrides(settings *observe.Settings, c *diff.Change) []diff.Edit {
	var edits []diff.Edit
	for _, edit := range c.Tables {
		parameter := observe.NewParameter(edit.Target, edit.Value)
		service, _ := settings.Service(parameter.Service) // A parameter of main.cf has no service, and so no recipient list.
		if !edit.IsGone && parameter.Name == service.RecipientList() {
			edits = append(edits, edit)
		}
	}
	return edits
}
