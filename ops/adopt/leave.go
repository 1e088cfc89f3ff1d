package adopt

import (
	"context"

	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// The public Plan serves both directions, so the methods in this file check at run time that it has come from NewLeave.

// notARevert tells a caller that it has passed the plan of a migration.
const notARevert = "the plan is for a migration; plan a revert with NewLeave"

// publishRevert is publishMigration for a revert.
func publishRevert(revert *plan.Revert, err error) (*Plan, error) {
	if err != nil {
		return nil, err
	}
	p := newPublicPlan(&revert.Baseline, revert.Options, revert.Tables)
	p.revert = revert
	return p, nil
}

// currentRevert returns the internal plan of a revert, with the caller's changes. The plan must be one for a revert.
func (p *Plan) currentRevert() *plan.Revert {
	p.revert.Options = p.Options
	p.copyCallersChanges(&p.revert.Baseline)
	return p.revert
}

// CompareFiles reads the raft tables, and compares the original tables with them, including those on SQL and LDAP servers. It
// needs neither quorum nor a running agent.
func (p *Plan) CompareFiles(ctx context.Context, postfix postcmd.Postfix, agent *client.Client) error {
	if p.revert == nil {
		return api.Errorf(api.Usage, notARevert)
	}
	defer p.refresh()
	export, err := exporter.Prepare(ctx, p.currentRevert(), postfix, agent)
	if err != nil {
		return err
	}
	p.export = export
	return nil
}

// Export writes the entries of the raft tables to the files of the original tables. It keeps the old files under other names.
func (p *Plan) Export(ctx context.Context, postfix postcmd.Postfix, agent *client.Client, configDir string) error {
	defer p.refresh()
	if p.export == nil {
		if err := p.CompareFiles(ctx, postfix, agent); err != nil {
			return err
		}
	}
	return p.export.Write(ctx, configDir)
}

// CheckOriginals returns an error for the first original table that has failed its verification, unless Options.Force is set.
func (p *Plan) CheckOriginals() error {
	if p.revert == nil {
		return nil // A migration restores no original.
	}
	return p.currentRevert().CheckOriginals()
}

// LeaveSteps returns the commands that make Postfix use the original tables, without postraft. Postfix works after each of them.
func (p *Plan) LeaveSteps(c StepsConfig) *Steps {
	if p.revert == nil {
		return &Steps{Warnings: []string{notARevert}}
	}
	return diff.ForRevert(p.currentRevert(), c)
}

// Leftovers returns notes about the files that Postfix needs after a revert, and that still depend on postraft.
func (p *Plan) Leftovers(ctx context.Context, postfix postcmd.Postfix, c StepsConfig, mirrors []api.MirrorState) (notes []string) {
	if p.revert == nil {
		return nil
	}
	return apply.Leftovers(ctx, p.currentRevert(), postfix, c, mirrors)
}
