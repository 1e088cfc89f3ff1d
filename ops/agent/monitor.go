package agent

import (
	"context"
	"maps"
	"net"
	"slices"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/task"
)

// serveMonitor serves the metrics, health checks and status page, unless the setting http is empty.
func (a *agent) serveMonitor(ctx context.Context) {
	if a.settings.http == "" {
		return
	}
	listen := func(ctx context.Context) (net.Listener, error) {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", a.settings.http)
		if err != nil {
			return nil, configError("%v", err).Advise("free the port, choose another address with --http, or disable it with --http ''")
		}
		return listener, nil
	}
	failure := task.Failure{Setting: "http", Effect: "metrics and the status page are unavailable"}
	a.retryLoop(ctx, failure, a.ensureServing(listen, a.monitor.Serve))
}

// Status implements monitor.Agent. It combines the states of the node and of all other components.
func (a *agent) Status() api.Status {
	status := api.NewStatus(a.node)
	status.SetWarnings(slices.Concat(conflictWarnings(a.previousExit, status.Status), status.TypedWarnings))
	status.Events = a.pastEvents.plus(status.Events)
	a.addProxymap(&status)
	a.addStandbyWarning(&status)
	for _, text := range a.frontEnds.Warnings() {
		status.AddWarning(api.Warning{Kind: api.WarnFrontEnd, Text: text, Advice: "edit master.cf; then run: postfix reload", Impact: api.ImpactNone})
	}
	for _, warning := range slices.Concat(a.warnings.List(), a.features.featureWarnings(), a.deferralWarnings(), a.service.LimitWarnings()) {
		status.AddWarning(warning)
	}
	for _, warning := range a.currentSettings().mistakes {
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
	if a.settings.api != "" {
		status.APIFingerprint = a.certificate.Fingerprint()
		status.APICertificate = a.certificate.State(a.apiAddress())
	}
	return status
}

// Members implements monitor.Agent.
func (a *agent) Members(ctx context.Context) ([]cluster.Member, error) {
	return a.node.Members(ctx)
}
