// Package plan decides what becomes of each table of a relay, and derives the wanted configuration from that. It changes nothing.
//
// A Plan is made from the observed host in these steps:
//
//  1. The record of earlier migrations gives the configuration from which to start (package baseline).
//  2. The tables of the baseline are found (package usage). Their types and parameters decide which can be migrated (decide.go).
//  3. Those get names (names.go), and the operator's choice applies (selection.go).
//  4. Load reads their content, which decides about privacy and mirrors (content.go, mirrorchoice.go).
//  5. The tables that stay on an SQL or LDAP server get fallback copies (fallback.go).
//  6. A parameter that ends with a watched file may get an empty table (lasttables.go).
//
// Wanted then returns the configuration with the raft tables, and WantedForManualEdits what shell commands can do (byhand.go).
//
// The way back is planned by another type, Revert (revert.go).
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package plan

import (
	"slices"
	"time"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// Options are the choices of the operator.
type Options = baseline.Options

// A Plan says what becomes of each table of a Postfix instance. Its methods must not be called concurrently.
type Plan struct {
	// Baseline is where the plan starts. The plan adds to its Record, and clears its MirrorDir for a migration by hand.
	baseline.Baseline

	// Options are only input: no method changes them.
	Options Options

	// Tables are ordered by the name of their first parameter. Those that only master.cf uses are last.
	Tables []*Table

	// LoadedAt is when Load began. A file that has changed since may have other entries than its table in the plan.
	LoadedAt time.Time

	recoveredSources []string // the raft tables whose sources this relay gets from the cluster; see templatesources.go
	appendedTables   []*Table // those of Tables that AddLastTables has added
}

// Shared returns the tables that become raft tables.
func (p *Plan) Shared() []*Table {
	return slices.DeleteFunc(slices.Clone(p.Tables), func(t *Table) bool { return t.RaftTable == "" })
}

// Verified returns the shared tables without a known difference.
func (p *Plan) Verified() []*Table {
	return slices.DeleteFunc(p.Shared(), func(t *Table) bool { return t.HasFailedComparison() || p.isUnsettled(t) })
}

// SourcesOf returns the content of those tables that have been read.
func SourcesOf(tables []*Table) []*load.Source {
	var sources []*load.Source
	for _, t := range tables {
		if t.Source != nil {
			sources = append(sources, t.Source)
		}
	}
	return sources
}

// ForApply is New for a migration that package apply carries out.
func ForApply(host *observe.Host, options Options) (*Plan, error) {
	options.Apply = true
	withMirrors := options
	withMirrors.Mirrors = host.Mirrors()
	base, err := baseline.ForMigration(host, withMirrors)
	if err != nil {
		return nil, err
	}
	return newPlan(base, options)
}

// New plans a migration. With Options.Apply, it also repairs and upgrades what earlier migrations have done. The plan knows only the
// configuration, until Load reads the tables. Planning changes neither files nor the cluster.
func New(host *observe.Host, options Options) (*Plan, error) {
	base, err := baseline.ForMigration(host, options)
	if err != nil {
		return nil, err
	}
	return newPlan(base, options)
}

// newPlan decides about the tables in a baseline.
func newPlan(base *baseline.Baseline, options Options) (*Plan, error) {
	p := &Plan{Baseline: *base, Options: options}
	if err := p.chooseTables(); err != nil {
		return nil, err
	}
	if !options.Apply {
		return p, nil
	}
	if err := p.checkRepairable(); err != nil {
		return nil, err
	}

	// These steps work on the tables that were found. Load plans the fallback copies again, because it may exclude additional tables.
	p.noteRepairs()
	p.planUpgrades()
	p.ExcludeAliased(p.RecordedAliases())
	p.noteUnsyncable()
	p.planFallbacks()
	return p, nil
}

// chooseTables finds the tables of the baseline, and names the raft tables of those that are migrated.
func (p *Plan) chooseTables() error {
	for _, found := range p.Scan() {
		p.Tables = append(p.Tables, newTable(found.Name, found.Uses...))
	}
	for _, t := range p.Tables {
		p.decide(t)
	}

	// The inline tables in Postfix's defaults would only clutter the plan.
	isSet := func(u *Use) bool { return u.Parameter.Raw != u.Parameter.Default }
	p.Tables = slices.DeleteFunc(p.Tables, func(t *Table) bool {
		return t.StaysBecause == inConfiguration && !slices.ContainsFunc(t.Uses, isSet)
	})
	if err := p.nameRaftTables(); err != nil {
		return err
	}

	// The mirrors go only now, so that a table gets the same name by hand as with --apply.
	if !p.Options.Apply {
		p.dropNewMirrors()
	}
	if err := p.checkChosenNames(); err != nil {
		return err
	}
	return p.applySelection()
}

// CheckTablesExist returns an error if main.cf already names a raft table that the cluster lacks, and that the plan does not create.
func (p *Plan) CheckTablesExist() error {
	for _, t := range p.Tables {
		if t.MigratedTo == "" || t.Uses[0].IsCache || p.IsLastTable(t.MigratedTo) || p.Observed.Agent.HasTable(t.MigratedTo) {
			continue
		}
		if !slices.ContainsFunc(p.Shared(), func(created *Table) bool { return created.RaftTable == t.MigratedTo }) {
			return api.Errorf(api.NoTable, "%s needs the raft table %s, which does not exist", t.Uses[0].Parameter, t.MigratedTo).
				Advise("nothing was changed; restore it from a snapshot, or create it with postraft table import")
		}
	}
	return nil
}
