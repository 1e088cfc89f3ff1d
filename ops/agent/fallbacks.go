package agent

import (
	"context"
	"slices"
	"strings"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/database/dependency"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/feature/database/rehearsal"
	"postraft/ops/internal/postfix/mta"
	"postraft/proxy"
)

// newFallbackKeeper returns the keeper of the fallback copies. The proxymap server needs it before the node is open, so it reaches the
// other parts of the agent only when it is called.
func (a *fullAgent) newFallbackKeeper() *fallbacks.Keeper {
	return fallbacks.New(fallbacks.Config{
		Sources:         a.sources.FallbackSources,
		RejectedSource:  func(table string) (source.Source, bool) { return a.dbWatcher.RejectedSource(table) },
		MigratedSources: a.migratedSources,
		HasMirror:       a.hasMirror,
		SaveOriginals:   a.saveOriginals,
		DeletedDomains:  a.savedDeletedDomains(),
		IsEmptied:       a.sources.IsEmptied,
		FSM:             func() *fsm.FSM { return a.node.FSM() },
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
		IsLoginRefused:  func(table string) bool { return a.coordinator.IsLoginRefused(table) },
		UseOf:           func(c fallback.Copy) proxy.CopyUse { return a.proxy.UseOf(c) },
	})
}

// newRehearser returns what tests the outages of the databases in the background.
func (a *fullAgent) newRehearser() *rehearsal.Rehearser {
	return rehearsal.New(rehearsal.Config{
		Subjects: func(ctx context.Context) []rehearsal.Subject {
			var subjects []rehearsal.Subject
			for _, instance := range a.instancesInUse(ctx) {
				_, subject := a.dependenciesOf(instance, a.fallbacks.States())
				subjects = append(subjects, subject)
			}
			return subjects
		},
		State:           func() *fsm.State { return a.node.FSM().State() },
		Copies:          a.fallbacks,
		HasUntestedEdit: a.dbWatcher.HasUntestedEdit,
	})
}

// addDependencies adds what keeps working without the quorum, the agent and each database. That is also a note for an instance that has a
// database, and a warning for each raft table that it needs and lacks. The status must already have the fallback copies.
func (a *fullAgent) addDependencies(status *api.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), dependencyTimeout)
	defer cancel()
	status.Notes = append(status.Notes, a.noConfirmationNotes()...)
	for _, instance := range a.instancesInUse(ctx) {
		dependencies, subject := a.dependenciesOf(instance, status.Fallbacks)
		a.rehearser.AddTo(dependencies, subject)
		if !a.staleness.HasCurrentRule(instance) {
			status.StaleRulePending = true
		}
		instance.Close()
		status.Dependencies = append(status.Dependencies, dependencies...)
		status.Notes = append(status.Notes, dependency.Notes(dependencies)...)
		status.Notes = append(status.Notes, repairNotes(instance)...)
		for _, use := range instance.Uses() {
			// The first write creates a cache, and a mirror keeps answering without its raft table.
			if table := instance.RaftTable(use.Table); table != "" && !use.Write {
				status.AddNeededTable(a.node, table)
			}
		}
	}
}

// instancesInUse returns the Postfix instances that use this agent. The caller must close them.
func (a *fullAgent) instancesInUse(ctx context.Context) []*mta.Instance {
	mirrors := a.currentSettings().mirroredTables()
	instances, _, _ := a.postfix.LastGood(ctx, mta.InUse, mirrors) // The host warns about a fault of the files.
	return instances
}

// dependenciesOf returns the dependencies of an instance as far as its configuration shows them, and what their rehearsal needs.
func (a *fullAgent) dependenciesOf(instance *mta.Instance, fallbacks []api.FallbackState) ([]api.Dependency, rehearsal.Subject) {
	dependencies, databases := dependency.Of(dependency.Instance{
		Setup:        instance.Setup,
		HasStandby:   adopted.HasStandby(instance.Snapshot.Master, a.settings.Node.DataDir),
		Fallbacks:    fallbacks,
		Sources:      a.sourcesByTable(),
		Originals:    a.originalsOf(instance),
		Unapproved:   instance.UnapprovedOriginals(),
		MaxStaleness: a.maxStalenessOf,
	})
	if !a.isReachableFrom(instance) {
		dependencies = slices.DeleteFunc(dependencies, func(d api.Dependency) bool { return d.Without == api.WithoutAgent })
	}
	return dependencies, rehearsal.Subject{Instance: instance, Databases: databases, Fallbacks: fallbacks}
}

// isReachableFrom reports whether the proxymap service of an instance can lead to this agent. The demo's does not, because its main.cf
// only serves "postraft route". A service name with a slash is a path in Postfix's container, which the agent cannot verify.
func (a *fullAgent) isReachableFrom(instance *mta.Instance) bool {
	service := instance.Config.Value("proxymap_service_name")
	isService := func(socket string) bool { return strings.HasSuffix(socket, "/private/"+service) }
	return !instance.Config.UsesOwnSockets() || strings.Contains(service, "/") || slices.ContainsFunc(a.settings.proxymapSockets, isService)
}

// maxStalenessOf returns the stricter of the limits of the node and of a table, or zero if neither has one.
func (a *fullAgent) maxStalenessOf(table string) time.Duration {
	ofNode := a.settings.Node.MaxStaleness
	ofTable := a.node.SettingsOf(table).MaxStaleness
	if ofNode == 0 || ofTable == 0 {
		return max(ofNode, ofTable)
	}
	return min(ofNode, ofTable)
}
