package service_test

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// TestLimits_AreJudgedAsDeletions ensures that the entries which a setting evicts are in the preview, and pass the guards.
func TestLimits_AreJudgedAsDeletions(t *testing.T) {
	t.Parallel()
	s := newSite(t, "address_verify_map = proxy:raft:t\n")
	s.setPolicy("recipients", dict.RefuseProblems)
	set := func(table string, change dict.SettingsChange, opts service.WriteOptions) (service.Result, error) {
		return s.AlterTable(t.Context(), &fsm.Set{Table: table, Change: change}, opts)
	}
	wantRefusal := func(err error, reason api.Reason) {
		t.Helper()
		if err == nil || api.Classify(err).Reason != reason {
			t.Errorf("got %v, want the reason %d", err, reason)
		}
	}
	hourly := dict.SettingsChange{ExpireAfter: new(time.Hour)}
	_, err := set("aliases", hourly, service.WriteOptions{})
	wantRefusal(err, api.ReasonRemovalLimit)

	// A limit that evicts nothing does not turn the table into a cache, which anything could be evicted from.
	s.must(set("recipients", dict.SettingsChange{MaxEntries: new(int64(7))}, service.WriteOptions{}))
	_, err = s.write("recipients zoe@example.com OK", false)
	wantRefusal(err, api.ReasonProblems)
	two := dict.SettingsChange{MaxEntries: new(int64(2))}
	preview := s.must(set("recipients", two, service.WriteOptions{DryRun: true}))
	wantRefusal(preview.Refusal, api.ReasonProblems)

	index := s.must(set("recipients", two, service.WriteOptions{AcceptProblems: true})).Index
	evicted := 0
	for _, change := range preview.Preview {
		if s.node.Item("recipients", change.Key).Current().Value == nil {
			evicted++
		}
	}
	if _, err := s.as(api.Token{}).Undo(t.Context(), tables.UndoChange{Index: index}, service.WriteOptions{}); !api.HasKind(err, api.Denied) {
		t.Errorf("a token that may not change settings undoes them: %v", err)
	}
	undone := s.must(s.Undo(t.Context(), tables.UndoChange{Index: index}, service.WriteOptions{})).Undone
	if evicted != 5 || undone.Entries != 5 || s.node.SettingsOf("recipients").MaxEntries != 7 {
		t.Errorf("the preview had %d of the evictions, and the undo gives %+v", evicted, undone)
	}

	opstest.Alter(t, s.node, &fsm.Set{Table: "t", Change: dict.SettingsChange{MaxRemoval: new(1)}})
	s.must(set("t", hourly, service.WriteOptions{}))
}

// TestLimits_FullTableWarns ensures that a new recipient does not displace another unnoticed, and that the advice brings that one back.
func TestLimits_FullTableWarns(t *testing.T) {
	t.Parallel()
	s := newSite(t, "address_verify_map = proxy:raft:t\n")
	limit := func(table string, entries int64) {
		opstest.Alter(t, s.node, &fsm.Set{Table: table, Change: dict.SettingsChange{MaxEntries: &entries}})
	}
	limit("recipients", 7)
	before, _ := s.node.FSM().State().Table("recipients")
	result := s.must(s.write("recipients zoe@example.com OK", false))
	if len(result.Warnings) != 1 || !strings.Contains(result.Warnings[0].String(), "undo --index") {
		t.Errorf("the warnings are %v", result.Warnings)
	}
	s.must(s.Undo(t.Context(), tables.UndoChange{Index: result.Index}, service.WriteOptions{}))
	if after, _ := s.node.FSM().State().Table("recipients"); after.Digest() != before.Digest() {
		t.Error("the undo has not restored the table")
	}

	limit("t", 1)
	for _, line := range []string{"t first 1", "t second 1"} {
		if warnings := s.must(s.write(line, false)).Warnings; len(warnings) > 0 {
			t.Errorf("a cache warns: %v", warnings)
		}
	}
}
