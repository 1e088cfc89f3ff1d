package caches

import (
	"context"

	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// NewAdviser returns the hook into an operator's change that removes the deleted keys from this relay's buffer. It is a service.NewAdviser,
// and must come after the advisers that can refuse a change.
//
// The buffer notices by itself when a key disappears from the raft table. But some keys are only in the buffer, such as an address whose
// probe has failed temporarily, and "postraft delete verify_cache ADDRESS" must clear those too.
func (c *Caches) NewAdviser(_ *service.Session, opts service.WriteOptions) service.Adviser {
	return deletionAdviser{caches: c, options: opts}
}

type deletionAdviser struct {
	caches  *Caches
	options service.WriteOptions
}

// Inspect removes the keys before the commit, so that the forwarder cannot send them after it. If the commit then fails, the daemon merely
// probes or tests them again.
func (a deletionAdviser) Inspect(_ context.Context, plan *tables.Plan) error {
	if a.options.DryRun {
		return nil
	}
	for _, table := range plan.Tables {
		if !a.caches.replica.isInUse(table.Name) {
			continue
		}
		for key := range table.RequestedDeletions() {
			a.caches.buffer.Forget(table.Name, key)
		}
	}
	return nil
}

// Report has nothing to tell the operator.
func (deletionAdviser) Report(context.Context, *service.Result) {}
