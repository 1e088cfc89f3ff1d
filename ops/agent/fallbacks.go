package agent

import (
	"context"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/internal/relay/dependency"
	"postraft/ops/internal/relay/fallbacks"
	"postraft/ops/internal/relay/mta"
	"postraft/proxy"
)

// newFallbackKeeper returns the keeper of the fallback copies. The proxymap server needs it before the node is open, so it reaches the
// other parts of the agent only when it is called.
func (a *agent) newFallbackKeeper() *fallbacks.Keeper {
	return fallbacks.New(fallbacks.Config{
		Sources: a.sources.FallbackSources,
		State: func(table string) (fallback.Tables, error) {
			return a.node.FSM().State(), a.node.CheckServingStale(table)
		},
		Rule: func(instance string) *stale.Rule { return a.staleness.Rule(instance) },
		Report: func(ctx context.Context, table string, keys []string) (uint64, error) {
			return a.coordinator.ReportToReader(ctx, table, keys)
		},
		Withhold: func(ctx context.Context, table string, keys []string) error {
			return a.coordinator.WithholdAnswers(ctx, table, keys)
		},
		IsReaderFailing: func(table string) bool { return a.coordinator.IsReaderFailing(table) },
		UseOf:           func(c fallback.Copy) proxy.CopyUse { return a.proxy.UseOf(c) },
	})
}

// dependencyTimeout limits how long the status waits for the first reading of Postfix's configuration.
const dependencyTimeout = time.Second

// addDependencies adds what keeps working without the quorum, the agent and each database. That is also a note for an instance that has a
// database. The status must already have the fallback copies.
func (a *agent) addDependencies(status *api.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), dependencyTimeout)
	defer cancel()
	settings := a.tableJobs.currentSettings()
	sources := map[string]source.Source{}
	for _, table := range settings.sources {
		sources[table.Table] = table.Source
	}

	instances, _, _ := a.postfix.LastGood(ctx, mta.InUse, settings.mirroredTables()) // The host warns about a fault of the files.
	for _, instance := range instances {
		dependencies := dependency.Of(dependency.Instance{
			Setup:        instance.Setup,
			HasStandby:   dependency.HasStandby(instance.Snapshot.Master),
			Fallbacks:    status.Fallbacks,
			Sources:      sources,
			MaxStaleness: a.maxStalenessOf,
		})
		instance.Close()
		status.Dependencies = append(status.Dependencies, dependencies...)
		status.Notes = append(status.Notes, dependency.Notes(dependencies)...)
	}
}

// maxStalenessOf returns the stricter of the limits of the node and of a table, or zero if neither has one.
func (a *agent) maxStalenessOf(table string) time.Duration {
	ofNode := a.settings.Node.MaxStaleness
	ofTable := a.node.SettingsOf(table).MaxStaleness
	if ofNode == 0 || ofTable == 0 {
		return max(ofNode, ofTable)
	}
	return min(ofNode, ofTable)
}
