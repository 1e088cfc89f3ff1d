package tables

import (
	"fmt"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// TestPut_ReportsItsIndex ensures that the index in the result of a put is the one that undo takes, also beside other writers.
func TestPut_ReportsItsIndex(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "t")
	for writer := range 8 {
		t.Run(fmt.Sprint(writer), func(t *testing.T) {
			t.Parallel()
			cli := clitest.NewCLI(t, n.RunDir)
			for i := range 25 {
				key := fmt.Sprint("key", writer, "-", i)
				var put struct{ Index uint64 }
				cli.Document(&put, "put", "t", key, "value", "--note", "so that no other write shares the log entry")
				var records []fsm.TableRecord
				cli.Document(&records, "history", "--limit", "2", "t", key)
				if len(records) != 1 || records[0].Index != put.Index {
					t.Fatalf("put reports the index %d, and the history has %+v", put.Index, records)
				}
			}
		})
	}
}
