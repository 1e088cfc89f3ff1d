package importer

// After an import, Verify looks up the same keys in the original table and in its raft table, and compares the answers. The raft table may
// also contain temporary entries, such as the bans of fail2ban. The original never has them, so they must not count as differences.

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
)

// TestVerify_BanDuringLookups ensures that a ban is no difference, even if it arrives after Verify has started its lookups.
func TestVerify_BanDuringLookups(t *testing.T) {
	t.Parallel()
	postfix := adopttest.NewPostfix(t)
	original := "texthash:" + postfix.Write("virtual", "ann 1\n")
	p := mustPlan(t, plan.Options{}, "config_directory = "+postfix.Dir, "virtual_alias_maps = "+original)
	adopttest.Must(t, p.Load(t.Context(), postfix.Run))
	table := p.Tables[0]
	table.State = plan.Equal // Verify compares only the tables whose import is complete.

	adopttest.Must(t, Verify(t.Context(), p, postfix.Run, newAgentWithLateBan(t)))

	if table.Check == nil {
		t.Fatal("the table was not compared")
	}
	if !table.Check.Equal() {
		t.Errorf("the ban counts as a difference: %+v", table.Check)
	}
}

// newAgentWithLateBan returns a fake agent whose raft table has no temporary entries until the first lookup. From then on, it reports one
// temporary entry, and answers REJECT for every key.
func newAgentWithLateBan(t *testing.T) *client.Client {
	tableInfo := fsm.TableInfo{Name: "virtual", Type: dict.TypeHash}
	return adopttest.ScriptedAgentWithBodies(t, func(request string, body []byte) any {
		isLookup := strings.HasSuffix(request, "/entries")
		if !isLookup {
			return tableInfo
		}
		tableInfo.Temporary = 1 // The ban arrives now.

		var keys []json.RawMessage
		if err := json.Unmarshal(body, &keys); err != nil {
			t.Error(err)
		}
		banned := api.Value{Found: true, Value: []byte("REJECT")}
		return slices.Repeat([]api.Value{banned}, len(keys))
	})
}
