package database

// This file tells the status what each Postfix instance depends on: for example, that mail to existing recipients is accepted without the
// MySQL server, but not without the agent. Package dependency derives that from the configuration, and package rehearsal tests it with
// sample messages.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/mta"
	"postraft/ops/source/internal/dependency"
	"postraft/ops/source/internal/rehearsal"
)

// dependencyTimeout limits how long the status waits for the first reading of Postfix's configuration.
const dependencyTimeout = time.Second

// addDependencies adds the dependencies of each Postfix instance to a status, which must already list the fallback copies.
func (m *Manager) addDependencies(status *api.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), dependencyTimeout)
	defer cancel()
	for _, instance := range m.instancesInUse(ctx) {
		m.addInstance(status, instance)
		instance.Close()
	}
}

// addInstance adds which mail of one instance keeps flowing without the quorum, without the agent, and without each database.
func (m *Manager) addInstance(status *api.Status, instance *mta.Instance) {
	dependencies, subject := m.dependenciesOf(instance, status.Fallbacks)
	m.rehearser.AddTo(dependencies, subject) // This completes the elements with the results of the sample messages.
	status.Dependencies = append(status.Dependencies, dependencies...)
	status.Notes = append(status.Notes, dependency.Notes(dependencies)...)
	status.Notes = append(status.Notes, repairNotes(instance)...)

	// After an edit of main.cf, the agent needs a moment to derive which lookups it must defer in an outage.
	if !m.staleness.HasCurrentRule(instance) {
		status.StaleRulePending = true
	}
	m.warnOfMissingTables(status, instance)
}

// warnOfMissingTables adds a warning for each raft table that an instance reads, and that does not exist.
func (m *Manager) warnOfMissingTables(status *api.Status, instance *mta.Instance) {
	for _, use := range instance.Uses() {
		if use.Write {
			continue // This is a cache, which Postfix creates with its first write.
		}
		if table := instance.RaftTable(use.Table); table != "" {
			status.AddNeededTable(m.node.FSM(), table)
		}
	}
}

// rehearsalSubjects returns the instances whose outages are rehearsed. The caller must close them.
func (m *Manager) rehearsalSubjects(ctx context.Context) []rehearsal.Subject {
	var subjects []rehearsal.Subject
	for _, instance := range m.instancesInUse(ctx) {
		_, subject := m.dependenciesOf(instance, m.keeper.States())
		subject.IsRulePending = !m.staleness.HasCurrentRule(instance)
		subject.IsLoginRefused = m.keeper.IsDeferringForLogin()
		subjects = append(subjects, subject)
	}
	return subjects
}

// instancesInUse returns the Postfix instances that use this agent. The caller must close them.
func (m *Manager) instancesInUse(ctx context.Context) []*mta.Instance {
	mirrors := m.settings.Load().Mirrors
	instances, _, _ := m.config.Postfix.LastGood(ctx, mta.InUse, mirrors) // The host warns about a fault of the files.
	return instances
}

// dependenciesOf returns the dependencies of an instance as far as its configuration shows them, and what their rehearsal needs.
func (m *Manager) dependenciesOf(instance *mta.Instance, fallbacks []api.FallbackState) ([]api.Dependency, rehearsal.Subject) {
	dependencies, databases := dependency.Of(dependency.Instance{
		Setup:        instance.Setup,
		HasStandby:   frontend.HasStandby(instance.Snapshot.Master, m.config.DataDir),
		Fallbacks:    fallbacks,
		Sources:      m.sourcesByTable(),
		Originals:    m.originalsOf(instance),
		Unapproved:   instance.UnapprovedOriginals(),
		List:         m.listerOf(instance),
		MaxStaleness: m.maxStalenessOf,
	})
	for i, d := range dependencies {
		dependencies[i].Obstacles = dependency.Join(d.Obstacles, m.lagObstacles(databases[d.Without]))
		dependencies[i].LoginRefused = slices.ContainsFunc(databases[d.Without], m.keeper.IsRefusedFor)
	}
	if !m.isReachableFrom(instance) {
		dependencies = slices.DeleteFunc(dependencies, func(d api.Dependency) bool { return d.Without == api.WithoutAgent })
	}
	return dependencies, rehearsal.Subject{
		Instance:  instance,
		Databases: databases,
		Fallbacks: fallbacks,
		Behind:    m.copiesBehind(),
	}
}

// isReachableFrom reports whether the lookups of an instance can arrive at this agent. Those of the demo cannot, because its main.cf
// only serves "postraft route".
func (m *Manager) isReachableFrom(instance *mta.Instance) bool {
	if !instance.Config.UsesOwnSockets() {
		return true // master(8) starts the proxymap service.
	}
	service := instance.Config.Value("proxymap_service_name")
	if strings.Contains(service, "/") {
		return true // This is a path in Postfix's container, which the agent cannot verify.
	}
	// Postfix connects to private/NAME in its queue directory, so the agent must listen there.
	return slices.ContainsFunc(m.config.ProxymapSockets, func(socket string) bool {
		return strings.HasSuffix(socket, "/private/"+service)
	})
}

// maxStalenessOf returns the stricter of the limits of the node and of a table, or zero if neither has one.
func (m *Manager) maxStalenessOf(table string) time.Duration {
	return dict.StricterLimit(m.config.MaxStaleness, m.node.SettingsOf(table).MaxStaleness)
}

// originalsOf returns the originals that an instance uses, by raft table.
func (m *Manager) originalsOf(instance *mta.Instance) map[string]string {
	originals := map[string]string{}
	for table := range m.keeper.Originals() {
		originals[table] = instance.OriginalOf(table)
	}
	return originals
}

// repairNotes returns a note if an instance uses raft tables whose originals it does not approve.
func repairNotes(instance *mta.Instance) []string {
	tables := instance.UnapprovedOriginals()
	if len(tables) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Postfix does not ask the server of %s, so changes in the database take effect only with the next sync; "+
		"run: postraft adopt --apply --repair --config-dir %s", strings.Join(tables, ", "), instance.Config.Dir())}
}
