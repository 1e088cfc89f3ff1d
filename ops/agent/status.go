package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/autosave"
	"postraft/proxy/master"
)

// Status implements monitor.Agent. It combines the states of the node and of all other components.
func (a *agent) Status() api.Status {
	status := api.NewStatus(a.node)
	status.SetWarnings(slices.Concat(conflictWarnings(a.previousExit, status.Status), status.TypedWarnings))
	status.Events = a.pastEvents.plus(status.Events)
	status.Killed = a.lifetime.DescribeKill()
	a.addProxymap(&status)
	a.addStandbyWarning(&status)
	for _, text := range a.frontEnds.Warnings() {
		status.AddWarning(api.Warning{Kind: api.WarnFrontEnd, Text: text, Advice: "edit master.cf; then run: postfix reload", Impact: api.ImpactNone})
	}
	for _, warning := range slices.Concat(a.warnings.List(), a.features.featureWarnings(), a.deferralWarnings(), a.service.LimitWarnings()) {
		status.AddWarning(warning)
	}
	for _, warning := range a.reloadable().Mistakes {
		status.AddWarning(warning)
	}
	if condition, isOutdated := a.keyring.Outdated(); isOutdated {
		status.AddWarning(api.Warning{Kind: api.WarnSecretFile, Text: condition.Text, Advice: condition.Advice})
	}
	a.features.addStatus(&status)

	aliases := a.proxy.Aliases()
	for _, name := range slices.Sorted(maps.Keys(aliases)) {
		status.Aliases = append(status.Aliases, api.Alias{Name: name, Table: aliases[name]})
	}
	if a.autosave != nil {
		state := a.autosave.State()
		status.Snapshots = &state
	}
	status.NoSnapshots = len(status.Voters) > 0 && autosave.IsOffEverywhere(a.board)
	if a.fixed.API != "" {
		status.ConsoleURL = "https://" + a.advertised.OfListener(a.fixed.API)
		status.APIFingerprint = a.certificate.Fingerprint()
		status.APICertificate = a.certificate.State(a.advertised.OfListener(a.fixed.API))
	}
	return status
}

// Members implements monitor.Agent.
func (a *agent) Members(ctx context.Context) ([]cluster.Member, error) {
	return a.node.Members(ctx)
}

// deferralWarnings returns a warning for each Postfix instance that has had lookups deferred since it
// last reloaded. It omits an instance whose smtpd(8) processes have been restarted since, because their caches are gone.
func (a *agent) deferralWarnings() []api.Warning {
	var warnings []api.Warning
	for _, deferral := range a.frontEnds.Deferrals() {
		if a.features.hasRestartedSMTPD(deferral.ConfigDir, deferral.Last) {
			continue
		}
		warnings = append(warnings, api.Warning{
			Kind: api.WarnDeferred,
			Text: fmt.Sprintf("lookups were deferred at %s and Postfix has not reloaded since, so smtpd may still answer 451 from its own cache",
				deferral.First.Local().Format(time.DateTime)),
			ConfigDir: deferral.ConfigDir,
		})
	}
	return warnings
}

// addStandbyWarning reports a standby that continues although the agent runs.
func (a *agent) addStandbyWarning(status *api.Status) {
	if a.features.canEndStandby() {
		return
	}
	if outage, ok := master.ReadOutage(a.fixed.RunDir); ok {
		status.AddWarning(api.Warning{
			Kind:   api.WarnFrontEnd,
			Text:   outage.String(),
			Origin: api.Origin{Kind: api.OriginLeader}, // The agent has no tables until it has caught up.
			Impact: api.ImpactNewDeferred,
		})
	}
}
