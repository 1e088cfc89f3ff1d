package server

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/tables"
)

// TestConsole_UndoRestore checks the web console's undo of a snapshot restore, after a regexp table has changed again. Rules cannot be
// merged, so the undo must say that it keeps the table "rules", and revert the table "t". A second undo has nothing to do, and is refused.
//
//	table      in the snapshot   before the restore   edited later   after the undo
//	rules      /saved/           /unsaved/            /later/        /later/
//	t, key z   missing           unsaved              no             unsaved
func TestConsole_UndoRestore(t *testing.T) {
	t.Parallel()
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
