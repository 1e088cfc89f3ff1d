package staleness

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/stale/forecast"
)

// This file tells the operator which tables are stale, and where the rule cannot protect recipients. Such a limit is a note while the
// tables are current, because no mail is harmed then. It becomes a warning when it starts to matter. A minor limit is only a note, and
// only while it matters.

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
	status.StaleTables = g.Tables()
	if status.NotReady != "" && slices.ContainsFunc(status.StaleTables, g.answersPostfix) {
		status.NotReady += " (Postfix still gets answers, from stale tables)"
	}

	var lasting []api.StaleTable
	var lastingNames, transientNames []string
	for _, state := range status.StaleTables {
		if state.Transient {
			transientNames = append(transientNames, state.Table)
		} else {
			lasting = append(lasting, state)
			lastingNames = append(lastingNames, state.Table)
		}
	}
	expected := g.outlook()
	for _, warning := range g.tableWarnings(expected, lasting) {
		status.AddWarning(warning)
	}
	if len(transientNames) > 0 {
		status.Notes = append(status.Notes, "these tables are catching up: "+strings.Join(transientNames, ", ")+expected.effectOf(transientNames))
	}

	for _, limit := range expected.limits {
		applies := overlap(limit.DependsOn, lastingNames)
		switch {
		case applies && !limit.IsMinor:
			status.AddWarning(api.Warning{Kind: api.WarnStaleRejects, Text: limit.Text})
		case applies || !limit.IsMinor:
			status.Notes = append(status.Notes, limit.Text)
		}
	}
}

// tableWarnings returns a warning for each stale table, or a single one if an outage affects them all.
func (g *Guard) tableWarnings(expected outlook, states []api.StaleTable) []api.Warning {
	var names []string
	var warnings []api.Warning
	for _, state := range states {
		names = append(names, state.Table)
		text := state.String() + expected.effectOf([]string{state.Table})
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
		Cause: "this affects " + strings.Join(names, ", ") + expected.effectOf(names),
	}}
}

// answersPostfix reports whether known mail that needs a table flows, even if the node is not ready for other readers.
func (g *Guard) answersPostfix(state api.StaleTable) bool {
	return g.Covers(state.Table) && g.config.Node.CheckServingStale(state.Table) == nil
}

// An outlook combines the forecasts of all instances of the host.
type outlook struct {
	policy    Policy
	deferring []string // see forecast.Forecast
	limits    []forecast.Limit
}

func (g *Guard) outlook() outlook {
	current := g.plans.Load()
	combined := outlook{policy: current.policy}
	if current.policy == Reject {
		return combined
	}
	for _, dir := range slices.Sorted(maps.Keys(current.byDir)) {
		made := g.forecastOf(current, dir)
		combined.deferring = append(combined.deferring, made.Deferring...)
		combined.limits = append(combined.limits, made.Limits...)
	}
	for _, instance := range current.clients {
		if current.find(instance) != nil {
			continue
		}
		limit := forecast.Limit{Text: "while a table is stale, Postfix still rejects unknown recipients: " + whyNoPlan(instance)}
		for table := range g.config.Node.FSM().State().Each() {
			limit.DependsOn = append(limit.DependsOn, table)
		}
		combined.limits = append(combined.limits, limit)
	}
	return combined
}

// forecastOf returns the forecast for an instance that has a plan.
func (g *Guard) forecastOf(current *plans, dir string) forecast.Forecast {
	setup := current.setups[dir]
	plan := current.byDir[dir]
	state := g.config.Node.FSM().State()
	return g.forecasts.get(setup, plan, state, func() forecast.Forecast { return forecast.Make(setup, plan, state) })
}

// effectOf returns a clause on what it means for this relay's mail that some tables are stale, or "" if no effect is known.
func (o outlook) effectOf(tables []string) string {
	if o.policy == Reject {
		return "; new recipients may be rejected (stale_recipients = reject)"
	}
	hasMinorLimit := false
	for _, limit := range o.limits {
		if !overlap(limit.DependsOn, tables) {
			continue
		}
		if !limit.IsMinor {
			return "; mail for new recipients may be rejected or bounce"
		}
		hasMinorLimit = true
	}
	switch {
	case !overlap(o.deferring, tables):
		return ""
	case hasMinorLimit:
		return "; unknown recipients are deferred, except where a note says otherwise"
	default:
		return "; unknown recipients are deferred"
	}
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

func whyNoPlan(instance string) string {
	if instance == OwnSockets {
		return "the agent cannot read main.cf; to defer them, set postfix_config to a directory with main.cf and master.cf"
	}
	return "the agent cannot read main.cf and master.cf in " + instance + "; postraft check shows why"
}
