package agent

import (
	"fmt"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/proxy"
	"postraft/proxy/master"
)

// failingTablePeriod is how long a failed lookup is reported if Postfix makes no further one in that table.
const failingTablePeriod = 5 * time.Minute

// deferralWarnings returns a warning for each Postfix instance that has had lookups deferred since it
// last reloaded.
func (a *agent) deferralWarnings() []api.Warning {
	var warnings []api.Warning
	for _, deferral := range a.frontEnds.Deferrals() {
		warnings = append(warnings, api.Warning{
			Kind: api.WarnDeferred,
			Text: fmt.Sprintf("lookups were deferred at %s and Postfix has not reloaded since, so smtpd may still answer 451 from its own cache",
				deferral.First.Local().Format(time.DateTime)),
			ConfigDir: deferral.ConfigDir,
		})
	}
	return warnings
}

// addFailingTables adds a warning for each table of Postfix's own proxymap(8) whose latest lookup has failed.
func (a *agent) addFailingTables(status *api.Status) {
	isOld := func(failing proxy.FailingTable) bool { return time.Since(failing.Last) > failingTablePeriod }
	recent := slices.DeleteFunc(a.proxy.FailingTables(), isOld)
	if len(recent) == 0 {
		return
	}
	lastEdit := a.lastPostfixEdit()
	for _, failing := range recent {
		if failing.Last.Before(lastEdit) {
			continue // Postfix may no longer use the table.
		}
		postmap := "postmap"
		if failing.Instance != "" {
			postmap += " -c " + failing.Instance
		}
		status.AddWarning(api.Warning{
			Kind:  api.WarnFallback,
			Text:  fmt.Sprintf("lookups in %s fail (last at %s)", failing.Table, failing.Last.Local().Format(time.TimeOnly)),
			Table: failing.Table,
			Since: failing.First,
			Cause: "Postfix's own proxymap(8) cannot use the table, and no fallback copy answers in its place",
			Advice: fmt.Sprintf("repair its query or its server, for which the mail log has the error; "+
				"to test that, run: %s -q postmaster@example.com proxy:%s", postmap, failing.Table),
			Impact: api.ImpactDeferred,
		})
	}
}

// addStandbyWarning reports a standby that continues although the agent runs.
func (a *agent) addStandbyWarning(status *api.Status) {
	if a.features.canEndStandby() {
		return
	}
	if outage, ok := master.ReadOutage(a.settings.runDir); ok {
		status.AddWarning(api.Warning{
			Kind:   api.WarnFrontEnd,
			Text:   outage.String(),
			Origin: api.Origin{Kind: api.OriginLeader}, // The agent has no tables until it has caught up.
			Impact: api.ImpactNewDeferred,
		})
	}
}
