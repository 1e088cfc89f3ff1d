package apply

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A migration creates raft tables before it changes any configuration. If it then fails, nothing keeps those tables current, and they would
// conflict with the next attempt, on this relay or on another. So this file removes what the failed run has created: its raft tables, the
// cluster's memory of their sources, and the agent's copies of the .cf files of SQL and LDAP tables.

// discardTimeout limits the whole removal, which also runs after the operator has interrupted the command.
const discardTimeout = 30 * time.Second

// Discard removes what a failed migration has created, and returns notes about what it could not remove. It removes nothing if the
// configuration has not been restored, because Postfix or the agent may then use the tables.
func (r *Relay) Discard(ctx context.Context, p *plan.Plan) (notes []string) {
	if !r.isRestored() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()

	deadline := time.Now().Add(forgetTimeout)
	for _, t := range p.Tables {
		hadSource := slices.ContainsFunc(r.Host.Agent.Sources, func(state api.SourceState) bool { return state.Table == t.RaftTable })
		if t.NeedsSource() && !hadSource && !t.IsCreated {
			r.forgetSource(ctx, t.RaftTable, deadline) // The table stays, because it is older than this run.
		}
		if t.HasNewCFCopy {
			if err := fsutil.Remove(t.Source.File); err != nil {
				notes = append(notes, fmt.Sprintf("delete the copy of the server's password yourself: %v", err))
			}
		}
	}
	for _, table := range r.createdTables(p) {
		if err := r.dropUnlessUsed(ctx, p, table, deadline); err != nil {
			notes = append(notes, fmt.Sprintf("the new raft table %s was not dropped: %v; unless another relay uses it, "+
				"run: postraft table drop %[1]s", table, err))
		}
	}
	r.requestDriftCheck(ctx)
	return notes
}

// isRestored reports whether none of this run's edits remains in the configurations of Postfix and the agent.
func (r *Relay) isRestored() bool {
	originals := rollout.Files{}
	for _, path := range append(r.Host.Agent.Files(), r.Host.Settings.Path("main.cf"), r.Host.Settings.Path("master.cf")) {
		originals[path] = r.disk.Original(path)
	}
	return r.disk.Has(originals)
}

// createdTables returns the raft tables that did not exist before this run, and that it has created or given to the agent as fallback copies.
func (r *Relay) createdTables(p *plan.Plan) []string {
	tables := p.MissingLastTables()
	for _, t := range p.Tables {
		if t.IsCreated {
			tables = append(tables, t.RaftTable)
		}
		if t.Fallback != nil && !p.HasRecordedFallback(t) && !r.Host.Agent.HasTable(t.Fallback.RaftTable) {
			tables = append(tables, t.Fallback.RaftTable)
		}
	}
	return tables
}

// dropUnlessUsed drops a raft table and forgets its source, unless some relay has that source or names the table. Another relay may have
// been migrated at the same time.
func (r *Relay) dropUnlessUsed(ctx context.Context, p *plan.Plan, table string, deadline time.Time) error {
	relays, err := r.config.Agent.Relays(ctx)
	if err != nil {
		return err
	}
	isInPlan := slices.ContainsFunc(p.Tables, func(t *plan.Table) bool { return t.MigratedTo == table })
	isUsedHere := isInPlan && !p.HasAppended(table)
	if isUsedHere || r.isUsedElsewhere(relays.Groups, table) {
		return nil
	}
	return r.forgetAndDrop(ctx, table, deadline)
}

// forgetAndDrop forgets the source of a raft table, and drops the table unless another relay still has that source.
func (r *Relay) forgetAndDrop(ctx context.Context, table string, deadline time.Time) error {
	if isRefused := r.forgetSource(ctx, table, deadline); isRefused {
		return nil
	}
	err := r.config.Agent.AlterTable(ctx, &fsm.Drop{Table: table}, true)
	if api.HasKind(err, api.NoTable) || api.HasKind(err, api.NotFound) {
		return nil // The table was never filled.
	}
	return err
}
