package checkcmd

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestCheckSummary ensures that a check counts the raft tables as the status does, and says where it has covered more or less than those.
func TestCheckSummary(t *testing.T) {
	summary := checkSummary{
		checked: api.Coverage{Tables: 3, Entries: 4400, LocalTables: 2, Domains: 1, NoOpenRelay: true},
		raftTables: []fsm.TableInfo{
			{Name: "virtual", Entries: 4300},
			{Name: "spare", Entries: 10},
			{Name: "empty"},
			{Name: "copy", Entries: 7, IsFallbackCopy: true},
			{Name: dict.TokenTable, Entries: 2},
		},
		purposes: []api.TablePurpose{{Table: "virtual", UsedBy: []string{"virtual_alias_maps"}}, {Table: "spare"}},
	}
	const want = "No problems in 3 tables with 4,310 entries, for 1 hosted domain. Postfix does not use spare, so that table was not checked. " +
		"The check has also covered 2 local tables of the relays. No service relays mail for untrusted clients."
	if got := summary.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
