package plan

import (
	"testing"

	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
	"postraft/ops/adopt/verify"
)

// TestPlan_FollowsCopyOfCluster ensures that a relay gives a table the copy that another relay has, unless the operator wants a source.
func TestPlan_FollowsCopyOfCluster(t *testing.T) {
	table := sqlTable(t)
	host := unmigratedHost(t, "virtual_alias_maps = proxy:"+table)
	first := mustPlanForApply(t, host, Options{})
	adopttest.WantEqual(t, "the first relay keeps a copy", first.keepsFallback(findTable(first.Tables, table)), false)

	planned, err := first.newFallback(findTable(first.Tables, table))
	adopttest.Must(t, err)
	host.Agent.Status.Tables = append(host.Agent.Status.Tables, fsm.TableInfo{Name: planned.RaftTable})
	second := mustPlanForApply(t, host, Options{})
	adopttest.WantEqual(t, "the second relay keeps a copy", second.keepsFallback(findTable(second.Tables, table)), true)
	insisting := mustPlanForApply(t, host, Options{Only: []string{table}})
	adopttest.WantEqual(t, "--only keeps a copy", insisting.keepsFallback(findTable(insisting.Tables, table)), false)
}

// TestPlan_DifferingSource ensures that a table whose source would differ gets a copy, unless --only has requested the source. After
// --except, that option requests no source.
func TestPlan_DifferingSource(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct {
		only     []string
		excepted []string
		wantCopy bool
	}{
		"by default":            {wantCopy: true},
		"--only":                {only: []string{table}, wantCopy: false},
		"--only after --except": {only: []string{table}, excepted: []string{table}, wantCopy: true},
	} {
		record := migration.Record{Excepted: test.excepted}
		host := adopttest.Host(t, string(record.Bytes()), "virtual_alias_maps = proxy:"+table)
		adopttest.AddAgent(t, host)
		p := mustPlanForApply(t, host, Options{Only: test.only})

		p.chooseSource(findTable(p.Tables, table), &verify.Check{Error: "the answers differ"})
		p.planFallbacks()
		adopttest.WantEqual(t, name+": has a copy", findTable(p.Tables, table).Fallback != nil, test.wantCopy)
		adopttest.WantEqual(t, name+": is imported", len(p.Shared()) > 0, !test.wantCopy)
	}
}
