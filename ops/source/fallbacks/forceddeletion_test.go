package fallbacks_test

import (
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/fallbacks"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// TestAdviseOnForcedDeletions ensures that only a person who deletes from a table on a server gets the warning.
func TestAdviseOnForcedDeletions(t *testing.T) {
	node := opstest.NewNode(t, nil)
	core := service.New(service.Config{
		Node:     node.Node,
		Sources:  sourcesync.New(sourcesync.Config{}),
		Advisers: []service.NewAdviser{fallbacks.AdviseOnForcedDeletions(func(table string) bool { return table == "sql" })},
	})
	for name, test := range map[string]struct {
		caller   auth.Caller
		table    string
		value    []byte
		warnings int
	}{
		"a deletion":    {caller: auth.Operator(), table: "sql", warnings: 1},
		"a new value":   {caller: auth.Operator(), table: "sql", value: []byte("2")},
		"another table": {caller: auth.Operator(), table: "plain"},
		"a sync":        {caller: auth.Job(), table: "sql"},
	} {
		opstest.Import(t, node, test.table, opstest.Pairs("key", "1"))
		write := &tables.WriteEntry{Table: test.table, Key: []byte("key"), Value: test.value}
		result, err := core.Session(test.caller).Submit(t.Context(), write, service.WriteOptions{OverrideSource: true})
		if err != nil || len(result.Warnings) != test.warnings {
			t.Errorf("%s: got %v, %v, want %d warnings", name, result.Warnings, err, test.warnings)
		}
	}
}
