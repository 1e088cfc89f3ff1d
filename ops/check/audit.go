package check

// An audit examines a site as it is, and treats every entry as if it had just been added. A site has raft tables, which all relays share,
// and on each relay a Postfix configuration and local tables, such as hash:/etc/postfix/virtual. The audit takes these steps:
//
//  1. Load the local tables, so that they can be checked like raft tables.
//  2. Check that the daemons of each Postfix instance can start and open their tables.
//  3. Check the settings, the SMTP services and the table entries of each instance.
//
// A restricted caller, whose token covers only some entries, may learn nothing about the configuration. It gets only the checks of entries.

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
	if len(names) == 0 {
		return auditSite(ctx, site, tables, pass.WholeSite)
	}
	return auditSite(ctx, site, tables, func(table string) bool { return slices.Contains(names, table) })
}

// AuditRaftTables is like Audit, but covers only the raft tables.
func AuditRaftTables(ctx context.Context, site *model.Site, tables model.Tables) findings.Report {
	return auditSite(ctx, site, tables, func(table string) bool { return !belongsToHost(table) })
}

// AuditFiles is like Audit, but covers only the configurations and the local tables.
func AuditFiles(ctx context.Context, site *model.Site, tables model.Tables) findings.Report {
	return auditSite(ctx, site, tables, belongsToHost)
}

// belongsToHost is the pass.Scope of the configuration and the local tables.
func belongsToHost(table string) bool {
	return table == "" || model.IsFileTable(table)
}

func auditSite(ctx context.Context, site *model.Site, tables model.Tables, scope pass.Scope) findings.Report {
	loader := newFileLoader()
	siteWithFiles := site
	if !site.IsRestricted() && scope.IncludesConfig() {
		siteWithFiles = loader.loadSite(site)
	}
	found := findings.NewCollector(siteWithFiles, maxAuditProblems)

	// In siteWithFiles a loaded file passes for a raft table. Whether a daemon can open it depends on the real file, so this step
	// uses the original instances.
	if !site.IsRestricted() {
		for _, inst := range site.Instances {
			auditDaemons(pass.New(ctx, inst, found, nil, tables), scope)
		}
	}
	for _, problem := range loader.problems {
		found.Add(problem)
	}
	auditInstances(ctx, found, tables, scope)
	return finishAudit(found)
}

// auditDaemons reports what keeps the daemons of an instance from starting, or from using their tables and databases.
func auditDaemons(p *pass.Pass, scope pass.Scope) {
	configuration := settings.New(p)
	configuration.AuditConfiguration(scope)
	if scope.IncludesConfig() && canReadFiles(p.Instance) {
		configuration.AuditDatabases()
	}
}

// finishAudit returns the report of an audit. A table that could not be read is not known to harm mail, so it becomes a remark.
func finishAudit(found *findings.Collector) findings.Report {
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

// auditInstances takes step 3 for each instance of the collector's site.
func auditInstances(ctx context.Context, found *findings.Collector, tables model.Tables, scope pass.Scope) {
	for _, inst := range found.Site.Instances {
		c := newChecker(pass.New(ctx, inst, found, nil, inst.AddFilesTo(tables)))
		c.auditInstance(scope)
	}
}

// auditInstance checks the settings, the services and the entries of one instance, as far as they are in the scope.
func (c *checker) auditInstance(scope pass.Scope) {
	if scope.IncludesConfig() && canReadFiles(c.Instance) {
		configuration := settings.New(c.Pass)
		configuration.AuditMainCF()
		configuration.AuditMasterCF()
		configuration.AuditNextHops()
	}
	if !c.Site.IsRestricted() {
		c.services.Audit(scope)
	}
	tables := slices.DeleteFunc(c.TableNames(), func(table string) bool { return !scope.Includes(table) })
	for _, table := range tables {
		c.auditTable(table)
	}
	if scope.IncludesConfig() && !c.Site.IsRestricted() {
		c.aliases.CheckArchive()
	}
	// These steps judge what the entries have shown together, so they come last.
	c.effects.AuditStanding(tables)
	c.aliases.CheckHosted()
	c.ReportUndecided()
}

func (c *checker) auditTable(table string) {
	uses := c.Uses[table]
	if c.After(table) == nil || !c.Site.Checks(table) {
		return
	}
	checked := 0
	for e := range model.EntriesOf(table, c.After(table)) {
		if !c.Site.CanSee(table, e.Key) {
			continue
		}
		if c.MustStop() {
			c.Found.Report.Unchecked++
			continue
		}
		c.checkEntry(e, uses)
		c.effects.NoteStandingCause(e, uses)
		checked++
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
