package apply

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// This file has the steps of a migration that concern fallback copies, the raft tables that answer while an SQL or LDAP server is down:
//
//   - verifyNewlyProxied tests the tables that have got the prefix "proxy:". A failure there would stop mail, so it is an error.
//   - awaitFallbacks waits until the agent has filled the copies, and removeFallbacks cleans up obsolete ones. Postfix does not depend on
//     a copy while its server works, so these steps only return notes for the operator.

// fillTimeout limits the wait for the agent to fill the copies.
const fillTimeout = 5 * time.Minute

// verifyNewlyProxied fails if proxymap(8) cannot use a table that other daemons have opened so far, for example because its socket is
// only in their chroot directory. A test lookup may succeed only because the copy has answered it, so the agent's status is checked too.
func (r *Relay) verifyNewlyProxied(ctx context.Context, p *plan.Plan) error {
	keys := []string{"postraft@example.invalid"}
	for _, t := range p.Tables {
		name := t.Name.String()
		wasProxied := slices.ContainsFunc(p.Record.Prefixes, func(prefix adopted.Prefix) bool { return prefix.Table == name })
		if !p.GainsPrefix(t) || wasProxied {
			continue
		}
		start := time.Now()
		_, err := load.Postfix(ctx, r.postfix, "proxy:"+name, keys)
		if err == nil && !r.hasFailedSince(ctx, name, start) {
			continue
		}
		// If a direct lookup fails too, the server is down, and the prefix is not to blame.
		_, err = load.Postfix(ctx, r.postfix, name, keys)
		if worksDirectly := err == nil; worksDirectly {
			return fmt.Errorf("proxymap(8) cannot use %s; see the mail log, or leave the table out with --except", name)
		}
	}
	return nil
}

// hasFailedSince reports whether the agent has found the server of a table failing after some time.
func (r *Relay) hasFailedSince(ctx context.Context, table string, start time.Time) bool {
	status, err := r.config.Agent.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Fallbacks, func(state api.FallbackState) bool {
		return state.Table == table && state.FailingSince.After(start)
	})
}

// awaitFallbacks returns when the copies of a plan can answer, or cannot be filled now. It returns notes about the latter.
func (r *Relay) awaitFallbacks(ctx context.Context, p *plan.Plan) (notes []string) {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	isAnnounced := false
	for _, t := range p.Tables {
		if t.Fallback == nil || r.isFilled(ctx, t) {
			continue
		}
		if !isAnnounced {
			r.config.OnStage("wait for the fallback copies")
			isAnnounced = true
		}
		if err := r.fill(ctx, t); err != nil {
			notes = append(notes, fmt.Sprintf("the fallback copy of %s cannot answer yet: %v; the agent keeps trying, "+
				"and postraft status shows its state", t.Name, err))
		}
	}
	return notes
}

// fill makes the reader of a copy synchronize it until it is finished. That also shows the reader's errors.
func (r *Relay) fill(ctx context.Context, t *plan.Table) error {
	for {
		_, err := r.config.Agent.SyncSource(ctx, t.Fallback.RaftTable, tables.ImportOptions{}, func(int64) {})
		switch {
		case r.isFilled(ctx, t):
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("it was not filled within %v", fillTimeout)
		case err != nil:
			return err
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

func (r *Relay) isFilled(ctx context.Context, t *plan.Table) bool {
	status, err := r.config.Agent.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Fallbacks, func(state api.FallbackState) bool {
		return state.Copy == t.Fallback.RaftTable && state.Ready
	})
}

// removeFallbacks deletes the files of obsolete copies, which have passwords, and drops those copies that no other relay has a source
// for. It returns notes about failures.
func (r *Relay) removeFallbacks(ctx context.Context, p *plan.Plan, obsolete []plan.Fallback) (notes []string) {
	deadline := time.Now().Add(forgetTimeout)
	for _, f := range obsolete {
		isFileInUse := slices.ContainsFunc(p.Tables, func(t *plan.Table) bool {
			return t.Fallback != nil && t.Name == f.Source.FallbackFor()
		})
		if !isFileInUse {
			if err := os.Remove(f.Source.FallbackFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
				notes = append(notes, fmt.Sprintf("delete the copy of the server's password yourself: %v", err))
			}
		}
		if err := r.dropUnusedCopy(ctx, f.RaftTable, deadline); err != nil {
			notes = append(notes, fmt.Sprintf("the fallback copy %s was not dropped: %v; unless another relay uses it, "+
				"run: postraft table drop %[1]s", f.RaftTable, err))
		}
	}
	return notes
}

// dropUnusedCopy drops the raft table of a copy, unless another relay uses it. The cluster refuses to forget a source that any node still
// defines. This node's own removal of it takes a moment to become known, so a refusal is final only at the deadline.
func (r *Relay) dropUnusedCopy(ctx context.Context, table string, deadline time.Time) error {
	if r.Host.Agent.Err != nil || r.Host.Agent.Status.Leader == "" {
		return errors.New("the cluster is unavailable")
	}
	// Only a refusal is retried. After any other error, the drop is attempted, and reports its own failure.
	refusal := rollout.Retry(ctx, time.Until(deadline), func() error {
		if err := r.config.Agent.ForgetSource(ctx, table); api.HasKind(err, api.Refused) {
			return err
		}
		return nil
	})
	if refusal != nil {
		return nil // Another relay still needs the copy.
	}
	err := r.config.Agent.AlterTable(ctx, &fsm.Drop{Table: table}, true)
	if api.HasKind(err, api.NoTable) || api.HasKind(err, api.NotFound) {
		return nil // The copy was never filled.
	}
	return err
}
