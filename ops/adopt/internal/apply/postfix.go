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

// This file has the stages that change main.cf and master.cf, in a migration and in a revert. Postfix's processes keep the configuration
// with which they have started, and an SMTP session can last minutes. So a running Postfix is changed in stages, each of which suits the
// processes of the one before:
//
//	add       adds the services that master.cf lacks, such as proxymap-local
//	prepare   lets proxy_read_maps temporarily approve both the old and the new tables, and tests the new ones;
//	          a migration also adds the front end, which is postraft's proxymap(8)
//	switch    replaces the tables, and drains Postfix: it waits until the old processes have exited
//	release   replaces the front end by Postfix's own proxymap(8), in a revert
//	finish    removes the temporary approvals; a revert also removes the services that the migration has added
//
// If no running process can lose a table, nothing needs draining, and the last stage replaces the tables too. Undoing the stage that has
// replaced them also drains, because new processes use the new tables by then.
//
// The front end passes requests on to proxymap-local and proxywrite-local. When a service leaves master.cf, master(8) kills its processes,
// even in the middle of a lookup or an update. So those two leave one reload after the front end: a revert has the stage "release" for
// that, and the rollback of a migration undoes the stage "add" last.
//
// A Postfix that is stopped gets its final configuration at once.

// A postfixSwitch has all in which the stages of a migration differ from those of a revert. switchToRaftTables and switchToOriginals return
// one for each direction.
type postfixSwitch struct {
	change *diff.Change // all its edits are in effect after the last stage

	prepareEdits []diff.Edit       // are in effect while the new tables are tested
	switchEdits  []diff.Edit       // are in effect while the old processes exit
	releaseEdits []diff.Edit       // follow switchEdits, and replace the front ends that still work
	approvals    observe.Approvals // are in effect until the last stage

	// needsDrain is true if a running process would lose a table without the temporary approvals.
	needsDrain bool

	// replacesBrokenFrontEnd omits the stage "prepare", whose test could not pass. The stage "switch" then makes that test; see broken.go.
	replacesBrokenFrontEnd bool

	testNewTables func(ctx context.Context) error // tests the proxymap service and the new tables, before Postfix uses those
	verifyLookups func(ctx context.Context) error // tests the new tables in the final configuration

	// recoverFromTest is the rollout.Stage.Recover of the stage "prepare". It may be nil.
	recoverFromTest func(ctx context.Context, cause error) ([]rollout.Stage, error)
}

// postfixStages returns the stages that change main.cf and master.cf, and reports whether Postfix is running.
func (r *Relay) postfixStages(ctx context.Context, s postfixSwitch) (stages []rollout.Stage, isRunning bool, err error) {
	isRunning, err = r.master.IsRunning(ctx)
	if err != nil {
		return nil, false, fmt.Errorf("ask whether Postfix is running: %w", err)
	}
	if isRunning {
		stages, err = r.stagesWhileRunning(ctx, s)
		return stages, true, err
	}
	files, err := r.finalFiles(ctx, s.change)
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

// stagesWhileRunning returns the stages that a change needs. There always is a last one that reloads Postfix, because an earlier run
// may have been killed just before it did.
func (r *Relay) stagesWhileRunning(ctx context.Context, s postfixSwitch) ([]rollout.Stage, error) {
	c := s.change
	drain := func(ctx context.Context) error { return r.master.Drain(ctx, r.config.Wait+r.throttleTime(c)) }
	needsPreparation := len(c.Connect)+len(c.Tables)+len(c.Disconnect) > 0 && !s.replacesBrokenFrontEnd

	var stages []rollout.Stage
	if additions := c.ServiceAdditions(r.Host.Settings); needsPreparation && len(additions) > 0 {
		stage, err := r.interimStage(ctx, s, "add services to master.cf", additions)
		if err != nil {
			return nil, err
		}
		stages = append(stages, stage)
	}
	if needsPreparation {
		stage, err := r.interimStage(ctx, s, "prepare Postfix, and test the new tables", s.prepareEdits)
		if err != nil {
			return nil, err
		}
		stage.Verify = s.testNewTables
		stage.Recover = s.recoverFromTest
		stages = append(stages, stage)
	}
	if s.needsDrain {
		stage, err := r.interimStage(ctx, s, "switch Postfix, and wait for its current sessions", s.switchEdits)
		if err != nil {
			return nil, err
		}
		r.addRecord(stage.Files, c.Record)
		stage.Drain = drain
		stage.DrainOnUndo = drain
		if s.replacesBrokenFrontEnd {
			stage.Name = "replace the broken front end, and switch Postfix"
			stage.Verify = s.testNewTables
		}
		stages = append(stages, stage)
	}
	if len(s.releaseEdits) > 0 {
		stage, err := r.interimStage(ctx, s, "replace the front end", slices.Concat(s.switchEdits, s.releaseEdits))
		if err != nil {
			return nil, err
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
		Verify: s.verifyLookups,
	}
	if needsPreparation && !s.needsDrain {
		last.DrainOnUndo = drain // This is the stage that switches the tables.
	}
	return append(stages, last), nil
}

// interimStage returns a stage that reloads Postfix with some edits of a change, and with the temporary approvals. Those also tell the
// next run that this one has not finished.
func (r *Relay) interimStage(ctx context.Context, s postfixSwitch, name string, edits []diff.Edit) (rollout.Stage, error) {
	files, err := s.change.FilesAfter(ctx, r.Host.Settings, edits, s.approvals)
	if err != nil {
		return rollout.Stage{}, err
	}
	return rollout.Stage{Name: name, Files: files, Reload: r.master.Reload}, nil
}

// mayHaveOutdatedProxiedTables reports whether a running process may use a proxied table that the baseline of a plan does not show. An
// interrupted run may have left processes with any of its tables, and a template may have restored an original table with "proxy:".
func mayHaveOutdatedProxiedTables(base *baseline.Baseline) bool {
	return base.Settings.IsUnfinished() || slices.ContainsFunc(base.Drifts, func(drift baseline.Drift) bool { return drift.Use.Proxied })
}

// temporaryApprovals returns the proxied tables that Postfix uses before or after a change, or that the verification looks up. tables are
// those of the plan, and newlyProxied those among them that get the prefix "proxy:".
func temporaryApprovals(base *baseline.Baseline, tables, newlyProxied []*plan.Table) observe.Approvals {
	approvals := observe.Approvals{}
	for param, tables := range base.Settings.TemporaryApprovals { // These are from an interrupted migration.
		approvals[param] = slices.Clone(tables)
	}
	approvals.Add("proxy_read_maps", probeTable) // The verification tests proxymap(8) itself with this.
	for _, t := range tables {
		if slices.Contains(newlyProxied, t) {
			approvals.Add("proxy_read_maps", proxiedInMainCF(t.Name.String()))
		}
		for _, u := range t.Uses {
			if raftTable := cmp.Or(t.AnsweredBy(), t.WatchedFor); raftTable != "" {
				approvals.Add(u.ApprovalParam(), observe.RaftPrefix+raftTable)
			}
			if (t.RaftTable != "" || t.WatchedFor != "") && u.Proxied {
				approvals.Add(u.ApprovalParam(), proxiedInMainCF(t.Name.String()))
			}
		}
	}
	for _, prefix := range base.Record.Prefixes {
		approvals.Add("proxy_read_maps", proxiedInMainCF(prefix.Table))
	}
	for _, drift := range base.Drifts {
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
