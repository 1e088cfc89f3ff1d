package server

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestConsole_UndoRestore checks the web console's undo of a snapshot restore, after a regexp table has changed again. Rules cannot be
// merged, so the undo must say that it keeps the table "rules", and revert the table "t". A second undo has nothing to do, and is refused.
//
//	table      in the snapshot   before the restore   edited later   after the undo
//	rules      /saved/           /unsaved/            /later/        /later/
//	t, key z   missing           unsaved              no             unsaved
func TestConsole_UndoRestore(t *testing.T) {
	simulate(t, testConsoleUndoRestore)
}

func testConsoleUndoRestore(t *testing.T) {
	node := opstest.NewNode(t, nil)
	admin, browser := serveRemote(t, node, nil)
	browser.token = token(t, admin, api.Token{Name: "desk", Write: true})
	importRules := func(text string) { browser.step(http.MethodPut, "/v1/tables/rules?type=regexp", text) }

	importRules("/saved/ OK\n")
	var snapshot bytes.Buffer
	if err := node.SaveSnapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	importRules("/unsaved/ OK\n")
	browser.step(http.MethodPut, "/v1/tables/t/entries/z", `{"value":"unsaved"}`)
	opstest.Execute(t, node, &tables.LoadSnapshot{Snapshot: &snapshot})
	restored, _ := node.FSM().State().Table("t")
	undoPath := fmt.Sprint("/undo?index=", restored.Version)
	importRules("/later/ OK\n")

	confirmationPage := browser.postForm(formPost{
		path:       undoPath,
		wantStatus: http.StatusOK,
		wantText:   "The table rules has been changed since",
	})
	browser.postForm(formPost{
		path:       undoPath,
		fields:     hidden(confirmationPage), // Submitting the hidden fields of the page confirms the undo.
		wantStatus: http.StatusSeeOther,
		wantText:   "Undone.",
	})
	browser.hasValue("t", "z", "unsaved")

	browser.postForm(formPost{
		path:       undoPath,
		wantStatus: http.StatusPreconditionFailed,
		wantText:   "is left to undo",
	})
}

// TestConsole_RestoreNamesChangedTables ensures that the log names only the tables that a restore has changed, and that its undo asks
// before it reverts an entry which has got a temporary value since.
func TestConsole_RestoreNamesChangedTables(t *testing.T) {
	simulate(t, testConsoleRestoreNamesChangedTables)
}

func testConsoleRestoreNamesChangedTables(t *testing.T) {
	node := opstest.NewNode(t, nil)
	admin, browser := serveRemote(t, node, nil)
	browser.token = token(t, admin, api.Token{Name: "desk", Write: true})
	browser.step(http.MethodPut, "/v1/tables/untouched", "a b\n")
	browser.step(http.MethodPut, "/v1/tables/t/entries/z", `{"value":"saved"}`)
	var snapshot bytes.Buffer
	if err := node.SaveSnapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	restore := func() uint64 {
		return opstest.Execute(t, node, &tables.LoadSnapshot{Snapshot: bytes.NewReader(snapshot.Bytes())}).Index
	}

	restore()
	browser.shows(true, "restored tables without changing any entry", "/changes")

	browser.step(http.MethodPut, "/v1/tables/t/entries/z", `{"value":"unsaved"}`)
	index := restore()
	browser.shows(true, "changed the table t from a snapshot", "/changes")
	browser.shows(true, "changed the table t from a snapshot", fmt.Sprint("/change?index=", index))
	browser.step(http.MethodPut, "/v1/tables/t/entries/z", `{"value":"cover","expires":"1h"}`)
	browser.postForm(formPost{
		path:       fmt.Sprint("/undo?index=", index),
		wantStatus: http.StatusOK,
		wantText:   "In t, z will be reverted although modified since",
	})

	browser.step(http.MethodPut, "/v1/tables/zone", "a b\n")
	restore()
	browser.shows(true, "changed the tables t, zone from a snapshot", "/changes")
}

// A formPost is a POST request to the console, and the expected reply.
type formPost struct {
	path   string
	fields []string // names and values, alternating

	wantStatus int
	wantText   string // on the resulting page, after any redirect
}

// postForm sends a request, checks the reply, and returns the resulting page.
func (r *remote) postForm(post formPost) (page string) {
	r.t.Helper()
	return r.send(post.wantStatus, post.wantText, post.path, post.fields...)
}
