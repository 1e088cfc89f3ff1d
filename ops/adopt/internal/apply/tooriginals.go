package apply

// This file describes how a revert switches a running Postfix from raft tables back to its original tables. postfixStages, in postfix.go,
// turns the description into stages. Nothing here depends on the agent, which may be down.
//
// The edits of main.cf and master.cf come in three groups, which are fields of diff.Change, and take effect in this order:
//
//	Trial        adds the option --passthrough, if it is missing, to the front end, which is postraft's replacement for proxymap(8)
//	Tables       restores the originals, for example proxy:hash:/etc/postfix/virtual in place of proxy:raft:virtual
//	Disconnect   removes the front end from master.cf, and then its passthrough services
//
// With --passthrough, the front end hands other tables to Postfix's own proxymap(8), so the originals can be tested after Trial.
// After Tables, Postfix is drained: the revert waits until the old processes have exited, because they keep using the raft tables through
// the front end. broken.go has the order for a front end that does not work.
//
// Package exporter has already tested each original as root. Only the originals with "proxy:" are tested again here, because proxymap(8) may
// deny a table, or be unable to read its file or to reach its server.

import (
	"context"
	"fmt"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/verify"
)

func (r *Relay) transitionToOriginals(p *plan.Revert, c *diff.Change) transition {
	// Postfix needs a drain if a running process may be using a table with "proxy:" that the revert takes away.
	removesTablesOrFrontEnd := len(c.Tables)+len(c.Disconnect) > 0
	removesProxyPrefix := p.LosesPrefix() // as in proxy:mysql:/etc/postfix/box.cf, if the migration has added the prefix
	needsDrain := removesTablesOrFrontEnd || removesProxyPrefix || mayHaveOutdatedProxiedTables(&p.Baseline)

	var newlyProxied []*plan.Table // A revert adds "proxy:" to no table.
	return transition{
		change:                 c,
		prepareEdits:           c.Trial,
		switchEdits:            slices.Concat(c.Trial, c.Tables, diff.EditsOfServices(c.Disconnect, c.Broken...)),
		releaseEdits:           diff.EditsOfServices(c.Disconnect, r.workingServices(c)...),
		approvals:              temporaryApprovals(&p.Baseline, p.Tables, newlyProxied),
		needsDrain:             needsDrain,
		replacesBrokenFrontEnd: r.hasBrokenLookups(c),
		testNewTables:          func(ctx context.Context) error { return r.testOriginals(ctx, p, c) },
		verifyLookups:          func(ctx context.Context) error { return r.verifyOriginalLookups(ctx, p) },
		recoverFromTest: func(ctx context.Context, cause error) ([]rollout.Stage, error) {
			return r.stagesWithoutFrontEnd(ctx, p, c, cause)
		},
	}
}

// testOriginals fails unless the proxymap service answers, and can use the original tables.
func (r *Relay) testOriginals(ctx context.Context, p *plan.Revert, c *diff.Change) error {
	// After a service has failed to start, master(8) makes no new attempt for a while.
	if err := r.awaitThrottledService(ctx, c); err != nil {
		return err
	}
	if err := rollout.Retry(ctx, settleTimeout, func() error { return r.probeService(ctx) }); err != nil {
		return err
	}
	return r.verifyOriginalLookups(ctx, p)
}

// verifyOriginalLookups fails unless proxymap(8) can use each original table that has the prefix "proxy:".
func (r *Relay) verifyOriginalLookups(ctx context.Context, p *plan.Revert) error {
	for _, t := range p.Tables {
		if !t.IsProxied() {
			continue
		}
		if t.HasFailedComparison() {
			continue // The revert has come this far only because the operator has accepted the failure with --force.
		}
		isOnServer := len(t.ProbeKeys) > 0 // Package exporter chooses test keys only for SQL and LDAP tables.
		if isOnServer && !p.Options.Force {
			if err := r.verifyProxiedServer(ctx, t); err != nil {
				return err
			}
		}
		if isProxiedFile(t) {
			if err := rollout.Retry(ctx, settleTimeout, func() error { return r.verifyProxiedFile(ctx, t) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// isProxiedFile reports whether Postfix reads the exported entries of a table through proxymap(8). A revert exports no entries to a cache,
// or to a table on a server.
func isProxiedFile(t *plan.Table) bool {
	hasProxiedLookups := slices.ContainsFunc(t.Uses, func(use *plan.Use) bool { return use.Proxied && !use.IsCache })
	return hasProxiedLookups && !t.SkipsEntries
}

// verifyProxiedServer fails unless proxymap(8) can look up keys in a table on an SQL or LDAP server.
func (r *Relay) verifyProxiedServer(ctx context.Context, t *plan.Table) error {
	err := rollout.Retry(ctx, settleTimeout, func() error {
		_, err := load.AskPostmap(ctx, r.postfix, "proxy:"+t.Name.String(), t.ProbeKeys)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; see the mail log, or in an emergency switch anyway with --force", err)
	}
	return nil
}

// verifyProxiedFile fails unless a table in a file has the same answers through proxymap(8) as without it.
func (r *Relay) verifyProxiedFile(ctx context.Context, t *plan.Table) error {
	sample, err := r.sampleOf(ctx, t)
	if err != nil {
		return err
	}
	expected := func(keys []string) ([]load.Answer, error) {
		return load.AskPostmap(ctx, r.postfix, t.Name.String(), keys)
	}
	proxied := "proxy:" + t.Name.String()
	return compareAnswers(proxied, sample, verify.AskPostfix(ctx, r.postfix, proxied), expected)
}
