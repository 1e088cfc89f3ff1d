package server

import (
	"bytes"
	"fmt"
	"testing"

	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/tables"
)

// TestConsole_UndoRestore ensures that the undo of a restore names a table that it keeps, and is not offered once nothing else is left.
func TestConsole_UndoRestore(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "desk", Write: true})
	r.step("PUT", "/v1/tables/rules?type=regexp", "/saved/ OK\n")
	var snapshot bytes.Buffer
	if err := n.SaveSnapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	r.step("PUT", "/v1/tables/rules?type=regexp", "/unsaved/ OK\n")
	r.step("PUT", "/v1/tables/t/entries/z", `{"value":"unsaved"}`)
	opstest.Execute(t, n, &tables.LoadSnapshot{Snapshot: &snapshot})
	restored, _ := n.FSM().State().Table("t")
	r.step("PUT", "/v1/tables/rules?type=regexp", "/later/ OK\n")

	undo := fmt.Sprint("/undo?index=", restored.Version)
	offer := r.send(200, "The table rules has been changed since", undo)
	r.send(303, "Undone.", undo, hidden(offer)...)
	r.hasValue("t", "z", "unsaved")
	r.send(412, "is left to undo", undo)
}
