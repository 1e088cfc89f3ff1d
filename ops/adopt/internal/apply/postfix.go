package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
)

// This file has the stages that change main.cf and master.cf. Postfix's processes keep the configuration with which they have started, and
// an SMTP session can last minutes. So a running Postfix is changed in up to three stages, each of which suits the processes of the one before:
//
//	prepare   adds the front end (Change.Connect), which is postraft's proxymap(8), in the form for its test (Change.Trial);
//	          proxy_read_maps temporarily approves both the old and the new tables
//	switch    replaces the tables (Change.Tables), and drains Postfix: it waits until the old processes have exited
//	finish    removes the temporary approvals, and after a revert the front end (Change.Disconnect)
//
// If no running process can lose a table, nothing needs draining, and the last stage replaces the tables too. Undoing the stage that has
// replaced them also drains, because new processes use the new tables by then.
//
// A Postfix that is stopped gets its final configuration at once. broken.go has the differences for a front end that does not work.

// postfixStages returns the stages that change main.cf and master.cf, and reports whether Postfix is running.
func (r *Relay) postfixStages(ctx context.Context, p *plan.Plan, c *diff.Change) (stages []rollout.Stage, isRunning bool, err error) {
	isRunning, err = r.master.IsRunning(ctx)
	if err != nil {
		return nil, false, fmt.Errorf("ask whether Postfix is running: %w", err)
	}
	if isRunning {
		stages, err = r.stagesWhileRunning(ctx, p, c)
		return stages, true, err
	}
	files, err := r.finalFiles(ctx, c)
	if err != nil {
		return nil, false, err
	}
	return []rollout.Stage{{Name: "configure Postfix", Files: files}}, false, nil
}

