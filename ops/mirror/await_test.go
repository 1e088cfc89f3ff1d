package mirror

import (
	"context"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestMirror_AwaitOnlyItsTable ensures that --wait-all reports a mirror as late exactly if it lacks the change in question.
func TestMirror_AwaitOnlyItsTable(t *testing.T) {
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "t", opstest.Pairs("key", "value"))
	applied := node.FSM().State()
	table, _ := applied.Table("t")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, test := range map[string]struct {
		state api.MirrorState
		index uint64
		want  bool
	}{
		"written":                   {state: api.MirrorState{Table: "t", Version: table.Version}, index: table.Version, want: true},
		"behind":                    {state: api.MirrorState{Table: "t"}, index: table.Version + 1},
		"failing":                   {state: api.MirrorState{Table: "t", Error: "disk full"}, index: table.Version},
		"another table has changed": {state: api.MirrorState{Table: "t", Error: "disk full"}, index: table.Version + 1, want: true},
		"its table is dropped":      {state: api.MirrorState{Table: "gone"}, index: table.Version, want: true},
	} {
		m := &Mirror{Table: test.state.Table}
		m.state.Store(&test.state)
		if got := m.Await(ended, applied, test.index); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
