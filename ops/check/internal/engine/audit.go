package engine

// This file audits the tables as they are. It treats every entry as if it had just been added.

import (
	"context"
	"slices"

	"postraft/dict"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/check/internal/settings"
)

// maxAuditProblems is the number of problems at which an audit ends.
const maxAuditProblems = 10_000

// Audit returns all problems of the named raft tables. Without names it covers the whole site, with the configurations and the
// files of the instances. When ctx ends, it counts the remaining entries as unchecked.
func Audit(ctx context.Context, site *model.Site, tables model.Tables, names []string) findings.Report {
	return audit(ctx, site, tables, func(table string) bool { return len(names) == 0 || slices.Contains(names, table) })
}

// AuditRaftTables is Audit for all that AuditFiles leaves out.
func AuditRaftTables(ctx context.Context, site *model.Site, tables model.Tables) findings.Report {
	return audit(ctx, site, tables, func(table string) bool { return !belongsToHost(table) })
}

// AuditFiles is Audit for the configurations and the tables outside postraft.
func AuditFiles(ctx context.Context, site *model.Site, tables model.Tables) findings.Report {
	return audit(ctx, site, tables, belongsToHost)
}

// belongsToHost reports whether a name stands for the configuration or a table outside postraft.
func belongsToHost(table string) bool {
	return table == "" || model.IsFileTable(table)
}

// audit checks the wanted tables. The empty name stands for the configuration and the tables outside postraft.
func audit(ctx context.Context, site *model.Site, tables model.Tables, isWanted func(table string) bool) findings.Report {
	files := newFiles()
	withFiles := site
	if !site.IsRestricted() && isWanted("") {
		withFiles = loadFiles(site, files)
	}

	found := findings.NewCollector(withFiles, maxAuditProblems)
	if !site.IsRestricted() {
		for _, inst := range site.Instances {
			c := settings.New(pass.New(ctx, inst, found, nil, tables))
			c.AuditConfiguration(isWanted)
			if isWanted("") && inst.ReadSource != nil {
				c.AuditDatabases()
			}
		}
	}
	for _, skipped := range files.skipped {
		found.Add(skipped)
	}
	auditInstances(ctx, found, tables, isWanted)

	report := found.Finish()
	report.Checked = found.Coverage()
	problems := findings.OncePerLine(report.Problems)
	report.Problems = nil
	for _, problem := range problems {
		if findings.IsAboutUnreadableTable(problem) {
			report.Remarks = append(report.Remarks, problem)
		} else {
			report.Problems = append(report.Problems, problem)
		}
	}
	return report
}

// auditInstances checks the services and the wanted tables of each instance.
func auditInstances(ctx context.Context, found *findings.Collector, tables model.Tables, isWanted func(table string) bool) {
	for _, inst := range found.Site.Instances {
		c := newChecker(pass.New(ctx, inst, found, nil, inst.AddFilesTo(tables)))
		c.audit(isWanted)
	}
}

// audit checks the services, and the entries of the wanted tables.
func (c *checker) audit(isWanted func(table string) bool) {
	if isWanted("") && c.ReadSource != nil {
		configuration := settings.New(c.Pass)
		configuration.AuditMainCF()
		configuration.AuditMasterCF()
	}
	if !c.Site.IsRestricted() {
		c.services.Audit(isWanted)
	}
	tables := slices.DeleteFunc(c.TableNames(), func(table string) bool { return !isWanted(table) })
	for _, table := range tables {
		c.auditTable(table)
	}
	if isWanted("") && !c.Site.IsRestricted() {
		c.aliases.CheckArchive()
	}
	c.effects.AuditStanding(tables)
	c.aliases.CheckHosted()
	c.ReportUndecided()
}

// auditTable checks all entries of a table that the caller may see.
func (c *checker) auditTable(table string) {
	uses := c.Uses[table]
	if c.After(table) == nil || !c.Site.Checks(table) {
		return
	}
	checked := 0
	for e := range model.EntriesOf(table, c.After(table)) {
		switch {
		case !c.Site.CanSee(table, e.Key):
		case c.MustStop():
			c.Found.Report.Unchecked++
		default:
			c.checkEntry(e, uses)
			checked++
			c.effects.NoteStandingCause(e, uses)
		}
	}
	if checked > 0 {
		c.Found.Entries[table] = checked
	}
	c.aliases.CheckCovered(table)
	if dict.IsPattern(c.After(table).Type) {
		c.lint.CheckRules(table, nil)
	}
	c.aliases.Flush()
}
