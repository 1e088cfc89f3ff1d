package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/host/fsutil"
	"postraft/ops/source"
)

// A fallback copy that no relay needs would stay for ever, with a warning that nobody synchronizes it. So this file drops a copy in
// three cases:
//
//   - It is obsolete: an earlier migration has set it up, and this one no longer wants it.
//   - It is unfillable: this migration has tried to set it up, and the agent has failed.
//   - It is orphaned: no node defines it, as after a snapshot file was restored to a rebuilt cluster.
//
// Relays share their copies, so none is dropped while another relay has a source for it.

// removeFallbacks deletes the files of obsolete copies, which have passwords, and drops those copies that no other relay has a source
// for. A file stays if one of the planned tables needs it for a new copy. The result has notes about failures.
func (r *Relay) removeFallbacks(ctx context.Context, obsolete []plan.Fallback, planned []*plan.Table) (notes []string) {
	deadline := time.Now().Add(forgetTimeout)
	for _, f := range obsolete {
		isFileInUse := slices.ContainsFunc(planned, func(t *plan.Table) bool {
			return t.Fallback != nil && t.Name == f.Source.FallbackFor()
		})
		if !isFileInUse {
			if err := fsutil.Remove(f.Source.FallbackFile()); err != nil {
				notes = append(notes, fmt.Sprintf("delete the copy of the server's password yourself: %v", err))
			}
		}
		if err := r.dropUnusedFallback(ctx, f.RaftTable, deadline); err != nil {
			notes = append(notes, fmt.Sprintf("the fallback copy %s was not dropped: %v; unless another relay uses it, "+
				"run: postraft table drop %[1]s", f.RaftTable, err))
		}
	}
	return notes
}

// dropUnfillableFallbacks removes the new copies that have failed from the cluster, which would otherwise warn that nobody synchronizes them.
// That warning also says what to do if this step fails.
func (r *Relay) dropUnfillableFallbacks(ctx context.Context, record *migration.Record, unfillable *UnfillableError) {
	deadline := time.Now().Add(forgetTimeout)
	for t := range unfillable.Causes {
		if record.Fallbacks[t.Name.String()] != t.Fallback.RaftTable {
			r.dropUnusedFallback(ctx, t.Fallback.RaftTable, deadline)
		}
	}
}

// dropOrphanedFallbacks drops the fallback copies that no node defines, and returns notes for the operator. No relay answers from such a
// copy, and one that is migrated later fills its own again.
func (r *Relay) dropOrphanedFallbacks(ctx context.Context) (notes []string) {
	states, err := r.config.Agent.SourceStates(ctx)
	if err != nil {
		return nil // The status warns of any orphan, and the next migration drops it.
	}
	for _, state := range states {
		from, err := source.Parse(state.Source)
		if err != nil || !from.IsFallback() || !state.Vanished {
			continue
		}
		if err := r.dropUnusedFallback(ctx, state.Table, time.Now().Add(forgetTimeout)); err != nil {
			notes = append(notes, fmt.Sprintf("no relay uses the fallback copy %s, but it was not dropped: %v; "+
				"run: postraft table drop %[1]s", state.Table, err))
		}
	}
	return notes
}

// dropUnusedFallback drops the raft table of a copy, unless another relay uses it.
func (r *Relay) dropUnusedFallback(ctx context.Context, table string, deadline time.Time) error {
	if r.Host.Agent.Err != nil || r.Host.Agent.Status.Leader == "" {
		return errors.New("the cluster is unavailable")
	}
	return r.forgetAndDrop(ctx, table, deadline)
}
