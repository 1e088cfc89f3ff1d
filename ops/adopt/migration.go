package adopt

import (
	"context"
	"errors"
	"slices"

	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// A Migration replaces the tables of a relay by raft tables:
//
//	virtual_alias_maps = hash:/etc/postfix/virtual   becomes   virtual_alias_maps = proxy:raft:virtual
//
// Its methods are called in this order, and not concurrently:
//
//  1. Load reads the original tables, and Compare compares them with the raft tables. Neither changes anything.
//  2. Import fills the raft tables, and Verify compares the answers. RecordOriginals tells the agent about the originals.
//  3. Steps works out the changes of the configuration, and Apply makes them. An operator can run StepsByHand instead.
type Migration struct {
	// Plan has the decisions. A caller may change Watch and Force in its Options, to decide about its GeneratedFiles.
	Plan *plan.Plan

	relay *Relay

	// tables are the ones that the operator sees. Steps may append an empty table to the plan, and then sorts the plan's own list again.
	tables []*plan.Table
}

// NewMigration plans a migration that Apply carries out. Unlike one by hand, it can set up mirrors, and it repairs what has been undone
// of an earlier migration. Only a preview works while the agent is down.
func (r *Relay) NewMigration(options Options) (*Migration, error) {
	if r.locked != nil && r.AgentError() != nil {
		return nil, r.AgentError()
	}
	planned, err := plan.ForApply(r.host, options)
	if err != nil {
		return nil, err
	}
	if r.locked != nil {
		planned.ExcludeUnsyncable()
	}
	return r.newMigration(planned), nil
}

// NewMigrationByHand is like NewMigration, but leaves out what only Apply can do. Import then copies no table that StepsByHand would not use.
func (r *Relay) NewMigrationByHand(options Options) (*Migration, error) {
	options.Apply = false
	options.Mirrors = r.Status.Mirrors
	planned, err := plan.New(r.host, options)
	if err != nil {
		return nil, err
	}
	return r.newMigration(planned), nil
}

func (r *Relay) newMigration(planned *plan.Plan) *Migration {
	return &Migration{Plan: planned, relay: r, tables: slices.Clone(planned.Tables)}
}

// Tables describes the present state of all tables, ordered by parameter name. Those that only master.cf uses are last.
func (m *Migration) Tables() []*Table {
	return describeTables(m.tables)
}

// Shared describes the tables that become raft tables.
func (m *Migration) Shared() []*Table {
	return describeTables(m.inShownOrder(m.Plan.Shared()))
}

// Verified describes the shared tables without a known difference.
func (m *Migration) Verified() []*Table {
	return describeTables(m.inShownOrder(m.Plan.Verified()))
}

// inShownOrder returns some tables of the plan in the order of m.tables.
func (m *Migration) inShownOrder(some []*plan.Table) []*plan.Table {
	isWanted := map[*plan.Table]bool{}
	for _, t := range some {
		isWanted[t] = true
	}
	return slices.DeleteFunc(slices.Clone(m.tables), func(t *plan.Table) bool { return !isWanted[t] })
}

// TotalBytes returns the size of the content of all shared tables.
func (m *Migration) TotalBytes() int64 {
	var total int64
	for _, source := range plan.SourcesOf(m.Plan.Shared()) {
		total += source.Bytes
	}
	return total
}

// Load reads the content of the tables. A table stays as it is if its content cannot be read or verified, if it is private, or if the agent
// already answers for it through an alias.
func (m *Migration) Load(ctx context.Context, postfix postcmd.Postfix) error {
	if err := m.Plan.Load(ctx, postfix); err != nil {
		return err
	}
	m.Plan.ExcludeAliased(m.relay.Status.Aliases)
	return nil
}

// Compare sets the State of each shared table, and the Conflict of those that differ.
func (m *Migration) Compare(ctx context.Context, agent *client.Client) error {
	return importer.Compare(ctx, m.Plan, agent)
}

// ConflictAdvice says what becomes of a table with a Conflict, and what else the operator can choose.
func (m *Migration) ConflictAdvice(t *Table) string {
	return m.Plan.ConflictAdvice(t.planned)
}

// Import creates the raft tables. It changes nothing if Plan.CheckConflicts fails.
func (m *Migration) Import(ctx context.Context, agent *client.Client) error {
	return importer.Import(ctx, m.Plan, agent)
}

// Verify sets the Check of each table whose entries have been copied, by looking up the same keys in both tables.
func (m *Migration) Verify(ctx context.Context, postfix postcmd.Postfix, agent *client.Client) error {
	return importer.Verify(ctx, m.Plan, postfix, agent)
}

// RecordOriginals tells the agent which files the verified tables came from, so that it can merge their edits. It also writes the
// .cf copies of SQL and LDAP tables, which the group of runDir can read.
func (m *Migration) RecordOriginals(ctx context.Context, agent *client.Client, runDir string) error {
	importer.RecordFiles(ctx, m.Plan, agent)
	return importer.WriteCFCopies(m.Plan, runDir)
}

// StepsByHand returns the commands with which an operator migrates the verified tables. They set up no mirrors and no fallback copies.
func (m *Migration) StepsByHand(ctx context.Context) (*Steps, error) {
	return diff.ByHand(ctx, m.Plan, m.inShownOrder(m.Plan.Verified()), m.relay.config.Steps)
}

// Steps returns what Apply would change. If Apply would certainly fail, that is an error, or in a preview a note.
func (m *Migration) Steps(ctx context.Context) (*Steps, error) {
	steps, err := diff.ForApply(ctx, m.Plan, m.relay.config.Agent, m.relay.config.Steps)
	if err != nil {
		return nil, err
	}
	return m.relay.afterPreflight(steps, apply.PreflightMigration(m.Plan, steps))
}

// TemplateLines returns the parameters and services that these steps or an earlier migration have set, as main.cf and master.cf have them
// afterwards.
func (m *Migration) TemplateLines(steps *Steps) []string {
	return diff.TemplateLines(&m.Plan.Baseline, steps)
}

// DeferLookupObstacle says why the host cannot answer the defer lookup, and what to do about that. It is empty if the host can.
func (m *Migration) DeferLookupObstacle() string {
	return m.Plan.Observed.DeferLookupObstacle
}

// Apply changes and reloads the configurations, once the tables have been imported and verified. Mail keeps flowing meanwhile. If Apply
// fails, it restores the configurations.
func (m *Migration) Apply(ctx context.Context, steps *Steps) (*Outcome, error) {
	if err := m.relay.checkLocked(); err != nil {
		return nil, err
	}
	outcome, err := m.relay.locked.Migrate(ctx, m.Plan, steps)
	unfillable, isUnfillable := errors.AsType[*apply.UnfillableError](err)
	if isUnfillable {
		outcome, err = m.applyWithout(ctx, steps, unfillable)
	}
	if err != nil {
		return nil, err
	}
	m.relay.locked.AddStaleLimits(ctx, m.Plan.Observed, outcome)
	return outcome, nil
}

// applyWithout repeats Apply without the fallback copies that the agent cannot fill. It replaces the steps by those that it carries out.
func (m *Migration) applyWithout(ctx context.Context, steps *Steps, unfillable *apply.UnfillableError) (*Outcome, error) {
	var notes []string
	for _, t := range m.Plan.Tables {
		cause := unfillable.Causes[t]
		if cause != nil {
			notes = append(notes, m.Plan.WithdrawFallback(t, cause))
		}
	}
	remaining, err := m.Steps(ctx)
	if err != nil {
		return nil, err
	}
	*steps = *remaining
	outcome, err := m.relay.locked.Migrate(ctx, m.Plan, steps)
	if err != nil {
		return nil, err
	}
	outcome.Notes = append(outcome.Notes, notes...)
	return outcome, nil
}

// Discard removes the raft tables and sources that the migration has created, after Import or Apply has failed. It returns notes about
// what it could not remove. A relay from InspectRelay keeps them all.
func (m *Migration) Discard(ctx context.Context) []string {
	if m.relay.locked == nil {
		return nil
	}
	return m.relay.locked.Discard(ctx, m.Plan)
}
