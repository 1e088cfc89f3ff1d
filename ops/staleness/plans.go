package staleness

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/smtpdrestart"
	"postraft/ops/staleness/stalerule"
)

// While a raft table is stale, a missing key may only be missing on this node. This file keeps, for each Postfix instance of the host, what
// is needed to answer such a lookup: a plan, which is a rule together with what is known about it, such as the tables that it covers.
//
// One goroutine derives the plans from the last good version of each instance's configuration, and publishes them atomically. So an
// instance whose files become broken or unreadable keeps its plan, as its daemons keep their settings.

// OwnSockets stands for the instance that uses the agent's own sockets. Its requests do not say which one that is, so it is assumed
// to be the one that the agent's settings select.
const OwnSockets = ""

const (
	// A refresh may read a large local list of domains. After a slow one, the next waits pauseFactor times as long.
	minPause    = time.Second
	maxPause    = 5 * time.Second
	pauseFactor = 20

	// prepareTimeout limits how long the first lookups of an instance wait for its plan. They wait longer for its first one,
	// because mail to existing recipients may be deferred without it.
	prepareTimeout      = time.Second
	firstPrepareTimeout = 10 * time.Second

	// maxPrepareRequests exceeds the number of instances on any usual host.
	maxPrepareRequests = 64
)

// plans is the result of one refresh. It is immutable.
type plans struct {
	policy   Policy
	byDir    map[string]*stalerule.Plan // by configuration directory; with the policy Reject, their rules are empty; nil at first
	selected string                     // the directory for which OwnSockets stands
	clients  []string                   // the instances that look up tables, whether or not they have a plan

	stamps            []smtpdrestart.Stamp
	lacksRestartStamp bool // an instance that has its domains in raft tables cannot be restarted

	// A plan is derived again only when one of these changes.
	setups        map[string]mta.Setup // by directory
	mirrors       map[string]string
	fallbacks     fallback.Copies
	patternTables []string
	watchedFiles  []cluster.WatchedFile
}

// find returns the plan of an instance, or nil.
func (p *plans) find(instance string) *stalerule.Plan {
	return p.byDir[p.dirOf(instance)]
}

func (p *plans) dirOf(instance string) string {
	if instance == OwnSockets {
		return p.selected
	}
	return filepath.Clean(instance)
}

// findOrEmpty is like find, but returns a plan that defers nothing and covers no table instead of nil.
func (p *plans) findOrEmpty(instance string) *stalerule.Plan {
	if plan := p.find(instance); plan != nil {
		return plan
	}
	return &stalerule.Plan{}
}

// HasReadPostfix reports whether the Guard has finished its first attempt to read Postfix's configuration. Until then, it defers every
// miss in a stale table.
func (g *Guard) HasReadPostfix() bool {
	return g.plans.Load().byDir != nil
}

// HasCurrentRule reports whether the next refresh would keep the rule of an instance without deriving it again.
func (g *Guard) HasCurrentRule(instance *mta.Instance) bool {
	return g.newPlans().canReuse(instance, g.plans.Load())
}

// Rules returns the rule of each instance whose configuration is known, by its directory. A pointer changes only with its plan.
func (g *Guard) Rules() map[string]*stale.Rule {
	rules := map[string]*stale.Rule{}
	for dir, plan := range g.plans.Load().byDir {
		rules[dir] = &plan.Rule
	}
	return rules
}

// Rule returns the rule of an instance, or nil if its configuration is unknown.
func (g *Guard) Rule(instance string) *stale.Rule {
	if plan := g.plans.Load().find(instance); plan != nil {
		return &plan.Rule
	}
	return nil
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
	hasPlan := g.plans.Load().find(instance) != nil
	if hasPlan && g.areAllCurrent() {
		return
	}
	timeout := prepareTimeout
	if !hasPlan && !g.areAllCurrent() {
		timeout = firstPrepareTimeout
	}
	select {
	case <-request.doneCh:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
}

// Run refreshes the plans periodically and on request, until ctx ends. A refresh reads no file unless a snapshot is new.
func (g *Guard) Run(ctx context.Context) {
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
			if g.config.Postfix.Renew(ctx) == nil {
				g.refresh(ctx, clients)
			}
			close(request.doneCh)
		}
	}
}

