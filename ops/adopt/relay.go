package adopt

import (
	"context"
	"errors"

	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// A Relay is one Postfix instance together with the agent on its host. Its methods are called in this order:
//
//  1. OpenRelay locks and reads the configuration.
//  2. NewPlan or NewLeave decides what becomes of each table. The caller then copies the entries with the methods of the Plan.
//  3. Steps works out the changes, so that the caller can show them.
//  4. Apply makes the changes, and Close releases the lock.
//
// Only Apply writes to the configuration, and never to a file that has changed since step 1.
type Relay struct {
	Settings *Settings  // as the files had them in step 1
	Status   api.Status // of the agent; zero if it is down

	config RelayConfig
	host   *observe.Host
	locked *apply.Relay // nil after InspectRelay
}

// OpenRelay reads the configurations, and keeps other migrations from changing them until Close. It needs root.
func OpenRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	locked, err := apply.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	relay := newRelay(config, locked.Host)
	relay.locked = locked
	return relay, nil
}

// InspectRelay is like OpenRelay for a preview. It needs no root and takes no lock, and the Relay refuses to Apply.
func InspectRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	host, err := apply.Observe(ctx, config)
	if err != nil {
		return nil, err
	}
	return newRelay(config, host), nil
}

func newRelay(config RelayConfig, host *observe.Host) *Relay {
	config.Steps.Aliases = host.Agent.Status.Aliases
	return &Relay{
		Settings: &Settings{observed: *host.Settings},
		Status:   host.Agent.Status,
		config:   config,
		host:     host,
	}
}

// Close lets other migrations run.
func (r *Relay) Close() {
	if r.locked != nil {
		r.locked.Close()
	}
}

// AgentError returns why the agent was not reached, or nil.
func (r *Relay) AgentError() error {
	return r.host.Agent.Err
}

// NewPlan plans a migration that Apply carries out. Unlike one by hand, it can set up mirrors, and it repairs what has been undone
// of an earlier migration. Only a preview works while the agent is down.
func (r *Relay) NewPlan(options Options) (*Plan, error) {
	if r.locked != nil && r.AgentError() != nil {
		return nil, r.AgentError()
	}
	planned, err := plan.ForApply(r.host, options)
	if err == nil && r.locked != nil {
		planned.ExcludeUnsyncable()
	}
	return publishMigration(planned, err)
}

// NewPlanByHand is like NewPlan, but leaves out what only Apply can do. Import then copies no table that Plan.Steps would not use.
func (r *Relay) NewPlanByHand(options Options) (*Plan, error) {
	options.Apply = false
	options.Mirrors = r.Status.Mirrors
	return publishMigration(plan.New(r.host, options))
}

// NewLeave plans a revert. With names, the operator chooses original tables, as in Options.Names.
func (r *Relay) NewLeave(names map[string]string) (*Plan, error) {
	return publishRevert(plan.ForRevert(r.host, Options{Names: names, Apply: r.locked != nil}))
}

// Steps returns what Apply would change. If Apply would certainly fail, that is an error, or in a preview a note.
func (r *Relay) Steps(ctx context.Context, p *Plan) (*Steps, error) {
	defer p.refresh()
	if p.revert != nil {
		revert := p.currentRevert()
		steps := diff.ForRevert(revert, r.config.Steps)
		return r.afterPreflight(steps, apply.PreflightRevert(revert, steps))
	}
	migration := p.currentMigration()
	steps, err := diff.ForApply(ctx, migration, r.config.Agent, r.config.Steps)
	if err != nil {
		return nil, err
	}
	return r.afterPreflight(steps, apply.PreflightMigration(migration, steps))
}

// afterPreflight returns the steps, or the obstacle at which Apply would fail. A preview gets the steps with a note about the obstacle.
func (r *Relay) afterPreflight(steps *Steps, obstacle error) (*Steps, error) {
	if obstacle == nil {
		return steps, nil
	}
	if r.locked != nil {
		return nil, obstacle
	}
	note := "--apply would stop: " + api.Classify(obstacle).Text
	steps.Notes = append(steps.Notes, note)
	steps.Advice = append(steps.Advice, note)
	return steps, nil
}

// Apply changes and reloads the configurations, for a plan whose tables have been imported or exported, and verified. Mail keeps
// flowing meanwhile. If Apply fails, it restores the configurations.
func (r *Relay) Apply(ctx context.Context, p *Plan, steps *Steps) (*Outcome, error) {
	if r.locked == nil {
		return nil, api.Errorf(api.Usage, "a relay from InspectRelay cannot be changed")
	}
	if p.revert != nil {
		return r.revert(ctx, p, steps)
	}
	return r.migrate(ctx, p, steps)
}

// migrate is Apply for a migration.
func (r *Relay) migrate(ctx context.Context, p *Plan, steps *Steps) (*Outcome, error) {
	outcome, err := r.locked.Migrate(ctx, p.currentMigration(), steps)
	if unfillable, ok := errors.AsType[*apply.UnfillableError](err); ok {
		outcome, err = r.migrateWithout(ctx, p, steps, unfillable)
	}
	if err != nil {
		return nil, err
	}
	r.locked.AddStaleLimits(ctx, outcome)
	return outcome, nil
}

// revert is Apply for a revert.
func (r *Relay) revert(ctx context.Context, p *Plan, steps *Steps) (*Outcome, error) {
	outcome, err := r.locked.Revert(ctx, p.currentRevert(), steps)
	if err != nil {
		return nil, err
	}
	if p.export != nil {
		outcome.Notes = append(outcome.Notes, p.export.LateChanges(ctx, r.config.Agent)...)
	}
	return outcome, nil
}

// Discard removes the raft tables and sources that a migration has created, after its import or Apply has failed. It returns notes about
// what it could not remove.
func (r *Relay) Discard(ctx context.Context, p *Plan) []string {
	if r.locked == nil || p.revert != nil {
		return nil
	}
	return r.locked.Discard(ctx, p.currentMigration())
}

// migrateWithout repeats a migration without the fallback copies that the agent cannot fill. It replaces the steps by those that it carries
// out.
func (r *Relay) migrateWithout(ctx context.Context, p *Plan, steps *Steps, unfillable *apply.UnfillableError) (*Outcome, error) {
	defer p.refresh()
	var notes []string
	for _, t := range p.currentMigration().Tables {
		if cause := unfillable.Causes[t]; cause != nil {
			notes = append(notes, p.currentMigration().WithdrawFallback(t, cause))
		}
	}
	remaining, err := r.Steps(ctx, p)
	if err != nil {
		return nil, err
	}
	*steps = *remaining
	outcome, err := r.locked.Migrate(ctx, p.currentMigration(), steps)
	if err != nil {
		return nil, err
	}
	outcome.Notes = append(outcome.Notes, notes...)
	return outcome, nil
}
