package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/internal/postfix/frontend"
)

// The front end is postraft's replacement for proxymap(8). If its service is broken, for example by a mistyped option in master.cf, every
// daemon with a proxy: table hangs. This file has the two rules for changing such a relay:
//
//  1. A revert normally tests the original tables through the front end, and removes it after the last old daemon has exited. A broken
//     service can neither pass that test nor release those daemons. So it is replaced together with the tables, and the test follows.
//     The raft tables stay approved meanwhile, because a denied smtpd(8) exits, and master(8) would then throttle the SMTP service.
//  2. master(8) throttles a service that has failed to start: it makes no new attempt for service_throttle_time, even after a reload.
//     So both a repair and a revert allow that much more time before they give up.

// hasBrokenLookups reports whether the broken services of a change include the one for lookups, which is usually named proxymap.
func (r *Relay) hasBrokenLookups(c *diff.Change) bool {
	return slices.Contains(c.Broken, r.Host.Settings.Value("proxymap_service_name"))
}

// disconnectBroken returns the edits with which a revert replaces the broken services.
func disconnectBroken(c *diff.Change) []diff.Edit {
	var edits []diff.Edit
	for _, name := range c.Broken {
		edits = append(edits, diff.EditsOfService(c.Disconnect, name)...)
	}
	return edits
}

// stagesWithoutFrontEnd returns the stages that finish a revert whose test has found the front end broken. master.cf does not show every
// fault, such as a damaged program. After any other failure, it returns the cause.
func (r *Relay) stagesWithoutFrontEnd(ctx context.Context, p *plan.Plan, c *diff.Change, cause error) ([]rollout.Stage, error) {
	if !p.IsRevert() || !errors.Is(cause, errServiceFailed) {
		return nil, cause
	}
	change := *c
	change.Broken = r.Host.Settings.ProxymapServices() // Both run the same program.
	stages, err := r.stagesWhileRunning(ctx, p, &change)
	if err != nil {
		return nil, err
	}
	return append(stages, r.stagesAfterPostfix(p, c)...), nil
}

// awaitThrottledService waits until master(8) has started the service for lookups, if that was broken before a change.
func (r *Relay) awaitThrottledService(ctx context.Context, c *diff.Change) error {
	if !r.hasBrokenLookups(c) {
		return nil
	}
	// Waiting does not start a disabled service. Something other than master(8) may provide its socket, so it is still tested.
	instance := frontend.Instance{Value: r.Host.Settings.Value}
	if name := r.Host.Settings.Value("proxymap_service_name"); instance.IsDisabled(name) {
		if err := r.probeService(ctx); err != nil {
			return fmt.Errorf("master_service_disable in main.cf turns the service %s off, which Postfix needs even without postraft: %w", name, err)
		}
		return nil
	}
	throttle := r.throttleTime(c)
	r.config.OnStage(fmt.Sprintf("wait up to %v for the corrected service; %s", throttle, frontend.ThrottleNote))
	return rollout.Retry(ctx, throttle+settleTimeout, func() error { return r.probeService(ctx) })
}

// throttleTime returns for how long master(8) may refuse to start the services that a change corrects.
func (r *Relay) throttleTime(c *diff.Change) time.Duration {
	if len(c.Broken) == 0 {
		return 0
	}
	value := r.Host.Settings.Value("service_throttle_time")
	if seconds, err := strconv.Atoi(value); err == nil {
		return time.Duration(seconds) * time.Second
	}
	throttle, _ := dict.ParseDuration(value) // master(8) does not run with an invalid value.
	return throttle
}
