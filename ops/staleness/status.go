package staleness

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/staleness/forecast"
)

// This file adds staleness to the status of the agent. Package forecast finds the gaps. A minor gap neither refuses an SMTP client nor
// certainly bounces its mail.
//
// A gap is reported according to the tables on which it depends:
//
//	                 all current or catching up   one is stale
//	ordinary gap     note                         warning
//	minor gap        nothing                      note

// Tables returns the stale tables on which Postfix depends, sorted by name.
func (g *Guard) Tables() []api.StaleTable {
	if g.config.StaleForPostfix == nil {
		return g.laggingTables()
	}
	return g.config.StaleForPostfix(g.laggingTables())
}

// laggingTables returns the tables that may lack changes, sorted by name. Caches are left out.
func (g *Guard) laggingTables() []api.StaleTable {
	if g.areAllCurrent() {
		return nil
	}
	var states []api.StaleTable
	for _, table := range g.config.Node.FSM().State().Tables() {
		state, isStale := g.Of(table.Name)
		if isStale && g.decidesMail(table) {
			states = append(states, state)
		}
	}
	return states
}

// decidesMail reports whether the entries of a table may decide what happens to a message. A missing entry in a cache harms no mail.
func (g *Guard) decidesMail(table fsm.TableInfo) bool {
	isCache := table.Settings.IsCache() && !g.IsLookedUp(table.Name)
	return !isCache && !dict.IsReserved(table.Name)
}

// AddTo adds the stale tables, and the warnings and notes about them, to the status of the agent.
func (g *Guard) AddTo(status *api.Status) {
	status.StaleTables = g.Tables()
	if status.NotReady != "" && slices.ContainsFunc(g.laggingTables(), g.answersPostfix) {
		status.ServesStale = true
		status.NotReady += " (Postfix still gets answers, from stale tables)"
	}

	var lasting []api.StaleTable
	var catchingUp []string
	for _, state := range status.StaleTables {
		switch {
		case state.HasOwnWarning:
		case state.Transient:
			catchingUp = append(catchingUp, state.Table)
		default:
			lasting = append(lasting, state)
		}
	}
	forecasts := g.hostForecast()
	for _, warning := range g.tableWarnings(forecasts, lasting) {
		status.AddWarning(warning)
	}
	if len(catchingUp) > 0 {
		status.Notes = append(status.Notes, "these tables are catching up: "+strings.Join(catchingUp, ", ")+forecasts.effectOf(catchingUp))
	}
	for _, gap := range forecasts.gaps {
		reportGap(status, gap, lasting)
	}
	for _, warning := range g.waitingWarnings() {
		status.AddWarning(warning)
	}
}

