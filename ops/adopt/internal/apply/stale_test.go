package apply

import (
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestAgentTables ensures that the forecast after a migration sees the agent's entries, and a missing table as empty.
func TestAgentTables(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	_, err := agent.Import(t.Context(), "t", tables.ImportOptions{Type: dict.TypeHash}, opstest.Pairs("ann", "1", "bob", "2"))
	adopttest.Must(t, err)
	remote := &agentTables{ctx: t.Context(), agent: agent, exists: map[string]bool{"t": true}, answers: map[lookup][]byte{}}
	for range remote.Entries("t") {
		break // A listing that ends early must not count as a failure.
	}
	for table, want := range map[string][]string{"t": {"ann", "bob"}, "missing": nil} {
		var keys []string
		for key := range remote.Entries(table) {
			keys = append(keys, string(key))
		}
		adopttest.WantLines(t, table, keys, want...)
	}
	for asked, want := range map[lookup]string{{table: "t", key: "bob"}: "2", {table: "t", key: "eve"}: "", {table: "missing", key: "bob"}: ""} {
		if value, found, err := remote.Lookup(asked.table, []byte(asked.key)); string(value) != want || found != (want != "") || err != nil {
			t.Errorf("%+v: got %q, %v, %v", asked, value, found, err)
		}
	}
}