// refresh derives the plans whose inputs have changed, and publishes all.
func (g *Guard) refresh(ctx context.Context, clients []string) {
	previous := g.plans.Load()
	next := g.newPlans()
	next.clients = slices.Clone(clients)
	// The host warns about a fault of the files.
	instances, _, _ := g.config.Postfix.LastGood(ctx, mta.InUse, next.mirrors)
	if ctx.Err() != nil {
		return
	}

	for _, instance := range instances {
		dir := instance.Config.Dir()
		if next.selected == "" {
			next.selected = dir // LastGood returns the selected instance first.
		}
		next.setups[dir] = instance.Setup
		next.byDir[dir] = next.reuseOrDerive(instance, previous)
		next.addRestartStamps(instance.Config)
		instance.Close()
	}
	g.plans.Store(next)
}

// newPlans returns plans that have the current inputs, and no instance yet.
func (g *Guard) newPlans() *plans {
	p := &plans{
		policy:        g.config.Policy(),
		byDir:         map[string]*stalerule.Plan{},
		setups:        map[string]mta.Setup{},
		mirrors:       g.config.Mirrors(),
		patternTables: g.patternTables(),
		watchedFiles:  g.config.Node.WatchedFiles(),
	}
	if g.config.Fallbacks != nil {
		p.fallbacks = g.config.Fallbacks()
	}
	return p
}

// canReuse reports whether the previous plan of an instance was derived from its present configuration, and from the inputs of p.
func (p *plans) canReuse(instance *mta.Instance, previous *plans) bool {
	// The host keeps a Config for as long as its files are unchanged.
	return p.hasSameInputs(previous) && instance.Config == previous.setups[instance.Config.Dir()].Config
}

// reuseOrDerive returns the plan of an instance. That is the previous pointer unless the content differs, because the callers of Rules
// detect a change by comparing pointers.
func (p *plans) reuseOrDerive(instance *mta.Instance, previous *plans) *stalerule.Plan {
	old := previous.byDir[instance.Config.Dir()]
	if p.canReuse(instance, previous) {
		return old
	}
	plan := p.derive(instance)
	if reflect.DeepEqual(plan, old) {
		return old
	}
	return plan
}

// hasSameInputs reports whether the inputs that all instances share are equal.
func (p *plans) hasSameInputs(other *plans) bool {
	return p.policy == other.policy &&
		maps.Equal(p.mirrors, other.mirrors) &&
		maps.Equal(p.fallbacks, other.fallbacks) &&
		slices.Equal(p.patternTables, other.patternTables) &&
		slices.Equal(p.watchedFiles, other.watchedFiles)
}

// patternTables returns the names of the raft tables that hold rules instead of keys.
func (g *Guard) patternTables() []string {
	var names []string
	for _, table := range g.config.Node.FSM().State().Tables() {
		if dict.IsPattern(table.Type) {
			names = append(names, table.Name)
		}
	}
	return names
}

func (p *plans) derive(instance *mta.Instance) *stalerule.Plan {
	input := stalerule.Instance{
		Setup:         instance.Setup,
		PatternTables: p.patternTables,
		ReadFile:      os.ReadFile,
		ReadSource:    instance.ReadSource,
	}
	for _, file := range p.watchedFiles {
		input.WatchedFiles = append(input.WatchedFiles, file.Path)
	}
	plan := stalerule.Derive(input)
	plan.AddFallbacks(input, p.fallbacks)
	if p.policy == Reject {
		plan = plan.WithoutDeferrals()
		plan.Rule.Gaps = []string{"stale_recipients = reject"}
	}

	// The standby copy contains the rule, so the status can name these parameters while the agent is down.
	for _, gap := range plan.Gaps {
		if !slices.Contains(plan.Rule.Gaps, gap.Parameter) {
			plan.Rule.Gaps = append(plan.Rule.Gaps, gap.Parameter)
		}
	}
	return plan
}
