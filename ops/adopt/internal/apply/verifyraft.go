package apply

// A raft table with the right entries is of no use if Postfix cannot reach it. A lookup in proxy:raft:virtual takes this path:
//
//	a Postfix daemon -> the front end, which is postraft's replacement for proxymap(8) -> the agent, which holds the raft table
//
// So a migration tests the path on the running Postfix before it switches any table. testRaftTables checks, in this order, that:
//
//  1. the front end answers, and is connected to the agent;
//  2. a chrooted daemon can reach the front end;
//  3. each SQL or LDAP table that gains the prefix "proxy:" still works, if its server has answered before;
//  4. each raft table gives the right answers under the names that main.cf and master.cf will contain.

import (
	"context"
	"errors"
	"fmt"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/host/fsutil"
)

// testRaftTables makes the checks that are listed above, and returns the first failure.
func (r *Relay) testRaftTables(ctx context.Context, p *plan.Plan, c *diff.Change) error {
	// After a service has failed to start, master(8) makes no new attempt for a while.
	if err := r.awaitThrottledService(ctx, c); err != nil {
		return err
	}
	err := rollout.Retry(ctx, settleTimeout, func() error {
		if err := r.probeService(ctx); err != nil {
			return err
		}
		return r.verifyFrontEndConnected(ctx)
	})
	if err != nil {
		return err
	}
	if err := verifyChrootedServices(ctx, p.Settings); err != nil {
		return err
	}
	if err := r.verifyNewlyProxied(ctx, p); err != nil {
		return err
	}
	return r.verifyRaftLookups(ctx, p)
}

// verifyFrontEndConnected fails if the agent reports that the front end is not connected. A successful lookup does not prove the connection,
// because the front end can also answer from Postfix's own proxymap(8), or from a copy of the tables on disk.
func (r *Relay) verifyFrontEndConnected(ctx context.Context) error {
	status, err := r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	if !status.Ready {
		return nil // The front end does not use an agent that is not ready.
	}
	for _, instance := range status.Postfix {
		if !instance.Attached && fsutil.IsSameFile(instance.ConfigDir, r.Host.Settings.Dir()) {
			return errors.New("the front end in master.cf cannot connect to the agent; see the mail log")
		}
	}
	return nil
}

// verifyChrootedServices fails unless chrooted daemons can reach the front end. A lookup with postmap(1) does not prove this, because postmap
// runs outside the chroot jail, and may find another socket under the same name.
func verifyChrootedServices(ctx context.Context, settings *observe.Settings) error {
	for _, service := range settings.Services {
		usesFrontEnd := settings.ProxymapServiceOf(service) == settings.Value("proxymap_service_name")
		if !usesFrontEnd || !settings.IsChrooted(service) {
			continue
		}
		if err := load.TryAsDaemon(ctx, settings, service, probeTable); err != nil {
			return fmt.Errorf("the chrooted service %s cannot reach proxymap(8): %w", service.Name, err)
		}
		return nil // All chrooted services share one jail, so one test is enough.
	}
	return nil
}

// verifyRaftLookups fails unless Postfix gets the answers of each raft table under every name that the migration gives it.
func (r *Relay) verifyRaftLookups(ctx context.Context, p *plan.Plan) error {
	conditions := r.readConditions(ctx, p)
	for _, t := range p.Tables {
		if t.HasFailedComparison() {
			continue // The migration does not switch this table.
		}
		for _, name := range liveNames(p, t) {
			sample, err := r.sampleOf(ctx, t)
			if err != nil {
				return err
			}
			err = awaitAgreement(ctx, func() error {
				err := r.verifyName(ctx, conditions, t, name, sample)
				if err != nil {
					conditions = r.readConditions(ctx, p) // The table may have become stale meanwhile.
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}
