package tables_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// TestIfNoChangeSince_HistoryIsMissing ensures that a change which the history has lost counts as one that matters, so that a slow sync
// cannot overwrite a later one.
func TestIfNoChangeSince_HistoryIsMissing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		beforeChange := node.FSM().State().Index
		execute(t, node, importOp(t, "", "a 2\n", tables.ImportOptions{}))
		afterChange := node.FSM().State().Index
		check := func(since uint64) error {
			opts := tables.ExecuteOptions{If: tables.IfNoChangeSince("t", since, func(tables.Event) bool { return false }), DryRun: true}
			_, err := node.Execute(t.Context(), importOp(t, "", "a 3\n", tables.ImportOptions{}), opts)
			return err
		}
		if err := check(beforeChange); err != nil {
			t.Errorf("after a change that does not matter: %v", err)
		}

		// A snapshot file has no history.
		var snapshot bytes.Buffer
		if err := node.SaveSnapshot(t.Context(), &snapshot); err != nil {
			t.Fatal(err)
		}
		if err := node.FSM().Restore(io.NopCloser(&snapshot)); err != nil {
			t.Fatal(err)
		}
		if err := check(beforeChange); !errors.Is(err, opresult.ErrChanged) {
			t.Errorf("after a change that is forgotten: got %v, want ErrChanged", err)
		}
		if err := check(afterChange); err != nil {
			t.Errorf("without a change: %v", err)
		}
	})
}
