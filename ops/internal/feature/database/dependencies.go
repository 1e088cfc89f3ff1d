package database

// This file tells the status what each Postfix instance depends on: for example, that mail to existing recipients is accepted without the
// MySQL server, but not without the agent. Package dependency derives that from the configuration, and package rehearsal tests it with
// sample messages. An original is an SQL or LDAP table that a raft table has replaced in main.cf.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/database/dependency"
	"postraft/ops/internal/feature/database/rehearsal"
	"postraft/ops/internal/postfix/mta"
)

// dependencyTimeout limits how long the status waits for the first reading of Postfix's configuration.
const dependencyTimeout = time.Second

// addDependencies adds what keeps working without the quorum, the agent and each database. That is also a note for an instance that has a
// database, and a warning for each raft table that it needs and lacks. The status must already have the fallback copies.
func (m *Manager) addDependencies(status *api.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), dependencyTimeout)
	defer cancel()
	status.Notes = append(status.Notes, m.settings.Load().noConfirmationNotes()...)
	for _, instance := range m.instancesInUse(ctx) {
		dependencies, subject := m.dependenciesOf(instance, status.Fallbacks)
		m.rehearser.AddTo(dependencies, subject)
		if !m.staleness.HasCurrentRule(instance) {
			status.StaleRulePending = true
		}
		instance.Close()
		status.Dependencies = append(status.Dependencies, dependencies...)
		status.Notes = append(status.Notes, dependency.Notes(dependencies)...)
		status.Notes = append(status.Notes, repairNotes(instance)...)
		for _, use := range instance.Uses() {
			// The first write creates a cache, and a mirror keeps answering without its raft table.
			if table := instance.RaftTable(use.Table); table != "" && !use.Write {
				status.AddNeededTable(m.node, table)
			}
		}
	}
}

// rehearsalSubjects returns the instances whose outages are rehearsed. The caller must close them.
func (m *Manager) rehearsalSubjects(ctx context.Context) []rehearsal.Subject {
	var subjects []rehearsal.Subject
	for _, instance := range m.instancesInUse(ctx) {
		_, subject := m.dependenciesOf(instance, m.keeper.States())
		subject.IsRulePending = !m.staleness.HasCurrentRule(instance)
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
		HasStandby:   adopted.HasStandby(instance.Snapshot.Master, m.config.DataDir),
		Fallbacks:    fallbacks,
		Sources:      m.sourcesByTable(),
		Originals:    m.originalsOf(instance),
		Unapproved:   instance.UnapprovedOriginals(),
		MaxStaleness: m.maxStalenessOf,
	})
	if !m.isReachableFrom(instance) {
		dependencies = slices.DeleteFunc(dependencies, func(d api.Dependency) bool { return d.Without == api.WithoutAgent })
	}
	return dependencies, rehearsal.Subject{Instance: instance, Databases: databases, Fallbacks: fallbacks}
}

// isReachableFrom reports whether the proxymap service of an instance can lead to this agent. The demo's does not, because its main.cf
// only serves "postraft route". A service name with a slash is a path in Postfix's container, which the agent cannot verify.
func (m *Manager) isReachableFrom(instance *mta.Instance) bool {
	service := instance.Config.Value("proxymap_service_name")
	isService := func(socket string) bool { return strings.HasSuffix(socket, "/private/"+service) }
	return !instance.Config.UsesOwnSockets() || strings.Contains(service, "/") || slices.ContainsFunc(m.config.ProxymapSockets, isService)
}

// maxStalenessOf returns the stricter of the limits of the node and of a table, or zero if neither has one.
func (m *Manager) maxStalenessOf(table string) time.Duration {
	ofNode := m.config.MaxStaleness
	ofTable := m.node.SettingsOf(table).MaxStaleness
	if ofNode == 0 || ofTable == 0 {
		return max(ofNode, ofTable)
	}
	return min(ofNode, ofTable)
}

// originalsOf returns the originals that an instance uses, by raft table.
func (m *Manager) originalsOf(instance *mta.Instance) map[string]string {
	originals := map[string]string{}
	for table := range m.keeper.Originals() {
		originals[table] = instance.OriginalOf(table)
	}
	return originals
}

// repairNotes returns a note if an instance uses raft tables whose originals it does not approve, as after a migration by version 1.5.
func repairNotes(instance *mta.Instance) []string {
	tables := instance.UnapprovedOriginals()
	if len(tables) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Postfix does not ask the server of %s, so changes in the database take effect only with the next sync; "+
		"run: postraft adopt --apply --repair --config-dir %s", strings.Join(tables, ", "), instance.Config.Dir())}
}
