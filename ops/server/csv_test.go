package server

import (
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestAPI_CSV ensures that the API imports, compares and exports CSV within the rights of a token, and that its advice names
// query parameters.
func TestAPI_CSV(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	opstest.Alter(t, n, &fsm.Create{Table: "nets", Type: "cidr"})
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "writer", Write: true})
	const list = "Alias;Target;Expires\n@a.example;ann@x, bob@x;2099-01-31T12:00:00Z\nj\xf6rg@b.example;j@x;\n"

	r.wants(422, "the query parameter format=csv", "PUT", "/v1/tables/list", list, "Content-Type", "text/plain")
	r.wants(422, "encoding=windows-1252", "PUT", "/v1/tables/list", list, "Content-Type", "text/csv; charset=utf-8")
	r.wants(400, "want text or csv", "PUT", "/v1/tables/list?format=xlsx", list)
	r.wants(200, `"skipped line 1 (header)"]`, "PUT", "/v1/tables/list", list,
		"Content-Type", "text/csv; charset=windows-1252")
	const unmarked = "a\x00@\x00x\x00\n\x00"
	r.wants(422, "encoding=utf-16le", "PUT", "/v1/tables/wide", unmarked, "Content-Type", "text/csv")
	r.wants(200, `"added":1`, "PUT", "/v1/tables/wide", unmarked, "Content-Type", "text/csv; charset=UTF-16LE")
	r.wants(200, `"added":1`, "PUT", "/v1/tables/odd?format=text", "a,b c\n")
	r.wants(422, "the query parameter value=REJECT", "PUT", "/v1/tables/nets", "192.0.2.0/24\n")
	r.wants(200, `"added":1`, "PUT", "/v1/tables/nets?value=REJECT", "192.0.2.0/24\n")
	const groups = "Alias,Member 1,Member 2,Until\nteam@x,a@x,b@x,01/02/2099\nteam@x,c@x,,01/02/2099\n"
	const columns = "columns=Alias,Member+1%2BMember+2,,Until"
	r.wants(422, columns, "PUT", "/v1/tables/groups?format=csv", groups)
	r.wants(200, `"new":"a@x, b@x, c@x"`, "POST", "/v1/tables/groups/diff?duplicates=join&dates=day-first&"+columns, groups)
	r.wants(400, "fixed keys", "GET", "/v1/tables/nets?format=csv", "")

	_, exported, header := r.do("GET", "/v1/tables/list", "", "Accept", "text/csv")
	if exported != "\ufeffkey,value,note,expires\n'@a.example,\"ann@x, bob@x\",,2099-01-31T12:00:00Z\njörg@b.example,j@x,,\n" ||
		!strings.HasPrefix(header.Get("Content-Type"), "text/csv") {
		t.Errorf("export: %q, %v", exported, header)
	}
	r.wants(200, `"unchanged":2`, "PUT", "/v1/tables/list?format=csv", exported)

	r.token = token(t, local, api.Token{Name: "reader", Domains: []string{"a.example"}, Tables: []string{"list"}})
	r.wants(403, "is read-only", "PUT", "/v1/tables/list?format=csv", exported)
	r.wants(403, "has no access to table odd", "POST", "/v1/tables/odd/diff?format=csv", exported)
	r.wants(200, `{"changes":[{"key":"@a.example","old":null,"new":"OK"}]`, "POST", "/v1/tables/list/diff?columns=2",
		"Catch-all,@a.example\n", "Content-Type", "text/csv")
	_, part, _ := r.do("GET", "/v1/tables/list?format=csv&separator=tab", "")
	if part != "key\tvalue\tnote\texpires\n'@a.example\t\"ann@x, bob@x\"\t\t2099-01-31T12:00:00Z\n" {
		t.Errorf("export for one domain: %q", part)
	}
}
