package adopt

import (
	"context"

	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// A Revert returns a relay to its original tables, with the current entries of the raft tables:
//
//	virtual_alias_maps = proxy:raft:virtual   becomes   virtual_alias_maps = hash:/etc/postfix/virtual
//
// It is the way out of an emergency, so it needs neither quorum nor a running agent. Its methods are called in this order, and not
// concurrently:
//
//  1. PrepareExport compares the original tables with the raft tables. It changes nothing.
//  2. Export.Write writes the files, and Export.Verify compares the answers.
//  3. Steps works out the changes of the configuration, and Apply makes them. An operator can run StepsByHand instead.
type Revert struct {
	Plan  *plan.Revert
	relay *Relay
}

// NewRevert plans a revert. Of the options, it uses Names, with which the operator chooses original tables, and Force.
func (r *Relay) NewRevert(options Options) (*Revert, error) {
	planned, err := plan.ForRevert(r.host, Options{Names: options.Names, Force: options.Force, Apply: r.locked != nil})
	if err != nil {
		return nil, err
	}
	return &Revert{Plan: planned, relay: r}, nil
}

// Tables describes the present state of the original tables.
func (r *Revert) Tables() []*Table {
	return describeTables(r.Plan.Tables)
}

// Verified describes the original tables without a known difference.
func (r *Revert) Verified() []*Table {
	return describeTables(r.Plan.Verified())
}

// PrepareExport reads the raft tables, and compares the original tables with them, including those on SQL and LDAP servers.
func (r *Revert) PrepareExport(ctx context.Context, postfix postcmd.Postfix, agent *client.Client) (*Export, error) {
	return exporter.Prepare(ctx, r.Plan, postfix, agent)
}

// StepsByHand returns the commands that make Postfix use the original tables, without postraft. Postfix works after each of them.
func (r *Revert) StepsByHand() *Steps {
	return diff.ForRevert(r.Plan, r.relay.config.Steps)
}

// Steps returns what Apply would change. If Apply would certainly fail, that is an error, or in a preview a note.
func (r *Revert) Steps() (*Steps, error) {
	steps := r.StepsByHand()
	return r.relay.afterPreflight(steps, apply.PreflightRevert(r.Plan, steps))
}

// Apply changes and reloads the configurations, once the export has been written and verified. Mail keeps flowing meanwhile. If Apply
// fails, it restores the configurations.
func (r *Revert) Apply(ctx context.Context, export *Export, steps *Steps) (*Outcome, error) {
	if err := r.relay.checkLocked(); err != nil {
		return nil, err
	}
	outcome, err := r.relay.locked.Revert(ctx, r.Plan, steps)
	if err != nil {
		return nil, err
	}
	outcome.Notes = append(outcome.Notes, export.LateChanges(ctx, r.relay.config.Agent)...)
	return outcome, nil
}

// Leftovers returns notes about the files that Postfix needs after the revert, and that still depend on postraft.
func (r *Revert) Leftovers(ctx context.Context, postfix postcmd.Postfix) []string {
	return apply.Leftovers(ctx, r.Plan, postfix, r.relay.config.Steps, r.relay.Status.Mirrors)
}
