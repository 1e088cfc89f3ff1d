package adopt

import (
	"context"
	"slices"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// A Plan says what happens to each table of a Postfix instance. Its methods must not be called concurrently.
//
// For a migration, call Load, Compare, Import, Verify, RecordFiles and WriteCopies, in this order. For a revert, call
// CompareFiles, Export and Verify. A method for the other direction does nothing, or returns an error if it would
// have to copy entries or to return commands.
type Plan struct {
	Settings *Settings
	Options  Options
	Tables   []*Table // ordered by parameter name; those that only master.cf uses are last

	// Only one of these is set. Read them with currentMigration and currentRevert, which add the caller's changes.
	migration plan.Plan
	revert    *plan.Revert

	export *exporter.Export // set by CompareFiles
}

// notAMigration tells a caller that it has passed the plan of a revert.
const notAMigration = "the plan is for a revert; plan a migration with NewPlan"

// publishMigration returns the public form of a new plan, or else the error with which it was returned.
func publishMigration(migration *plan.Plan, err error) (*Plan, error) {
	if err != nil {
		return nil, err
	}
	p := newPublicPlan(&migration.Baseline, migration.Options, migration.Tables)
	p.migration = *migration
	return p, nil
}

// newPublicPlan returns a Plan in which only the exported fields are set.
func newPublicPlan(base *baseline.Baseline, options Options, tables []*plan.Table) *Plan {
	p := &Plan{
		Settings: &Settings{observed: *base.Settings},
		Options:  options,
	}
	// Callers find the mirrors and their directory in the options, whether they have given them or not.
	p.Options.Mirrors = base.Mirrors
	p.Options.MirrorDir = base.MirrorDir
	for _, table := range tables {
		p.Tables = append(p.Tables, new(publishTable(table)))
	}
	return p
}

// currentMigration returns the internal plan of a migration, with the caller's changes.
func (p *Plan) currentMigration() *plan.Plan {
	p.migration.Options = p.Options
	p.copyCallersChanges(&p.migration.Baseline)
	return &p.migration
}

// copyCallersChanges gives an internal plan the mirrors and the names of raft tables that the caller may have changed.
func (p *Plan) copyCallersChanges(base *baseline.Baseline) {
	base.Mirrors = p.Options.Mirrors
	base.MirrorDir = p.Options.MirrorDir
	for _, t := range p.Tables {
		t.planned.RaftTable = t.Raft
	}
}

// currentBaseline returns the configuration from which the plan starts, in either direction.
func (p *Plan) currentBaseline() *baseline.Baseline {
	if p.revert != nil {
		return &p.currentRevert().Baseline
	}
	return &p.currentMigration().Baseline
}

// refresh updates Tables after a step has changed the internal plan.
func (p *Plan) refresh() {
	for _, t := range p.Tables {
		*t = publishTable(t.planned)
	}
}

// publicTables returns the public forms of some internal tables.
func (p *Plan) publicTables(planned []*plan.Table) []*Table {
	return slices.DeleteFunc(slices.Clone(p.Tables), func(t *Table) bool { return !slices.Contains(planned, t.planned) })
}

// Shared returns the tables that become raft tables, or in a revert those that replace them.
func (p *Plan) Shared() []*Table {
	if p.revert != nil {
		return p.publicTables(p.currentRevert().Tables)
	}
	return p.publicTables(p.currentMigration().Shared())
}

// Verified returns the shared tables without a known difference.
func (p *Plan) Verified() []*Table {
	if p.revert != nil {
		return p.publicTables(p.currentRevert().Verified())
	}
	return p.publicTables(p.currentMigration().Verified())
}

// TotalBytes returns the size of the content of all shared tables.
func (p *Plan) TotalBytes() (bytes int64) {
	var sources []*load.Source
	if p.revert != nil {
		sources = p.currentRevert().Sources()
	} else {
		sources = p.currentMigration().Sources()
	}
	for _, source := range sources {
		bytes += source.Bytes
	}
	return bytes
}

// Load reads the content of the tables. A table stays as it is if its content cannot be read or verified, or is private.
func (p *Plan) Load(ctx context.Context, postfix postcmd.Postfix) error {
	if p.revert != nil {
		return nil
	}
	defer p.refresh()
	return p.currentMigration().Load(ctx, postfix)
}

// ExcludeAliased excludes the tables for which the agent already answers from a raft table, because of an alias.
func (p *Plan) ExcludeAliased(aliases []api.Alias) {
	if p.revert != nil {
		return
	}
	defer p.refresh()
	p.currentMigration().ExcludeAliased(aliases)
}

// Compare sets the State of each shared table, and the Conflict of those that differ.
func (p *Plan) Compare(ctx context.Context, agent *client.Client) error {
	if p.revert != nil {
		return nil
	}
	defer p.refresh()
	return importer.Compare(ctx, p.currentMigration(), agent)
}

// CheckConflicts returns an error for the first raft table that can be neither used nor replaced.
func (p *Plan) CheckConflicts() error {
	if p.revert != nil {
		return nil
	}
	return p.currentMigration().CheckConflicts()
}

// GeneratedFiles returns the files of other programs that Postfix would stop reading. The operator should put each into Options.Watch or
// Options.Except, or set Options.Force. Call it after Compare.
func (p *Plan) GeneratedFiles() []GeneratedFile {
	if p.revert != nil {
		return nil
	}
	return p.currentMigration().GeneratedFiles()
}

// SelectionWarnings returns a warning for each word of Options.Only that selects no table to migrate. Call it after Load.
func (p *Plan) SelectionWarnings() []string {
	if p.revert != nil {
		return nil
	}
	return p.currentMigration().SelectionWarnings()
}

// ConflictAdvice says what becomes of a table with a Conflict, and what else the operator can choose.
func (p *Plan) ConflictAdvice(t *Table) string {
	if p.revert != nil {
		return ""
	}
	return p.currentMigration().ConflictAdvice(t.planned)
}

// Import creates the raft tables. It changes nothing if CheckConflicts fails.
func (p *Plan) Import(ctx context.Context, agent *client.Client) error {
	if p.revert != nil {
		return api.Errorf(api.Usage, notAMigration)
	}
	defer p.refresh()
	return importer.Import(ctx, p.currentMigration(), agent)
}

// Verify sets the Check of each table whose entries have been copied, by looking up the same keys in both tables.
func (p *Plan) Verify(ctx context.Context, postfix postcmd.Postfix, agent *client.Client) error {
	defer p.refresh()
	if p.export != nil {
		return p.export.Verify(ctx)
	}
	if p.revert != nil {
		return nil // No entries have been copied yet.
	}
	return importer.Verify(ctx, p.currentMigration(), postfix, agent)
}

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A failure
// only adds a note to the tables.
func (p *Plan) RecordFiles(ctx context.Context, agent *client.Client) {
	if p.revert != nil {
		return
	}
	defer p.refresh()
	importer.RecordFiles(ctx, p.currentMigration(), agent)
}

// WriteCopies writes the agent's copies of the .cf files of SQL and LDAP tables. The group of runDir can read them.
func (p *Plan) WriteCopies(runDir string) error {
	if p.revert != nil {
		return nil
	}
	return importer.WriteCFCopies(p.currentMigration(), runDir)
}

// Steps returns the commands that migrate these tables of the plan by hand. They set up no mirrors and no fallback copies.
func (p *Plan) Steps(ctx context.Context, tables []*Table, c StepsConfig) (*Steps, error) {
	if p.revert != nil {
		return nil, api.Errorf(api.Usage, notAMigration)
	}
	var planned []*plan.Table
	for _, t := range tables {
		planned = append(planned, t.planned)
	}
	return diff.ByHand(ctx, p.currentMigration(), planned, c)
}

// TemplateLines returns the parameters and services that the migration has set, in these steps or earlier, as main.cf and master.cf
// have them afterwards. The plan's settings must come from ReadInstance.
func (p *Plan) TemplateLines(steps *Steps) []string {
	return diff.TemplateLines(p.currentBaseline(), steps)
}

// Diff returns the changes that some steps make to main.cf and master.cf. The plan must come from a Relay.
func (p *Plan) Diff(steps *Steps) []FileDiff {
	return diff.Files(p.currentBaseline().Observed.Settings, steps)
}
