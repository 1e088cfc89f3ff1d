package sourcesync

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
)

// When a database fails, each of its tables has two warnings: its source fails, and it is stale. A site may have twenty such tables, so
// this file gives the operator one warning for the database instead. Status.TypedWarnings keeps the single ones, because the metrics
// count them, and because a restricted token may see only some.

// A databaseOutage has the tables that cannot be read from one database.
type databaseOutage struct {
	tables []string
	faults []api.Warning // one for each table

	// dependents has all tables of that database. Some may not have had a sync since it has failed.
	dependents []string
}

// SummarizeOutages rewrites status.Warnings, which must already cover the stale tables and the fallback copies. effectOf returns a clause
// on what it means for mail that some tables are stale.
func (c *Coordinator) SummarizeOutages(status *api.Status, effectOf func(tables []string) string) {
	outages := c.site.Load().databaseOutages(status.TypedWarnings)
	var all databaseOutage
	summaries := []string{}
	for _, database := range slices.Sorted(maps.Keys(outages)) {
		outage := outages[database]
		if len(outage.tables) < 2 {
			continue // A single fault may be in the query of its table.
		}
		all.tables = append(all.tables, outage.tables...)
		all.dependents = append(all.dependents, outage.dependents...)
		all.faults = append(all.faults, outage.faults...)
		summaries = append(summaries, outage.describe(database, status.Fallbacks, effectOf(outage.tables)))
	}
	if len(summaries) == 0 {
		return
	}

	status.Warnings = []string{}
	for _, warning := range status.TypedWarnings {
		if !all.explains(warning, status.Fallbacks) {
			status.Warnings = append(status.Warnings, warning.String())
		}
	}
	status.Warnings = append(status.Warnings, summaries...)
}

// databaseOutages groups the warnings about sources that cannot be read, by their databases.
func (s *site) databaseOutages(warnings []api.Warning) map[string]databaseOutage {
	outages := map[string]databaseOutage{}
	for _, table := range slices.Sorted(maps.Keys(s.sources)) {
		reader, _ := s.sources[table].reader()
		if reader.Database == "" {
			continue
		}
		outage := outages[reader.Database]
		outage.dependents = append(outage.dependents, table)

		// The warning of a background task is identified by its effect, whatever the wording of that is.
		effect := syncFault(table, reader.Source, nil).Effect
		i := slices.IndexFunc(warnings, func(warning api.Warning) bool { return warning.Text == effect })
		if i >= 0 && reader.Failure != nil && reader.Failure.Kind == api.Retry {
			outage.tables = append(outage.tables, table)
			outage.faults = append(outage.faults, warnings[i])
		}
		outages[reader.Database] = outage
	}
	return outages
}

// describe returns the warning for an outage, with the cause of its oldest fault.
func (o databaseOutage) describe(database string, copies []api.FallbackState, effect string) string {
	summary := slices.MinFunc(o.faults, func(a, b api.Warning) int { return a.Since.Compare(b.Since) })
	summary.Text = fmt.Sprintf("%d tables are not synchronized from %s", len(o.tables), database)
	clauses := []string{summary.String(), "they are stale" + effect}
	isAnswering := func(state api.FallbackState) bool { return isInUse(state) && slices.Contains(o.dependents, state.Copy) }
	if slices.ContainsFunc(copies, isAnswering) {
		clauses = append(clauses, "fallback copies answer in place of the server")
	}
	clauses = append(clauses, "for each table, see: postraft source list")
	return strings.Join(clauses, "; ")
}

// explains reports whether a warning only repeats a part of the outage.
func (o databaseOutage) explains(warning api.Warning, copies []api.FallbackState) bool {
	switch {
	case warning.Kind == api.WarnStaleTable:
		return slices.Contains(o.tables, warning.Table)
	case warning.Kind == api.WarnFallback && warning.Table == "": // It lists all copies that are in use.
		hasOtherCause := func(state api.FallbackState) bool {
			return isInUse(state) && !slices.Contains(o.dependents, state.Copy)
		}
		return !slices.ContainsFunc(copies, hasOtherCause)
	default:
		return slices.ContainsFunc(o.faults, func(fault api.Warning) bool { return fault.Text == warning.Text })
	}
}

func isInUse(state api.FallbackState) bool {
	return state.Ready && !state.Distrusted && !state.FailingSince.IsZero()
}
