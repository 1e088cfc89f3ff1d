package adopt

import (
	"context"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// A Plan says what happens to each table of a Postfix instance. Its methods must not be called concurrently.
//
// For a migration, call Load, Compare, Import, Verify, RecordFiles and WriteCopies, in this order. For a revert, call
// CompareFiles, Export and Verify.
type Plan struct {
	Settings *Settings
	Options  Options
	Tables   []*Table // ordered by parameter name; those that only master.cf uses are last

	planned plan.Plan
	export  *exporter.Export // set by CompareFiles
}

// NewPlan plans a migration by hand. It finds the tables, and decides from the configuration which can become raft tables.
func NewPlan(s *Settings, o Options) (*Plan, error) {
	host, err := observe.HostOf(&s.observed)
	if err != nil {
		return nil, err
	}
	return publish(plan.New(host, o))
}

// publish returns the public form of a new plan, or else the error with which it was returned.
func publish(planned *plan.Plan, err error) (*Plan, error) {
	if err != nil {
		return nil, err
	}
	p := &Plan{
		Settings: &Settings{observed: *planned.Settings},
		Options:  planned.Options,
		planned:  *planned,
	}
	// Callers find the mirrors and their directory in the options, whether they have given them or not.
	p.Options.Mirrors = planned.Mirrors
	p.Options.MirrorDir = planned.MirrorDir
	for _, table := range planned.Tables {
		p.Tables = append(p.Tables, new(publishTable(table)))
	}
	return p, nil
}

// current returns the internal plan, with the changes that the caller may have made to the options and the names of raft tables.
func (p *Plan) current() *plan.Plan {
	p.planned.Options = p.Options
	p.planned.Mirrors = p.Options.Mirrors
	p.planned.MirrorDir = p.Options.MirrorDir
	if revert := p.planned.Revert; revert != nil {
		revert.Options = p.Options
		revert.Mirrors = p.Options.Mirrors
	}
	for _, t := range p.Tables {
		t.planned.RaftTable = t.Raft
	}
	return &p.planned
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

// Shared returns the tables that become raft tables.
func (p *Plan) Shared() []*Table {
	return p.publicTables(p.current().Shared())
}

// Verified returns the shared tables without a known difference.
func (p *Plan) Verified() []*Table {
	return p.publicTables(p.current().Verified())
}

// TotalBytes returns the size of the content of all shared tables.
func (p *Plan) TotalBytes() (bytes int64) {
	return p.current().TotalBytes()
}

// Load reads the content of the tables. A table stays as it is if its content cannot be read or verified, or is private.
func (p *Plan) Load(ctx context.Context, postfix postcmd.Postfix) error {
	defer p.refresh()
	return p.current().Load(ctx, postfix)
}

// ExcludeAliased excludes the tables for which the agent already answers from a raft table, because of an alias.
func (p *Plan) ExcludeAliased(aliases []api.Alias) {
	defer p.refresh()
	p.current().ExcludeAliased(aliases)
}

// Compare sets the State of each shared table, and the Conflict of those that differ.
func (p *Plan) Compare(ctx context.Context, agent *client.Client) error {
	defer p.refresh()
	return importer.Compare(ctx, p.current(), agent)
}

// CheckConflicts returns an error for the first raft table that can be neither used nor replaced.
func (p *Plan) CheckConflicts() error {
	return p.current().CheckConflicts()
}

// ConflictAdvice says what becomes of a table with a Conflict, and what else the operator can choose.
func (p *Plan) ConflictAdvice(t *Table) string {
	return p.current().ConflictAdvice(t.planned)
}

// Import creates the raft tables. It changes nothing if CheckConflicts fails.
func (p *Plan) Import(ctx context.Context, agent *client.Client) error {
	defer p.refresh()
	return importer.Import(ctx, p.current(), agent)
}

// Verify sets the Check of each table whose entries have been copied, by looking up the same keys in both tables.
func (p *Plan) Verify(ctx context.Context, postfix postcmd.Postfix, agent *client.Client) error {
	defer p.refresh()
	if p.export != nil {
		return p.export.Verify(ctx)
	}
	return importer.Verify(ctx, p.current(), postfix, agent)
}

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A failure
// only adds a note to the tables.
func (p *Plan) RecordFiles(ctx context.Context, agent *client.Client) {
	defer p.refresh()
	importer.RecordFiles(ctx, p.current(), agent)
}

// WriteCopies writes the agent's duplicates of the files of SQL and LDAP tables. The group of runDir can read them.
func (p *Plan) WriteCopies(runDir string) error {
	return importer.WriteDuplicates(p.current(), runDir)
}

// Steps returns the commands that migrate these tables of the plan by hand. They set up no mirrors and no fallback copies.
func (p *Plan) Steps(ctx context.Context, tables []*Table, c StepsConfig) (*Steps, error) {
	var planned []*plan.Table
	for _, t := range tables {
		planned = append(planned, t.planned)
	}
	return diff.ByHand(ctx, p.current(), planned, c)
}

// TemplateLines returns the parameters and services that the migration has set, in these steps or earlier, as main.cf and master.cf
// have them afterwards. The plan's settings must come from ReadInstance.
func (p *Plan) TemplateLines(steps *Steps) []string {
	return diff.TemplateLines(&p.current().Baseline, steps)
}

// Diff returns the changes that some steps make to main.cf and master.cf. The plan must come from a Relay.
func (p *Plan) Diff(steps *Steps) []FileDiff {
	return diff.Files(p.planned.Observed.Settings, steps)
}
