package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/server/gate"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// hasText ensures that a table has exactly these entries, written as "key=value;".
func (r *remote) hasText(table, want string) {
	r.t.Helper()
	_, text, _ := r.do("GET", "/v1/tables/"+table, "", "Accept", "text/plain")
	if got := strings.NewReplacer("\t", "=", "\n", ";").Replace(text); got != want {
		r.t.Errorf("table %s: %s, want %s", table, got, want)
	}
}

// step makes a change, and returns the path that undoes it.
func (r *remote) step(method, path, body string) (undo string) {
	r.t.Helper()
	status, text, _ := r.do(method, path, body)
	var reply struct{ Index uint64 }
	if err := json.Unmarshal([]byte(text), &reply); err != nil || status != 200 {
		r.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	return fmt.Sprint("/v1/undo?index=", reply.Index)
}

func batchOf(changes ...string) string { return `{"changes":[{` + strings.Join(changes, "},{") + `}]}` }

// TestAPI_Batch ensures that a batch and its undo happen as a whole or not at all.
func TestAPI_Batch(t *testing.T) {
	t.Parallel()
	log := &opstest.Log{}
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(cfg *serverOptions) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	r.step("PUT", "/v1/tables/u", "kim 1\n")
	r.step("PUT", "/v1/tables/v?type=regexp", "/a/ OK\n")
	const first, kim = `"table":"t","key":"A","value":"new","if_value":"1"`, `"table":"u","key":"kim","value":"2"`
	for _, c := range []struct {
		status       int
		text, second string
	}{
		{412, `table u, key \"kim\"`, kim + `,"if_value":"0"`},
		{412, `table u, key \"kim\"`, kim + `,"if_exists":false`},
		{412, `table u, key \"kim\"`, kim + `,"if_match":` + api.EntryETag([]byte("0"))},
		{412, `key \"x\"`, `"table":"u","key":"x","delete":true,"if_exists":true`},
		{404, "zzz", `"table":"zzz","key":"k","value":"v"`},
		{422, "holds rules", `"table":"v","key":"k","value":"v"`},
		{422, "only once", `"table":"t","key":"a","delete":true`},
		{403, "tokens", `"table":"` + dict.TokenTable + `","key":"k","value":"v"`},
		{400, "changes[1]", `"table":"u","key":"kim"`},
		{400, "changes[1]", kim + `,"delete":true`},
		{400, "changes[1]", kim + `,"if_match":""`},
		{400, "changes[1]", kim + `,"if_value":"1","if_exists":true`},
		{400, "1 to 10000", strings.Repeat("},{", api.MaxBatchSize)},
		{400, fmt.Sprint("the limit is ", gate.MaxPayload, " bytes"), kim + strings.Repeat(" ", gate.MaxPayload)},
	} {
		r.wants(c.status, c.text, "POST", "/v1/batch", batchOf(first, c.second))
	}
	r.wants(200, `"preview"`, "POST", "/v1/batch?dry_run", batchOf(`"table":"u","key":"none","delete":true`))
	r.hasText("t", "a=1;b=2;ba=3;")
	seen := r.wants(200, "", "GET", "/v1/tables/u/entries/kim", "").Get("ETag")
	undo := r.step("POST", "/v1/batch", batchOf(first, fmt.Sprintf(`%s,"if_match":%q`, kim, seen),
		`"table":"t","key":"b","delete":true`, `"table":"t","key":"c","value":"4","if_exists":false`))
	r.wants(200, `"preview"`, "POST", undo+"&dry_run", "")
	r.hasText("u", "kim=2;")
	later := r.step("POST", "/v1/batch", batchOf(`"table":"u","key":"kim","value":"3"`))
	r.wants(412, `key \"kim\": it has been modified: last by script on n1`, "POST", undo, "")
	r.hasText("t", "a=new;ba=3;c=4;")
	r.step("POST", later, "")
	r.wants(200, `"tables":["t","u"],"entries":4`, "POST", undo, "")
	r.hasText("t", "a=1;b=2;ba=3;")
	r.hasText("u", "kim=1;")
	r.wants(404, "there was no change", "POST", "/v1/undo?index=9999", "")
	if text := log.String(); strings.Contains(text, "kim") || !strings.Contains(text, `served" request="POST /v1/batch"`) {
		t.Errorf("the log has to name the batch, and no key: %s", text)
	}
}

// TestAPI_UndoImport ensures that the undo of an import keeps later changes of other entries.
func TestAPI_UndoImport(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	for _, text := range []string{"a 9\nb 2\nba 3\n", "a 9\nb 9\nc 9\n"} { // sent as a difference, and as a whole table
		undo := r.step("PUT", "/v1/tables/t", text)
		r.step("PUT", "/v1/tables/t/entries/z", `{"value":"later"}`)
		r.step("PUT", "/v1/tables/t/entries/a", `{"value":"later"}`)
		r.wants(412, `key \"a\"`, "POST", undo, "")
		r.step("PUT", "/v1/tables/t/entries/a", `{"value":"9"}`)
		r.step("POST", undo, "")
		r.hasText("t", "a=1;b=2;ba=3;z=later;")
		r.step("DELETE", "/v1/tables/t/entries/z", "")
	}
	r.wants(409, "it created table", "POST", r.step("PUT", "/v1/tables/r?type=regexp", "/a/ OK\n"), "")
	undo, later := r.step("PUT", "/v1/tables/r", "/b/ OK\n"), r.step("PUT", "/v1/tables/r", "/b/ OK\n/c/ OK\n")
	r.wants(412, "table r", "POST", undo, "")
	r.step("POST", later, "")
	r.step("POST", undo, "")
	r.hasText("r", "/a/ OK;")
}

// TestAPI_UndoRestore ensures that the tables which a step has left as they were do not hinder its undo.
func TestAPI_UndoRestore(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	r.step("PUT", "/v1/tables/r?type=regexp", "/a/ OK\n")
	var snapshot bytes.Buffer
	if err := n.SaveSnapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	r.step("PUT", "/v1/tables/t/entries/z", `{"value":"later"}`)
	opstest.Execute(t, n, &tables.LoadSnapshot{Snapshot: &snapshot})
	restored, _ := n.FSM().State().Table("t")
	if _, err := local.UndoStep(t.Context(), restored.Version, false); err != nil {
		t.Error(err)
	}
	r.hasText("t", "a=1;b=2;ba=3;z=later;")
	r.wants(200, `"index":0,"changed":false`, "POST", "/v1/batch", batchOf(`"table":"t","key":"a","value":"1"`))
}

// TestAPI_ReplaceForms ensures that replace finds an address with blanks, and tells of addresses with an extension.
func TestAPI_ReplaceForms(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	r.step("PUT", "/v1/tables/u", "a bob @ x\nb Bob+news@x\nc bob@x, bob+1@x\nd bob+1@xy\n")
	r.wants(200, `"entries":2,"why":"the address is spelled differently or has an extension`, "POST", "/v1/replace", `{"old":"bob@x","new":"eve@x"}`)
	r.hasText("u", "a=eve@x;b=Bob+news@x;c=eve@x, bob+1@x;d=bob+1@xy;")
}

// TestAPI_StepRights ensures that find, replace, batch and undo keep to the tables and domains of a token.
func TestAPI_StepRights(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	all := token(t, local, api.Token{Name: "all", Write: true})
	r.token = all
	r.step("PUT", "/v1/tables/u", "a@my.org ann\na@other.org ann\n")
	r.step("PUT", "/v1/tables/v", "a@my.org bob\n")
	both := r.step("POST", "/v1/replace", `{"old":"ann","new":"bob"}`)
	r.wants(200, `"entries":[]`, "GET", "/v1/find?text=hash", "")
	const replace = `{"old":"bob","new":"eve"}`

	r.token = token(t, local, api.Token{Name: "desk", Write: true, Tables: []string{"u"}, Domains: []string{"my.org"}})
	r.wants(200, `{"entries":[{"table":"u","key":"a@my.org","value":"bob"}]}`, "GET", "/v1/find?text=bob&limit=1", "")
	r.wants(403, "has no access to table v", "GET", "/v1/find?text=bob&table=v", "")
	r.wants(403, "has no access to table v", "POST", "/v1/replace?table=v", replace)
	r.wants(403, "has no access to table v", "POST", "/v1/batch", batchOf(`"table":"v","key":"a@my.org","delete":true`))
	r.wants(403, "changes[0]", "POST", "/v1/batch", batchOf(`"table":"u","key":"a@other.org","delete":true`))
	r.wants(403, "has no access to", "POST", both, "")
	r.step("POST", r.step("POST", "/v1/batch", batchOf(`"table":"u","key":"a@My.org","delete":true`)), "")
	own := r.step("POST", "/v1/replace", replace)

	r.token = token(t, local, api.Token{Name: "reader"})
	r.wants(200, `"value":"eve"`, "POST", "/v1/replace?dry_run", replace)
	r.wants(403, "is read-only", "POST", "/v1/replace", replace)
	r.wants(403, "is read-only", "POST", own, "")
	r.wants(403, "is read-only", "POST", "/v1/batch", batchOf(`"table":"t","key":"a","delete":true`))
	r.wants(200, `"token":"desk"`, "GET", "/v1/history?limit=1", "")
	r.hasText("u", "a@my.org=eve;a@other.org=bob;")
	r.hasText("v", "a@my.org=bob;")
}

// TestAPI_ReplacePreview ensures that a replacement does what its preview has shown, and names the tables that it leaves alone.
func TestAPI_ReplacePreview(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, func(cfg *cluster.Config) {
		cfg.WatchedFiles = []cluster.WatchedFile{{Node: "n1", Table: "file", Path: "/f"}}
	})
	local, r := serveRemote(t, n, func(cfg *serverOptions) {
		cfg.Sources = []sourcesync.Table{{Table: "sql", Every: time.Minute}}
	})
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	for _, table := range []string{"file", "sql", "t"} {
		r.step("PUT", "/v1/tables/"+table+"?force", "k bob\n")
	}
	var confirm string
	testkit.Eventually(t, "two tables are skipped", func() error {
		preview, err := local.Replace(t.Context(), tables.Replacement{Old: "bob", New: "eve", DryRun: true})
		if confirm = `{"old":"bob","new":"eve","if_digest":"` + preview.Digest + `"}`; len(preview.Skipped) != 2 {
			return fmt.Errorf("%+v, %v", preview, err)
		}
		return nil
	})
	r.step("PUT", "/v1/tables/t/entries/more", `{"value":"bob"}`)
	r.wants(412, "changed", "POST", "/v1/replace", confirm)
	r.step("PUT", "/v1/tables/t/entries/more", `{"value":"ann"}`)
	r.wants(200, "is synchronized from a source", "POST", "/v1/replace", confirm)
	r.hasText("t", "k=eve;more=ann;")
	r.wants(409, "would undo", "POST", "/v1/replace?table=sql", `{"old":"bob","new":"eve"}`)
	r.wants(409, "would undo", "POST", "/v1/batch", batchOf(`"table":"sql","key":"k","delete":true`))
	r.wants(409, "/f on n1", "POST", "/v1/replace?table=file", `{"old":"bob","new":"eve"}`)
	if r.wants(200, `"value":"eve"`, "POST", "/v1/replace?table=file", `{"old":"bob","new":"eve","force":true}`).Get(api.WarningHeader) == "" {
		t.Error("no warning names the file")
	}
}
