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

// A database is an SQL or LDAP database from which tables are synchronized.
type database struct {
	name      string
	allTables []string

	// failures has the warning about each table whose last sync could not read the database. Other tables may not have tried yet.
	failures map[string]api.Warning
}

// isDown reports whether the database itself fails. A single failure may be in the query of its table.
func (d *database) isDown() bool {
	return len(d.failures) >= 2
}

// SummarizeOutages renders status.Warnings again from status.TypedWarnings, with one line for each database that is down. mailEffect
// returns what stale tables mean for mail, as a suffix such as "; unknown recipients are deferred", or "".
func (c *Coordinator) SummarizeOutages(status *api.Status, mailEffect func(tables []string) string) {
	warnings := slices.Clone(status.TypedWarnings)
	unexplained := fallbacksInUse(status.Fallbacks)
	var summaries []string
	for _, db := range c.site.Load().databases(warnings) {
		if !db.isDown() {
			continue
		}
		summaries = append(summaries, db.summary(status, mailEffect))
		warnings = slices.DeleteFunc(warnings, db.explains)
		unexplained = slices.DeleteFunc(unexplained, db.hasTable)
	}
	if len(summaries) == 0 {
		return
	}
	if len(unexplained) == 0 {
		warnings = slices.DeleteFunc(warnings, listsFallbacksInUse)
	}

	status.Warnings = nil
	for _, warning := range warnings {
		status.Warnings = append(status.Warnings, warning.String())
	}
	status.Warnings = append(status.Warnings, summaries...)
}

// databases returns the databases of all sources, sorted by name, with their failures among some warnings.
func (s *site) databases(warnings []api.Warning) []*database {
	byName := map[string]*database{}
	for table, source := range s.sources {
		reader, _ := source.reader()
		if reader.Database == "" {
			continue // No node reads this source, or it is not in a database.
		}
		db := byName[reader.Database]
		if db == nil {
			db = &database{name: reader.Database, failures: map[string]api.Warning{}}
			byName[db.name] = db
		}
		db.allTables = append(db.allTables, table)

		i := slices.IndexFunc(warnings, syncFault(table, reader.Source, nil).isReportedBy)
		if reader.cannotRead() && i >= 0 {
			db.failures[table] = warnings[i]
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *database) int { return strings.Compare(a.name, b.name) })
}

// isReportedBy reports whether a warning is the one for this fault. Package task identifies a warning by the same two fields.
func (f fault) isReportedBy(warning api.Warning) bool {
	return warning.Setting == f.Setting && warning.Text == f.Effect
}

func (d *database) hasTable(table string) bool {
	return slices.Contains(d.allTables, table)
}

// summary returns the line for a database that is down, with the time and the cause of its oldest failure.
func (d *database) summary(status *api.Status, mailEffect func(tables []string) string) string {
	failedTables := slices.Sorted(maps.Keys(d.failures))
	oldest := slices.MinFunc(failedTables, func(a, b string) int { return d.failures[a].Since.Compare(d.failures[b].Since) })
	warning := d.failures[oldest]
	warning.Text = fmt.Sprintf("%d tables are not synchronized from %s", len(failedTables), d.name)

	line := warning.String()
	if slices.ContainsFunc(status.StaleTables, func(state api.StaleTable) bool { return d.hasTable(state.Table) }) {
		line += "; they are stale" + mailEffect(failedTables)
	}
	isDeferring := slices.ContainsFunc(status.TypedWarnings, reportsUnusedCopy)
	if !isDeferring && slices.ContainsFunc(fallbacksInUse(status.Fallbacks), d.hasTable) {
		line += "; fallback copies answer in place of the server"
	}
	return line + "; for each table, see: postraft source list"
}

// explains reports whether a warning is one of the two about a failed table of this database.
func (d *database) explains(warning api.Warning) bool {
	for table, failure := range d.failures {
		isStaleWarning := warning.Kind == api.WarnStaleTable && warning.Table == table
		isFailureWarning := warning.Kind == failure.Kind && warning.Text == failure.Text
		if isStaleWarning || isFailureWarning {
			return true
		}
	}
	return false
}

// listsFallbacksInUse recognizes the one warning about fallback copies that does not concern a single table.
func listsFallbacksInUse(warning api.Warning) bool {
	return warning.Kind == api.WarnFallback && warning.Table == ""
}

// reportsUnusedCopy recognizes the warnings that a copy does not answer, because it is behind or its database refuses Postfix's login.
func reportsUnusedCopy(warning api.Warning) bool {
	origin := warning.Origin.Kind
	return warning.Kind == api.WarnFallback && (origin == api.OriginDatabase || origin == api.OriginCopiesBehind)
}

// fallbacksInUse returns the raft tables of the fallback copies that are answering in place of their servers.
func fallbacksInUse(states []api.FallbackState) []string {
	var tables []string
	for _, state := range states {
		if state.Ready && !state.Distrusted && !state.Behind && !state.FailingSince.IsZero() {
			tables = append(tables, state.Copy)
		}
	}
	return tables
}
