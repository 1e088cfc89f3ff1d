package plan

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// A testRelay describes a host to plan for. Its agent is running, and can be configured.
type testRelay struct {
	config     []string         // lines of main.cf and master.cf; see adopttest.Settings
	record     migration.Record // what earlier migrations have changed; the zero value means that there were none
	raftTables []string         // the tables that the cluster has
}

// host returns the relay as a migration observes it.
func (r testRelay) host(t *testing.T) *observe.Host {
	t.Helper()
	host := migratedHost(t, string(r.record.Bytes()), r.config...)
	host.Agent.Status.Tables = nil
	for _, name := range r.raftTables {
		host.Agent.Status.Tables = append(host.Agent.Status.Tables, fsm.TableInfo{Name: name, Type: dict.TypeHash})
	}
	return host
}

// recordOf returns the record of a finished migration that has made these replacements.
func recordOf(replacements ...migration.Replacement) migration.Record {
	return migration.Record{State: migration.Migrated, Replacements: replacements}
}

// wantedWithoutImports returns the configuration that a plan leads to if no further table becomes a raft table.
func wantedWithoutImports(p *Plan) *Wanted {
	return p.Wanted(nil)
}

// A fate is what a plan does with one table: it either imports it, or skips it.
type fate struct {
	table          string // type:name
	importedAs     string // the name of the raft table
	skippedBecause string // the reason, as the operator reads it
}

// wantFates fails a test unless a plan has exactly these tables, in this order.
func wantFates(t *testing.T, p *Plan, want ...fate) {
	t.Helper()
	var got []fate
	for _, table := range p.Tables {
		got = append(got, fate{table: table.Name.String(), importedAs: table.RaftTable, skippedBecause: table.StaysBecause})
	}
	adopttest.WantList(t, "the tables of the plan", got, want)
}

// planWithoutTables returns a plan to which a test adds its own tables.
func planWithoutTables(host *observe.Host, options Options) *Plan {
	return &Plan{Baseline: *baseline.ForInspection(host, options), Options: options}
}
