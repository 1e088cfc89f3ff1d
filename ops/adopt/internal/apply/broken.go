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
	"postraft/ops/postfix/frontend"
)

// If the service of the front end is broken, for example by a mistyped option in master.cf, every daemon with a proxy: table hangs. This
// file adapts a repair, or a revert to plain Postfix, to such a relay.
//
// A revert normally tests the original tables through the front end, and removes the front end last, when no daemon uses it any more.
// A broken front end would fail that test, and the daemons that wait for it would never exit. So the order changes:
//
//  1. One reload switches to the original tables and to Postfix's own proxymap(8). The raft tables stay in proxy_read_maps, because a
//     waiting smtpd(8) would otherwise be denied its table and crash.
//  2. The revert waits for the corrected service. After a service has failed to start, master(8) makes no new attempt for
//     service_throttle_time, even after a reload. A repair needs this wait too.
//  3. The original tables are tested.

// hasBrokenLookups reports whether the broken services of a change include the one for lookups, which is usually named proxymap.
func (r *Relay) hasBrokenLookups(c *diff.Change) bool {
	return slices.Contains(c.Broken, r.Host.Settings.Value("proxymap_service_name"))
}

// workingServices returns the names of the proxymap services that are not among the broken services of a change.
func (r *Relay) workingServices(c *diff.Change) []string {
	isBroken := func(name string) bool { return slices.Contains(c.Broken, name) }
	return slices.DeleteFunc(r.Host.Settings.ProxymapServices(), isBroken)
}

// stagesWithoutFrontEnd returns the stages that finish a revert whose test has found the front end broken. master.cf does not show every
// fault, such as a damaged program. After any other failure, it returns the cause.
func (r *Relay) stagesWithoutFrontEnd(ctx context.Context, p *plan.Revert, c *diff.Change, cause error) ([]rollout.Stage, error) {
	if !errors.Is(cause, errServiceFailed) {
		return nil, cause
	}

	// Only proxymap has been tested, but proxywrite runs the same program. The stages after Postfix do not depend on what is broken.
	withBrokenServices := *c
	withBrokenServices.Broken = r.Host.Settings.ProxymapServices()
	stages, err := r.stagesWhileRunning(ctx, r.transitionToOriginals(p, &withBrokenServices))
	if err != nil {
		return nil, err
	}
	return append(stages, r.removeAllSettingsStages(c, p.ObsoleteMirrors())...), nil
}

// awaitThrottledService waits until master(8) has started the service for lookups, if that was broken before a change.
func (r *Relay) awaitThrottledService(ctx context.Context, c *diff.Change) error {
	if !r.hasBrokenLookups(c) {
		return nil
	}
	// Waiting does not start a disabled service. Something other than master(8) may provide its socket, so it is still tested.
	instance := frontend.Instance{Value: r.Host.Settings.Value}
	name := r.Host.Settings.Value("proxymap_service_name")
	if instance.IsDisabled(name) {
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
