package apply

// This file says how a revert switches a running Postfix from raft tables back to its original tables, and how it tests them. postfix.go makes
// stages of that. The front end is postraft's replacement for proxymap(8). Nothing here depends on the agent, which may be down.
//
// Package exporter has already tested the originals as root. So only those that proxymap(8) opens are tested again here, such as
// proxy:hash:/etc/postfix/virtual: that daemon may deny a table, or be unable to read its file or to reach its server.

import (
	"context"
	"fmt"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/internal/verify"
)

// switchToOriginals returns the switch of a revert. It keeps the front end until the last stage, because the old processes need it for the
// raft tables. broken.go has the exception.
func (r *Relay) switchToOriginals(p *plan.Revert, c *diff.Change) postfixSwitch {
	hasEdits := len(c.Tables)+len(c.Disconnect) > 0
	return postfixSwitch{
		change:                 c,
		prepareEdits:           c.Trial,
		switchEdits:            slices.Concat(c.Trial, c.Tables, editsOfBrokenServices(c)),
		approvals:              temporaryApprovals(&p.Baseline, p.Tables, nil),
		needsDrain:             hasEdits || mayHaveOutdatedProxiedTables(&p.Baseline) || p.LosesPrefix(),
		replacesBrokenFrontEnd: r.hasBrokenLookups(c),
		testNewTables:          func(ctx context.Context) error { return r.testOriginals(ctx, p, c) },
		verifyLookups:          func(ctx context.Context) error { return r.verifyOriginalLookups(ctx, p) },
		recoverFromTest: func(ctx context.Context, cause error) ([]rollout.Stage, error) {
			return r.stagesWithoutFrontEnd(ctx, p, c, cause)
		},
	}
}

// testOriginals fails unless Postfix could use the proxymap service, and the original tables through it.
func (r *Relay) testOriginals(ctx context.Context, p *plan.Revert, c *diff.Change) error {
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
		isAcceptedByForce := !t.Check.Equal()
		if isAcceptedByForce || !t.IsProxied() {
			continue
		}
		if len(t.ProbeKeys) > 0 && !p.Options.Force {
			if err := r.verifyProxiedServer(ctx, t); err != nil {
				return err
			}
		}
		hasProxiedLookups := slices.ContainsFunc(t.Uses, func(u *plan.Use) bool { return u.Proxied && !u.IsCache })
		if hasProxiedLookups && !t.SkipsEntries {
			if err := rollout.Retry(ctx, settleTimeout, func() error { return r.verifyProxiedFile(ctx, t) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// verifyProxiedServer fails unless proxymap(8) can look up keys in a table on an SQL or LDAP server.
func (r *Relay) verifyProxiedServer(ctx context.Context, t *plan.Table) error {
	err := rollout.Retry(ctx, settleTimeout, func() error {
		_, err := load.Postfix(ctx, r.postfix, "proxy:"+t.Name.String(), t.ProbeKeys)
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
	expected := func(keys []string) ([]load.Answer, error) { return load.Postfix(ctx, r.postfix, t.Name.String(), keys) }
	proxied := "proxy:" + t.Name.String()
	return compareAnswers(proxied, sample, verify.AskPostfix(ctx, r.postfix, proxied), expected)
}