// waitingWarnings returns a warning for each table in which some lookups wait for a leader, as they may after a restart without one.
func (g *Guard) waitingWarnings() []api.Warning {
	state := g.config.Node.FSM().State()
	var warnings []api.Warning
	for _, name := range state.WaitingTables() {
		table, exists := state.TableInfo(name)
		if !exists {
			table, _ = state.AfterTail().TableInfo(name)
		}
		warning := api.Warning{
			Kind:   api.WarnTables,
			Text:   "the last changes of table " + name + " may be uncommitted, so the lookups that they affect wait for a leader",
			Table:  name,
			Origin: api.Origin{Kind: api.OriginLeader},
			Impact: api.ImpactNone,
		}
		if g.decidesMail(table) {
			warning.Text += ", and mail may be affected"
			warning.Impact = api.ImpactUnknown
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// EffectOf returns a clause such as "; unknown recipients are deferred" for some stale tables, or "" if no effect on mail is known.
func (g *Guard) EffectOf(tables []string) string {
	return g.hostForecast().effectOf(tables)
}

// reportGap adds a gap to the status, as the table at the top of this file shows.
func reportGap(status *api.Status, gap forecast.Gap, staleTables []api.StaleTable) {
	isInEffect := slices.ContainsFunc(staleTables, func(state api.StaleTable) bool { return slices.Contains(gap.DependsOn, state.Table) })
	if gap.IsMinor && !isInEffect {
		return
	}
	if gap.IsMinor || !isInEffect {
		status.Notes = append(status.Notes, gap.Text)
		return
	}
	status.AddWarning(api.Warning{Kind: api.WarnStaleRejects, Text: gap.Text})
}

// tableWarnings returns a warning for each stale table, or a single one if an outage affects them all.
func (g *Guard) tableWarnings(forecasts hostForecast, states []api.StaleTable) []api.Warning {
	var names []string
	var warnings []api.Warning
	for _, state := range states {
		names = append(names, state.Table)
		text := state.String() + forecasts.effectOf([]string{state.Table})
		origin := api.Origin{Kind: api.OriginOther, Name: state.Reason}
		if state.IsImporterDown {
			origin = api.Origin{Kind: api.OriginMembers}
		}
		warnings = append(warnings, api.Warning{
			Kind:   api.WarnStaleTable,
			Text:   text,
			Table:  state.Table,
			Origin: origin,
			Impact: forecasts.impactOf([]string{state.Table}),
			Advice: g.watchedFileAdvice(state),
		})
	}
	outage, isCutOff := g.config.Node.Outage()
	if !isCutOff || len(states) == 0 {
		return warnings
	}
	return []api.Warning{{
		Kind:   api.WarnStaleTable,
		Text:   "all tables may be stale, because " + outage.Reason,
		Since:  outage.Since,
		Cause:  "this affects " + strings.Join(names, ", ") + forecasts.effectOf(names),
		Origin: api.Origin{Kind: api.OriginLeader},
		Impact: forecasts.impactOf(names),
	}}
}

// answersPostfix reports whether mail to existing recipients that needs a table flows, even if the node is not ready for other readers.
func (g *Guard) answersPostfix(state api.StaleTable) bool {
	return g.Covers(state.Table) && g.config.Node.CheckServingStale(state.Table) == nil
}

// A hostForecast combines the forecasts of all instances of the host.
type hostForecast struct {
	policy    Policy
	deferring []string // the raft tables whose staleness defers unknown recipients
	gaps      []forecast.Gap

	isLoginRefused bool // see Config.IsLoginRefused
}

// hostForecast returns the combined forecast. An instance whose configuration cannot be read has no plan, which is a gap for all tables.
func (g *Guard) hostForecast() hostForecast {
	current := g.plans.Load()
	combined := hostForecast{policy: current.policy, isLoginRefused: g.config.IsLoginRefused != nil && g.config.IsLoginRefused()}
	if current.policy == Reject {
		return combined
	}
	for _, dir := range slices.Sorted(maps.Keys(current.byDir)) {
		ofInstance := g.forecastOf(current, dir)
		combined.deferring = append(combined.deferring, ofInstance.Deferring...)
		combined.gaps = append(combined.gaps, ofInstance.Gaps...)
	}
	for _, instance := range current.clients {
		if current.find(instance) != nil {
			continue
		}
		gap := forecast.Gap{Text: "while a table is stale, Postfix still rejects unknown recipients: " + whyNoPlan(instance)}
		for table := range g.config.Node.FSM().State().Each() {
			gap.DependsOn = append(gap.DependsOn, table)
		}
		combined.gaps = append(combined.gaps, gap)
	}
	return combined
}

// forecastOf returns the forecast for an instance that has a plan.
func (g *Guard) forecastOf(current *plans, dir string) forecast.Forecast {
	setup := current.setups[dir]
	plan := current.byDir[dir]
	state := g.currentState()
	return g.forecasts.get(setup, plan, state, func() forecast.Forecast {
		return forecast.Make(setup, plan, state.BeforeTail())
	})
}

// impactOf returns what it means for this relay's mail that some tables are stale.
func (o hostForecast) impactOf(tables []string) api.Impact {
	rejects := slices.ContainsFunc(o.gaps, func(gap forecast.Gap) bool { return !gap.IsMinor && overlap(gap.DependsOn, tables) })
	switch {
	case o.policy == Reject || rejects:
		return api.ImpactRejected
	case overlap(o.deferring, tables):
		return api.ImpactNewDeferred
	default:
		return api.ImpactOutdated
	}
}

// effectOf returns impactOf as a clause to append to a warning, or "" if no effect on recipients is known.
func (o hostForecast) effectOf(tables []string) string {
	impact := o.impactOf(tables)
	hasGap := slices.ContainsFunc(o.gaps, func(gap forecast.Gap) bool { return overlap(gap.DependsOn, tables) })
	switch {
	case o.policy == Reject:
		return "; new recipients may be rejected (stale_recipients = reject)"
	case impact == api.ImpactRejected:
		return "; mail for new recipients may be rejected or bounce"
	case impact == api.ImpactOutdated:
		return ""
	case o.isLoginRefused:
		return "; mail is deferred unless Postfix can still log in to its database"
	case hasGap:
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

// watchedFileAdvice returns the step for a stale table that has a watched file, or "". Only the node that has the file knows the cause.
func (g *Guard) watchedFileAdvice(state api.StaleTable) string {
	for _, file := range g.config.Node.WatchedFiles() {
		if file.Table == state.Table && !state.IsImporterDown {
			return fmt.Sprintf("repair the watched file on %s, as the agent's log there advises: journalctl -u postraft", file.Node)
		}
	}
	return ""
}
