package staleness

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/internal/stale/stalerule"
)

// This file keeps a plan, which is a rule with its limits, for each Postfix instance of the host. One goroutine derives the plans, and
// publishes them atomically. An instance whose configuration becomes unreadable keeps its plan, as its daemons keep their settings.

// OwnSockets stands for the instance that uses the agent's own sockets. Its requests do not say which one that is, so it is assumed
// to be the one that the agent's settings select.
const OwnSockets = ""

const (
	// A refresh reads main.cf, master.cf and the local lists of domains. After a slow one, the next waits pauseFactor times as long.
	minPause    = time.Second
	maxPause    = 5 * time.Second
	pauseFactor = 20

	// prepareTimeout limits how long the first lookups of an instance wait for its plan.
	prepareTimeout = time.Second

	// maxPrepareRequests exceeds the number of instances on any usual host.
	maxPrepareRequests = 64
)

// plans is the result of one refresh. It is immutable.
type plans struct {
	policy   Policy
	byDir    map[string]*stalerule.Plan // by configuration directory; with the policy Reject, their rules are empty
	selected string                     // the directory for which OwnSockets stands
	clients  []string                   // the instances that look up tables, whether or not they have a plan
}

// find returns the plan of an instance, or nil.
func (p *plans) find(instance string) *stalerule.Plan {
	if instance == OwnSockets {
		return p.byDir[p.selected]
	}
	return p.byDir[filepath.Clean(instance)]
}

// of returns the plan of an instance. If there is none, the result defers nothing and covers no table.
func (p *plans) of(instance string) stalerule.Plan {
	if plan := p.find(instance); plan != nil {
		return *plan
	}
	return stalerule.Plan{}
}

// Rules returns the rule of each instance whose configuration is known, by its directory. A pointer changes only with its plan.
func (g *Guard) Rules() map[string]*stale.Rule {
	rules := map[string]*stale.Rule{}
	for dir, plan := range g.plans.Load().byDir {
		rules[dir] = &plan.Rule
	}
	return rules
}

// Covers reports whether the rule of some instance knows the uses of a raft table.
func (g *Guard) Covers(table string) bool {
	for _, plan := range g.plans.Load().byDir {
		if plan.Covered[table] {
			return true
		}
	}
	return false
}

// IsLookedUp reports whether an instance is known to use a raft table for more than a cache.
func (g *Guard) IsLookedUp(table string) bool {
	for _, plan := range g.plans.Load().byDir {
		if slices.Contains(plan.LookedUp, table) {
			return true
		}
	}
	return false
}

// A prepareRequest asks for a refresh on behalf of an instance.
type prepareRequest struct {
	instance string
	doneCh   chan struct{} // closed after the refresh
}

// Prepare announces an instance that is about to look up tables, for example after a reload of Postfix. It waits briefly for a plan
// from the current configuration, unless the instance has one and no table is stale.
func (g *Guard) Prepare(ctx context.Context, instance string) {
	request := prepareRequest{instance: instance, doneCh: make(chan struct{})}
	select {
	case g.prepareCh <- request:
	default:
		return // So many requests are waiting that a refresh is certain to follow.
	}
	if g.plans.Load().find(instance) != nil && g.areAllCurrent() {
		return
	}
	select {
	case <-request.doneCh:
	case <-time.After(prepareTimeout):
	case <-ctx.Done():
	}
}

// maintainPlans refreshes the plans periodically and on request, until ctx ends.
func (g *Guard) maintainPlans(ctx context.Context) {
	var clients []string
	var pause time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			start := time.Now()
			g.refresh(ctx, clients)
			pause = min(max(pauseFactor*time.Since(start), minPause), maxPause)
		case request := <-g.prepareCh:
			if !slices.Contains(clients, request.instance) {
				clients = append(clients, request.instance)
			}
			g.refresh(ctx, clients)
			close(request.doneCh)
		}
	}
}

// refresh derives the plans of all instances, and publishes them.
func (g *Guard) refresh(ctx context.Context, clients []string) {
	previous := g.plans.Load()
	next := &plans{policy: g.config.Policy(), byDir: map[string]*stalerule.Plan{}, clients: slices.Clone(clients)}
	if previous.policy != next.policy {
		previous = &plans{}
	}

	instances, _, err := g.config.Postfix.OpenInstances(ctx, mta.InUse, g.config.Mirrors())
	if err != nil {
		maps.Copy(next.byDir, previous.byDir)
		next.selected = previous.selected
	}
	for _, instance := range instances {
		dir := instance.Config.Dir()
		if next.selected == "" {
			next.selected = dir
		}
		plan := g.derive(instance, next.policy)
		if plan == nil || reflect.DeepEqual(plan, previous.byDir[dir]) {
			plan = previous.byDir[dir]
		}
		if plan != nil {
			next.byDir[dir] = plan
		}
		instance.Close()
	}
	g.plans.Store(next)
}

// derive returns the plan of an instance, or nil if postconf(1) has refused its configuration.
func (g *Guard) derive(instance *mta.Instance, policy Policy) *stalerule.Plan {
	if instance.Config.Value("mail_version") == "" {
		return nil
	}
	input := stalerule.Instance{Setup: instance.Setup, ReadFile: os.ReadFile, ReadSource: instance.ReadSource}
	for _, table := range g.config.Node.FSM().State().Tables() {
		if dict.IsPattern(table.Type) {
			input.PatternTables = append(input.PatternTables, table.Name)
		}
	}
	plan := stalerule.Derive(input)
	if policy == Reject {
		return &stalerule.Plan{LookedUp: plan.LookedUp, Covered: plan.Covered}
	}
	return plan
}
