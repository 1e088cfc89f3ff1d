package apply

import (
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
)

// Postfix's processes keep the configuration with which they have started, and an SMTP session can last minutes. While Postfix runs,
// it is therefore changed in up to three stages, each of which suits the processes of the stage before it. A Postfix that is stopped
// gets its final configuration at once.

// earlyEdits returns the edits that give a delivery agent its own list of tables. They must be in effect before main.cf changes,
// because a new process reads main.cf at once, but gets its options only after a reload.
func earlyEdits(p *plan.Plan, c *diff.Change) []diff.Edit {
	if p.IsWayBack() {
		return nil
	}
	var edits []diff.Edit
	for _, e := range c.Tables {
		place := observe.NewPlace(e.Target, e.Value)
		service, _ := p.Baseline.Service(place.Service)
		if !e.IsGone && place.Param == service.RecipientList() {
			edits = append(edits, e)
		}
	}
	return edits
}

func (r *Relay) stagesWhileStopped(ctx context.Context, _ *plan.Plan, c *diff.Change) ([]rollout.Stage, error) {
	files, err := c.FilesAfter(ctx, r.Host.Settings, slices.Concat(c.Connect, c.Tables, c.Disconnect), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(files, c.Record)
	return []rollout.Stage{{Name: "configure Postfix", Files: files}}, nil
}

// stagesWhileRunning always has a stage that reloads Postfix, because an earlier run may have been killed just before it did.
func (r *Relay) stagesWhileRunning(ctx context.Context, p *plan.Plan, c *diff.Change) ([]rollout.Stage, error) {
	verifyLookups := func(ctx context.Context) error { return r.verifyLookups(ctx, p) }
	drain := func(ctx context.Context) error { return r.master.Drain(ctx, r.config.Wait) }
	extra := temporaryApprovals(p)
	last := rollout.Stage{Name: "reload Postfix, and verify its lookups", Reload: r.master.Reload, Verify: verifyLookups}
	var stages []rollout.Stage

	if len(c.Connect)+len(c.Tables) > 0 {
		prepared, err := c.FilesAfter(ctx, r.Host.Settings, slices.Concat(c.Connect, c.Trial, earlyEdits(p, c)), extra)
		if err != nil {
			return nil, err
		}
		stages = append(stages, rollout.Stage{
			Name:   "prepare Postfix, and test the new tables",
			Files:  prepared,
			Reload: r.master.Reload,
			Verify: func(ctx context.Context) error { return r.verifyPrepared(ctx, p) },
		})
		last.DrainOnUndo = drain
	}

	edits := slices.Concat(c.Connect, c.Tables)
	if removesTablesInUse(p, c) {
		switched, err := c.FilesAfter(ctx, r.Host.Settings, edits, extra)
		if err != nil {
			return nil, err
		}
		r.addRecord(switched, c.Record)
		stages = append(stages, rollout.Stage{
			Name:        "switch Postfix, and wait for its current sessions",
			Files:       switched,
			Reload:      r.master.Reload,
			Drain:       drain,
			DrainOnUndo: drain,
		})
		last.DrainOnUndo = nil
	}

	var err error
	last.Files, err = c.FilesAfter(ctx, r.Host.Settings, append(edits, c.Disconnect...), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(last.Files, c.Record)
	return append(stages, last), nil
}

// removesTablesInUse reports whether processes that are running now may lose a table by a change. They keep the files that they
// have opened, but not a proxied table.
func removesTablesInUse(p *plan.Plan, c *diff.Change) bool {
	if p.Baseline.IsUnfinished() || slices.ContainsFunc(p.Reversions, func(r plan.Reversion) bool { return r.Use.Proxied }) {
		return true
	}
	if p.IsWayBack() {
		return len(c.Tables)+len(c.Disconnect) > 0
	}
	return slices.ContainsFunc(p.Tables, func(t *plan.Table) bool {
		isUpgraded := slices.ContainsFunc(t.Uses, func(u *plan.Use) bool { return u.UpgradedName != "" })
		return t.IsProxied() && (t.RaftTable != "" || isUpgraded)
	})
}

// temporaryApprovals returns the proxied tables that Postfix uses before or after the change.
func temporaryApprovals(p *plan.Plan) observe.Approvals {
	extra := maps.Clone(p.Baseline.TemporaryApprovals)
	extra.Add("proxy_read_maps", probeTable)
	for _, t := range p.Tables {
		for _, u := range t.Uses {
			if t.AnsweredBy() != "" {
				extra.Add(u.ApprovalParam(), observe.RaftPrefix+t.AnsweredBy())
			}
			if t.RaftTable != "" && u.Proxied {
				extra.Add(u.ApprovalParam(), "proxy:"+strings.ReplaceAll(t.Name.String(), "$", "$$"))
			}
		}
	}
	for _, r := range p.Reversions {
		if r.Use.Proxied {
			extra.Add(r.Use.ApprovalParam(), "proxy:"+strings.ReplaceAll(r.Table.Name.String(), "$", "$$"))
		}
	}
	return extra
}
