package plan

import (
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
)

// TestPlan_CheckConflicts ensures that a table which differs from its raft table is used only after the operator has chosen a side.
func TestPlan_CheckConflicts(t *testing.T) {
	for name, test := range map[string]struct {
		table     Table
		options   Options
		wantError string
	}{
		"equal":             {},
		"other entries":     {table: Table{Conflict: &Conflict{Entries: 1}}, wantError: "has different entries"},
		"kept":              {table: Table{Conflict: &Conflict{Entries: 1, Kept: true}}},
		"replaced":          {table: Table{Conflict: &Conflict{Entries: 1}}, options: Options{Replace: true}},
		"other query":       {table: Table{OtherSource: "another query"}, options: Options{Replace: true}, wantError: "another query"},
		"other query, kept": {table: Table{OtherSource: "another query"}, options: Options{Keep: true}},
	} {
		test.table.RaftTable = "t"
		p := &Plan{Baseline: baseline.Baseline{Observed: &observe.Host{}}, Options: test.options, Tables: []*Table{&test.table}}
		adopttest.WantError(t, name, p.CheckConflicts(), test.wantError)
		if isUsed := len(p.Verified()) == 1; isUsed != (test.wantError == "") {
			t.Errorf("%s: the raft table is used: %v", name, isUsed)
		}
	}
}

// TestPlan_ConflictAdvice ensures that the advice mentions the changes of others only if the history shows some.
func TestPlan_ConflictAdvice(t *testing.T) {
	p := &Plan{Baseline: baseline.Baseline{Observed: &observe.Host{}}}
	for want, conflict := range map[string]Conflict{
		"would change 9 entries on all relays":                                            {Entries: 9},
		"would change 9 entries on all relays, and undo at least 1 change made by others": {Entries: 9, Newer: 1},
		"would undo 9 changes made by others, on all relays":                              {Entries: 9, Newer: 9},
	} {
		if advice := p.ConflictAdvice(&Table{RaftTable: "t", Conflict: &conflict}); !strings.HasSuffix(advice, want) {
			t.Errorf("the advice is %q, but should end with %q", advice, want)
		}
	}
}

// TestPlan_ExcludeDifferingAliasFiles ensures that a host keeps its own aliases, unless another parameter needs the raft table too.
func TestPlan_ExcludeDifferingAliasFiles(t *testing.T) {
	host := migratedHost(t, "", "alias_maps = hash:/own hash:/equal hash:/both", "virtual_alias_maps = hash:/both")
	p := mustPlanForApply(t, host, Options{})
	findTable(p.Tables, "hash:/own").Conflict = &Conflict{Entries: 1}
	findTable(p.Tables, "hash:/both").Conflict = &Conflict{Entries: 1}
	p.ExcludeDifferingAliasFiles()
	adopttest.WantLines(t, "outcomes", outcomes(p), "differs from the raft table own", "becomes equal", "becomes both")
}

func mustPlanForApply(t *testing.T, host *observe.Host, options Options) *Plan {
	t.Helper()
	options.MirrorDir = "/m"
	p, err := ForApply(host, options)
	adopttest.Must(t, err)
	return p
}

// outcomes returns "becomes NAME" or "stays: REASON" for each table.
func outcomes(p *Plan) (lines []string) {
	for _, table := range p.Tables {
		if table.RaftTable != "" {
			lines = append(lines, "becomes "+table.RaftTable)
		} else {
			lines = append(lines, "stays: "+table.StaysBecause)
		}
	}
	return lines
}
