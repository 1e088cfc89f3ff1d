package tables_test

import (
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestExecute_ReplyIndex ensures that an undo with the index of an import reverts that import or nothing, although another client writes.
func TestExecute_ReplyIndex(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		leader := newCluster(t, 1).Leader()
		node := on(leader)
		leader.Create("theirs")
		importBesideWrite := func(theirKey string) tables.Result {
			interfere := func(*tables.Plan) error {
				leader.Put("theirs", theirKey, "value")
				return nil
			}
			op := &tables.ImportTable{Table: "mine", Entries: opstest.Pairs("key", "value")}
			result, err := node.Execute(t.Context(), op, tables.ExecuteOptions{Check: interfere})
			if err != nil {
				t.Fatal(err)
			}
			return result
		}

		changed := importBesideWrite("first")
		if mine, _ := node.FSM().State().Table("mine"); changed.Import.Index != mine.Version {
			t.Errorf("the import has the index %d, but the table has version %d", changed.Import.Index, mine.Version)
		}
		repeated := importBesideWrite("second")
		if repeated.Changed || repeated.Import.Index <= changed.Index {
			t.Errorf("the repeated import has the result %+v", repeated.Import)
		}
		if undone, err := attempt(t.Context(), node, &tables.UndoChange{Index: repeated.Import.Index, Guard: allowAll()}); err == nil {
			t.Errorf("the undo of an import without a change has reverted %+v", undone.Undone)
		}
	})
}
