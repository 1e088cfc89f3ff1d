package database

// This file finds out how the Postfix instances of this host use their SQL and LDAP tables, because the safeguards for an outage depend on
// that. For example, a recently deleted key is deferred if its table is in relay_domains, but not if it is in transport_maps.

import (
	"context"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/source/fallbacks"
	"postraft/ops/source/internal/dependency"
)

// watchUsage passes the usage to the keeper of the fallback copies whenever Postfix's configuration changes, until ctx ends.
func (m *Manager) watchUsage(ctx context.Context) {
	m.config.Postfix.Watch(ctx, func() {
		usage := fallbacks.Usage{IsKnown: true}
		for _, instance := range m.instancesInUse(ctx) {
			m.addUsage(&usage, instance)
			instance.Close()
		}
		m.keeper.SetUsage(usage)
	})
}

// addUsage adds one Postfix instance, with its tables of domains and the tables whose lookups bypass the agent.
func (m *Manager) addUsage(usage *fallbacks.Usage, instance *mta.Instance) {
	usage.Instances++
	for _, use := range instance.Uses() {
		if catalog.Named(use.Parameter).Role == catalog.Domains {
			usage.DomainTables = append(usage.DomainTables, dict.TrimProxy(use.Table))
		}
	}
	// The agent may not forward lookups to a table that proxy_read_maps lacks, and never sees those that a daemon makes directly.
	usage.Unapproved = append(usage.Unapproved, instance.UnapprovedOriginals()...)
	usage.OpenedDirectly = append(usage.OpenedDirectly, dependency.OpenedDirectly(instance.Config, m.listerOf(instance))...)
}
