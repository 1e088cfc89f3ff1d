package pass

import (
	"context"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// A Pass is the examination of one instance: the review of a change, or an audit.
type Pass struct {
	*model.Instance
	Ctx   context.Context
	Site  *model.Site
	Found *findings.Collector

	Before      model.Tables // nil in an audit
	After       model.Tables // in an audit, the tables as they are
	TracerAfter route.Tracer // reads the tables in After

	undecided    map[string]undecided             // by table
	domains      map[string][]string              // see LiteralDomains
	listings     map[string]*fsm.Table            // see ListingOf
	daemonFaults map[*conf.Service][]conf.Problem // see DaemonProblem
}

// New returns the pass over an instance of the collector's site. before is nil for an audit.
func New(ctx context.Context, inst *model.Instance, found *findings.Collector, before, after model.Tables) *Pass {
	tracer := inst.TracerAt(after)
	tracer.Hidden = nil // The steps decide what a restricted caller learns from a trace.
	return &Pass{
		Instance:     inst,
		Ctx:          ctx,
		Site:         found.Site,
		Found:        found,
		Before:       before,
		After:        after,
		TracerAfter:  tracer,
		undecided:    map[string]undecided{},
		domains:      map[string][]string{},
		listings:     map[string]*fsm.Table{},
		daemonFaults: map[*conf.Service][]conf.Problem{},
	}
}

// IsAudit reports whether the pass examines the tables as they are, rather than a change.
func (p *Pass) IsAudit() bool {
	return p.Before == nil
}

// MustStop reports whether the remaining entries are to be left unchecked.
func (p *Pass) MustStop() bool {
	return p.Ctx.Err() != nil || p.Found.IsFull()
}

// HasKey reports whether a table has a key after the change.
func (p *Pass) HasKey(table, key string) bool {
	_, found := p.After(table).Get([]byte(key))
	return found
}

// FixedTables returns the names of the existing tables with fixed keys that have a role.
func (p *Pass) FixedTables(wanted catalog.Role) []string {
	return slices.DeleteFunc(p.TableNames(), func(name string) bool {
		return !p.Uses[name].HasRole(wanted) || p.After(name) == nil || dict.IsPattern(p.After(name).Type)
	})
}

// AddressTables returns the tables whose keys are valid addresses, those of recipients first.
func (p *Pass) AddressTables() []string {
	return slices.Concat(p.FixedTables(catalog.Recipients), p.FixedTables(catalog.Aliases))
}

// DaemonProblem returns why the local(8) or virtual(8) of a transport cannot deliver. Every master.cf has both, so the audit of the
// configuration looks at them only if they serve an address class. This function covers the others, once mail is routed there.
func (p *Pass) DaemonProblem(transport string) (problem api.Problem, isBroken bool) {
	service := p.Config.Transport(transport)
	if service == nil || service.Command() != "local" && service.Command() != "virtual" {
		return api.Problem{}, false
	}
	faults, isKnown := p.daemonFaults[service]
	if !isKnown && !slices.Contains(p.Config.UsedServices(), service) {
		faults = slices.DeleteFunc(service.Check(p.TracerAfter.Exists), func(fault conf.Problem) bool { return !fault.IsSerious() })
	}
	p.daemonFaults[service] = faults
	if len(faults) == 0 {
		return api.Problem{}, false
	}
	kind := api.ProblemKind(faults[0].Kind)
	if p.Site.IsRestricted() {
		return api.Problem{Kind: kind, Message: "its daemon is not set up", Hint: "ask an operator"}, true
	}
	return api.Problem{Kind: kind, Message: faults[0].Message, Hint: faults[0].Hint}, true
}
