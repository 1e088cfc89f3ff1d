package staleness

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
)

// This file tells the operator which tables are stale, and where the rule cannot protect recipients. Such a limit is a note while the
// tables are current, because no mail is harmed then. It becomes a warning when it starts to matter.

// Tables returns the stale tables, sorted by name. Caches are left out, because a missing entry in one harms no mail.
func (g *Guard) Tables() []api.StaleTable {
	if g.areAllCurrent() {
		return nil
	}
	var states []api.StaleTable
	for _, table := range g.config.Node.FSM().State().Tables() {
		state, isStale := g.Of(table.Name)
		isCache := table.Settings.IsCache() && !g.IsLookedUp(table.Name)
		if isStale && !isCache && !dict.IsReserved(table.Name) {
			states = append(states, state)
		}
	}
	return states
}

// AddTo completes the status of the agent.
func (g *Guard) AddTo(status *api.Status) {
	current := g.plans.Load()
	status.StaleTables = g.Tables()
	var lasting []api.StaleTable
	var transient []string
	for _, state := range status.StaleTables {
		if state.Transient {
			transient = append(transient, state.Table)
		} else {
			lasting = append(lasting, state)
		}
	}
	for _, warning := range g.tableWarnings(current, lasting) {
		status.AddWarning(warning)
	}
	if len(transient) > 0 {
		status.Notes = append(status.Notes, "these tables are catching up: "+strings.Join(transient, ", ")+current.effectOf(transient))
	}
	if status.NotReady != "" && slices.ContainsFunc(status.StaleTables, g.answersPostfix) {
		status.NotReady += " (Postfix still gets answers, from stale tables)"
	}

	for _, limit := range current.limits(lasting) {
		if limit.isHarmful {
			status.AddWarning(api.Warning{Kind: api.WarnStaleRejects, Text: limit.text})
		} else {
			status.Notes = append(status.Notes, limit.text)
		}
	}
}

// tableWarnings returns a warning for each stale table, or a single one if an outage affects them all.
func (g *Guard) tableWarnings(current *plans, states []api.StaleTable) []api.Warning {
	var names []string
	var warnings []api.Warning
	for _, state := range states {
		names = append(names, state.Table)
		text := state.String() + current.effectOf([]string{state.Table})
		warnings = append(warnings, api.Warning{Kind: api.WarnStaleTable, Text: text, Table: state.Table})
	}
	outage, isCutOff := g.config.Node.Outage()
	if !isCutOff || len(states) == 0 {
		return warnings
	}
	return []api.Warning{{
		Kind:  api.WarnStaleTable,
		Text:  "all tables may be stale, because " + outage.Reason,
		Since: outage.Since,
		Cause: "this affects " + strings.Join(names, ", ") + current.effectOf(names),
	}}
}

// answersPostfix reports whether known mail that needs a table flows, even if the node is not ready for other readers.
func (g *Guard) answersPostfix(state api.StaleTable) bool {
	return g.Covers(state.Table) && g.config.Node.CheckServingStale(state.Table) == nil
}

// effectOf returns a clause on what it means for this relay's mail that some tables are stale, or "" if nothing changes.
func (p *plans) effectOf(tables []string) string {
	if p.policy == Reject {
		return "; new recipients may be rejected (stale_recipients = reject)"
	}
	isStale := func(table string) bool { return slices.Contains(tables, table) }
	for _, plan := range p.byDir {
		for _, decider := range plan.Rule.Deciders {
			if slices.ContainsFunc(decider.DependsOn, isStale) {
				return "; unknown recipients are deferred"
			}
		}
	}
	return ""
}

// A limit is a reason why a stale table can still reject a new recipient.
type limit struct {
	text      string
	isHarmful bool // such a table is stale now
}

// limits returns the limits of all instances. states has the tables that are stale.
func (p *plans) limits(states []api.StaleTable) []limit {
	var limits []limit
	for _, dir := range slices.Sorted(maps.Keys(p.byDir)) {
		for _, gap := range p.byDir[dir].Gaps {
			isStale := slices.ContainsFunc(states, func(state api.StaleTable) bool { return slices.Contains(gap.DependsOn, state.Table) })
			text := fmt.Sprintf("while a table is stale, %s of %s still rejects unknown recipients: %s", gap.Parameter, dir, gap.Reason)
			limits = append(limits, limit{text: text, isHarmful: isStale})
		}
	}
	for _, instance := range p.clients {
		if p.policy == Defer && p.find(instance) == nil {
			text := "while a table is stale, Postfix still rejects unknown recipients: " + whyNoPlan(instance)
			limits = append(limits, limit{text: text, isHarmful: len(states) > 0})
		}
	}
	return limits
}

func whyNoPlan(instance string) string {
	if instance == OwnSockets {
		return "the agent cannot read main.cf; to defer them, set postfix_config to a directory with main.cf and master.cf"
	}
	return "the agent cannot read main.cf and master.cf in " + instance + "; postraft check shows why"
}
