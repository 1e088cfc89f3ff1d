package tables_test

import (
	"maps"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestEviction_SparesWrittenKeys ensures that an edit of a full table of recipients evicts only keys that it does not touch, even if it
// touches the oldest one.
//
// A write is first planned as a list of changes, which the operator can preview. That plan must include the evictions. If it left the
// table too large, the state machine would evict recipients unannounced, and count them in TableInfo.Evicted.
func TestEviction_SparesWrittenKeys(t *testing.T) {
	put := func(key, value string) tables.Edit {
		return tables.Edit{Table: "t", Key: []byte(key), Value: []byte(value)}
	}
	remove := func(key string) tables.Edit {
		return tables.Edit{Table: "t", Key: []byte(key)}
	}
	// Before each edit, the table has the keys b, c and d, which were written in this order.
	for name, test := range map[string]struct {
		edits []tables.Edit
		want  map[string]string
	}{
		"the oldest key is changed": {
			edits: []tables.Edit{put("a", "new"), put("b", "new")},
			want:  map[string]string{"a": "new", "b": "new", "d": "old"},
		},
		"the oldest key is written with its own value": {
			edits: []tables.Edit{put("b", "old"), put("e", "new")},
			want:  map[string]string{"b": "old", "d": "old", "e": "new"},
		},
		"the oldest key is deleted": {
			edits: []tables.Edit{remove("b"), put("a", "new"), put("e", "new")},
			want:  map[string]string{"a": "new", "d": "old", "e": "new"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				node := on(newCluster(t, 1).Leader())
				create := &fsm.Create{Table: "t", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 3}}
				execute(t, node, &tables.AlterTable{Command: create})
				for _, key := range []string{"b", "c", "d"} {
					execute(t, node, writeOp(key, "old", tables.Details{}))
				}

				// Evictions are planned only for a table that decides about mail, and not for a cache.
				options := tables.ExecuteOptions{UseOf: func(string) tables.TableUse { return tables.MailUse }}
				if _, err := node.Execute(t.Context(), &tables.EditEntries{Edits: test.edits}, options); err != nil {
					t.Fatal(err)
				}
				got := map[string]string{}
				for key, value := range currentTable(node).After(nil) {
					got[string(key)] = string(value)
				}
				if !maps.Equal(got, test.want) {
					t.Errorf("the table has %v, want %v", got, test.want)
				}
				if info, _ := node.FSM().State().TableInfo("t"); info.Evicted > 0 {
					t.Errorf("the state machine has evicted %d entries that the plan did not show", info.Evicted)
				}
			})
		})
	}
}
