package server

import (
	"bytes"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestAPI_EmptyEntries ensures that nobody gives a key an empty value or writes an empty key: Postfix defers mail for the one and never
// asks for the other. What Postfix itself has written, or stored data has, stays and can be moved.
func TestAPI_EmptyEntries(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	const path, why = "/v1/tables/t/entries/", "empty"
	r.wants(422, why, "PUT", path+"a", `{"value":""}`)
	r.wants(422, why, "PUT", path+"a", `{"value":"","value_base64":""}`, "If-Match", "*")
	r.wants(422, why, "PUT", path+"new", `{"value":""}`, "If-None-Match", "*")
	r.wants(422, why, "PUT", path, `{"value":"x"}`)
	r.wants(422, why, "POST", "/tables/t/entry", "key=new&value=", form("")...)
	r.wants(422, why, "POST", "/tables/t/entry", "key=&value=x", form("")...)
	if err := local.Put(t.Context(), "t", []byte("new"), nil, false); err == nil || api.Classify(err).Kind != api.BadData {
		t.Errorf("put: %v", err)
	}

	const rest = "a 1\nb 2\nba 3\n"
	r.wants(422, "defer mail: 1", "PUT", "/v1/tables/t", rest+"#postraft:entry \"new\" \"\"\n")
	r.wants(422, "defer mail: 1", "PUT", "/v1/tables/t?merge", "#postraft:entry \"a\" \"\"\n")
	r.wants(422, "defer mail: 2", "PUT", "/v1/tables/other", rest+"#postraft:entry \"new\" \"\"\n#postraft:entry \"\" \"x\"\n")
	r.wants(200, "defer mail: 1", "PUT", "/v1/tables/t?dry_run", rest+"#postraft:entry \"new\" \"\"\n")
	_, err := local.Import(t.Context(), "t", tables.ImportOptions{}, opstest.Pairs("a", "1", "b", "2", "ba", ""))
	if err == nil || api.Classify(err).Kind != api.BadData {
		t.Errorf("import: %v", err)
	}
	if _, text, _ := r.do("GET", "/v1/tables/t", "", "Accept", "text/plain"); text != strings.ReplaceAll(rest, " ", "\t") {
		t.Errorf("the table has changed: %q", text)
	}
	r.wants(404, "", "GET", "/v1/tables/other", "")

	// Postfix's own updates are taken as the genuine proxywrite takes them.
	postfix := n.Table("t", fsm.WayProxywrite)
	if err := postfix.Update(t.Context(), []byte("cached"), []byte{}); err != nil {
		t.Fatal(err)
	}
	if value, found, err := postfix.Lookup([]byte("cached")); !found || err != nil || len(value) != 0 {
		t.Errorf("what Postfix has written: %q %v %v", value, found, err)
	}
	_, text, _ := r.do("GET", "/v1/tables/t", "", "Accept", "text/plain")
	r.wants(200, `"unchanged":4`, "PUT", "/v1/tables/t", text)
	r.wants(200, `"added":4`, "PUT", "/v1/tables/copy?force", text)
	var file bytes.Buffer
	if err := local.SaveSnapshot(t.Context(), &file); err != nil {
		t.Fatal(err)
	}
	r.wants(200, "", "DELETE", path+"cached", "")
	if _, err := local.RestoreSnapshot(t.Context(), &file, []string{"t"}, false); err != nil {
		t.Fatal(err)
	}
	if e, err := local.Get(t.Context(), "t", []byte("cached"), false, false); err != nil || !e.Found {
		t.Errorf("restored: %+v, %v", e, err)
	}
	r.wants(200, "", "PUT", "/v1/tables/rules?type=cidr", "10.0.0.0/8 OK\n\n192.0.2.0/24 OK\n")
}