// finalFiles returns main.cf, master.cf and the record as they are after the whole change.
func (r *Relay) finalFiles(ctx context.Context, c *diff.Change) (rollout.Files, error) {
	files, err := c.FilesAfter(ctx, r.Host.Settings, slices.Concat(c.Connect, c.Tables, c.Disconnect), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(files, c.Record)
	return files, nil
}

// stagesWhileRunning returns the stages "prepare" and "switch" if the change needs them. There always is a last one that reloads
// Postfix, because an earlier run may have been killed just before it did.
func (r *Relay) stagesWhileRunning(ctx context.Context, p *plan.Plan, c *diff.Change) ([]rollout.Stage, error) {
	drain := func(ctx context.Context) error { return r.master.Drain(ctx, r.config.Wait+r.throttleTime(c)) }
	verifyNewTables := func(ctx context.Context) error { return r.verifyPrepared(ctx, p, c) }
	approvals := temporaryApprovals(p)
	switchesAtOnce := p.IsRevert() && r.hasBrokenLookups(c)
	needsPreparation := len(c.Connect)+len(c.Tables)+len(c.Disconnect) > 0 && !switchesAtOnce
	needsDrain := removesTablesInUse(p, c)

	var stages []rollout.Stage
	if needsPreparation {
		files, err := c.FilesAfter(ctx, r.Host.Settings, slices.Concat(c.Connect, c.Trial, earlyEdits(p, c)), approvals)
		if err != nil {
			return nil, err
		}
		stages = append(stages, rollout.Stage{
			Name:   "prepare Postfix, and test the new tables",
			Files:  files,
			Reload: r.master.Reload,
			Verify: verifyNewTables,
			Recover: func(ctx context.Context, cause error) ([]rollout.Stage, error) {
				return r.stagesWithoutFrontEnd(ctx, p, c, cause)
			},
		})
	}
	if needsDrain {
		files, err := c.FilesAfter(ctx, r.Host.Settings, switchEdits(p, c), approvals)
		if err != nil {
			return nil, err
		}
		r.addRecord(files, c.Record)
		stage := rollout.Stage{
			Name:        "switch Postfix, and wait for its current sessions",
			Files:       files,
			Reload:      r.master.Reload,
			Drain:       drain,
			DrainOnUndo: drain,
		}
		if switchesAtOnce {
			stage.Name = "replace the broken front end, and switch Postfix"
			stage.Verify = verifyNewTables
		}
		stages = append(stages, stage)
	}

	files, err := r.finalFiles(ctx, c)
	if err != nil {
		return nil, err
	}
	last := rollout.Stage{
		Name:   "reload Postfix, and verify its lookups",
		Files:  files,
		Reload: r.master.Reload,
		Verify: func(ctx context.Context) error { return r.verifyLookups(ctx, p) },
	}
	if needsPreparation && !needsDrain {
		last.DrainOnUndo = drain // This is the stage that switches the tables.
	}
	return append(stages, last), nil
}

// switchEdits returns the edits that are in effect while the old processes exit.
func switchEdits(p *plan.Plan, c *diff.Change) []diff.Edit {
	if p.IsRevert() {
		return slices.Concat(c.Trial, c.Tables, editsOfBrokenServices(c))
	}
	return slices.Concat(c.Connect, c.Tables)
}

// removesTablesInUse reports whether processes that are running now may lose a table by a change. They keep the files that they
// have opened, but a proxied table stops working when its approval is withdrawn.
func removesTablesInUse(p *plan.Plan, c *diff.Change) bool {
	// An interrupted migration may have left processes with any of its tables.
	if p.Settings.IsUnfinished() {
		return true
	}
	repairsProxiedTable := slices.ContainsFunc(p.Drifts, func(drift baseline.Drift) bool { return drift.Use.Proxied })
	if repairsProxiedTable || p.LosesPrefix() || len(p.PutBack) > 0 {
		return true
	}
	if p.IsRevert() {
		return len(c.Tables)+len(c.Disconnect) > 0
	}
	return slices.ContainsFunc(p.Tables, replacesProxiedTable)
}

// replacesProxiedTable reports whether a table that Postfix reads through proxymap(8) gets another name.
func replacesProxiedTable(t *plan.Table) bool {
	isUpgraded := slices.ContainsFunc(t.Uses, func(u *plan.Use) bool { return u.UpgradedName != "" })
	return t.IsProxied() && t.PublishedAs == "" && (t.RaftTable != "" || isUpgraded)
}

// temporaryApprovals returns the proxied tables that Postfix uses before or after the change, or that the verification looks up.
func temporaryApprovals(p *plan.Plan) observe.Approvals {
	approvals := observe.Approvals{}
	for param, tables := range p.Settings.TemporaryApprovals { // These are from an interrupted migration.
		approvals[param] = slices.Clone(tables)
	}
	approvals.Add("proxy_read_maps", probeTable) // The verification tests proxymap(8) itself with this.
	for _, t := range p.Tables {
		if p.GainsPrefix(t) {
			approvals.Add("proxy_read_maps", proxiedInMainCF(t.Name.String()))
		}
		for _, u := range t.Uses {
			if raftTable := cmp.Or(t.AnsweredBy(), t.PublishedAs); raftTable != "" {
				approvals.Add(u.ApprovalParam(), observe.RaftPrefix+raftTable)
			}
			if (t.RaftTable != "" || t.PublishedAs != "") && u.Proxied {
				approvals.Add(u.ApprovalParam(), proxiedInMainCF(t.Name.String()))
			}
		}
	}
	for _, prefix := range p.Record.Prefixes {
		approvals.Add("proxy_read_maps", proxiedInMainCF(prefix.Table))
	}
	for _, drift := range p.Drifts {
		if drift.Use.Proxied {
			approvals.Add(drift.Use.ApprovalParam(), proxiedInMainCF(drift.Table.Name.String()))
		}
	}
	return approvals
}

// proxiedInMainCF returns a table with "proxy:" in front, and with each "$" escaped for main.cf.
func proxiedInMainCF(table string) string {
	return "proxy:" + strings.ReplaceAll(table, "$", "$$")
}

// earlyEdits returns the edits that override the tables of a delivery agent. They must be in effect before main.cf changes,
// because a new process reads main.cf at once, but gets its options only after a reload.
func earlyEdits(p *plan.Plan, c *diff.Change) []diff.Edit {
	if p.IsRevert() {
		return nil
	}
	var edits []diff.Edit
	for _, e := range c.Tables {
		parameter := observe.NewParameter(e.Target, e.Value)
		service, _ := p.Settings.Service(parameter.Service)
		if !e.IsGone && parameter.Name == service.RecipientList() {
			edits = append(edits, e)
		}
	}
	return edits
}
