package database

import (
	"fmt"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/proxy"
)

// failingTablePeriod is how long a failed lookup is reported if Postfix makes no further one in that table.
const failingTablePeriod = 5 * time.Minute

// AddTo adds the sources, the fallback copies and the outages of databases to a status. The status must already have the warnings about
// stale tables, because the summary of an outage replaces those that it explains.
func (m *Manager) AddTo(status *api.Status) {
	m.updateLags() // A sync may just have ended.
	m.keeper.AddTo(status)
	m.addLagWarnings(status)
	m.addFailingTables(status)
	m.coordinator.SummarizeOutages(status, m.staleness.EffectOf)
	status.Notes = append(status.Notes, m.settings.Load().noConfirmationNotes()...)
	m.addDependencies(status)
	status.Sources = m.syncer.States()
}

// addFailingTables adds a warning for each table of Postfix's own proxymap(8) whose latest lookup has failed.
func (m *Manager) addFailingTables(status *api.Status) {
	isOld := func(failing proxy.FailingTable) bool { return time.Since(failing.Last) > failingTablePeriod }
	recent := slices.DeleteFunc(m.proxy.FailingTables(), isOld)
	if len(recent) == 0 {
		return
	}
	lastEdit := mta.LastEdit(m.config.Postfix)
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
