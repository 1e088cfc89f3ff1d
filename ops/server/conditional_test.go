package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
)

// representations are requests for the table "t" whose replies all differ.
var representations = []struct{ path, accept string }{
	{"/v1/tables/t", "application/json"},
	{"/v1/tables/t", "text/plain"},
	{"/v1/tables/t", "text/csv"},
	{"/v1/tables/t?separator=semicolon", "text/csv"},
	{"/v1/tables/t/entries", "application/json"},
	{"/v1/tables/t/entries?limit=1", "application/json"},
	{"/v1/tables/t/entries/a", "application/json"},
	{"/v1/tables", "application/json"},
}

// TestAPI_ConditionalGet ensures that a read honours If-Match and If-None-Match, with an ETag of its own representation.
func TestAPI_ConditionalGet(t *testing.T) {
	t.Parallel()
	r := serveLocal(t, opstest.NewNode(t, nil), nil).raw(t)
	seen := map[string]bool{}
	for i, rep := range representations {
		get := func(status int, method string, header ...string) string {
			t.Helper()
			return r.wants(status, "", method, rep.path, "", append(header, "Accept", rep.accept)...).Get("ETag")
		}
		r.wants(200, "", "PUT", "/v1/tables/t/entries/a", `{"value":"before"}`)
		etag := get(200, "GET")
		if etag == "" || seen[etag] {
			t.Errorf("%v has the ETag %q, which is not its own", rep, etag)
		}
		seen[etag] = true

		for _, list := range []string{etag, "W/" + etag, `"x", ` + etag, "*"} {
			if got := get(304, "GET", "If-None-Match", list); got != etag {
				t.Errorf("%v: status 304 has the ETag %q, want %s", rep, got, etag)
			}
		}
		get(304, "HEAD", "If-None-Match", etag)
		get(200, "GET", "If-None-Match", `"x"`)
		get(200, "GET", "If-Match", etag)
		get(412, "GET", "If-Match", "W/"+etag)
		get(412, "GET", "If-Match", `"x"`, "If-None-Match", etag)

		r.wants(200, "", "PUT", "/v1/tables/t/entries/a", fmt.Sprintf(`{"value":"after %d"}`, i))
		get(200, "GET", "If-None-Match", etag)
		get(412, "GET", "If-Match", etag)
	}
	r.wants(404, "", "GET", "/v1/tables/t/entries/missing", "", "If-None-Match", "*")
}

// TestAPI_TableETags ensures that a change accepts the ETag of any representation, and that settings change only the ETag of the
// description.
func TestAPI_TableETags(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	r := serveLocal(t, node, nil).raw(t)
	for i, accept := range []string{"application/json", "text/plain", "text/csv"} {
		header := r.wants(200, "", "GET", "/v1/tables/t", "", "Accept", accept)
		if header.Get("Vary") != "Accept" {
			t.Errorf("%s: Vary is %q", accept, header.Get("Vary"))
		}
		etag := header.Get("ETag")
		text := fmt.Sprintf("a new%d\nb 2\nba 3\n", i)
		r.wants(412, "", "PUT", "/v1/tables/t", text, "If-None-Match", etag)
		after := r.wants(200, "", "PUT", "/v1/tables/t", text, "If-Match", etag, "Accept", accept).Get("ETag")
		r.wants(412, "", "PUT", "/v1/tables/t", text, "If-Match", etag)
		r.wants(304, "", "GET", "/v1/tables/t", "", "If-None-Match", after, "Accept", accept)
	}

	description := r.wants(200, "", "GET", "/v1/tables/t", "").Get("ETag")
	text := r.wants(200, "", "GET", "/v1/tables/t?format=text", "").Get("ETag")
	opstest.Alter(t, node, &fsm.Set{Table: "t", Change: dict.SettingsChange{MaxEntries: new(int64(100))}})
	r.wants(200, `"max_entries":100`, "GET", "/v1/tables/t", "", "If-None-Match", description)
	r.wants(304, "", "GET", "/v1/tables/t?format=text", "", "If-None-Match", text)
}

// TestAPI_ContentRange ensures that the rest of an interrupted upload is not taken for a whole body.
func TestAPI_ContentRange(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	r := serveLocal(t, node, nil).raw(t)
	before := fmt.Sprint(node.FSM().State().Tables())
	for _, request := range []struct{ method, path, body string }{
		{"PUT", "/v1/tables/t", "b 2\nba 3\n"},
		{"PUT", "/v1/tables/new", "b 2\n"},
		{"PUT", "/v1/tables/t/entries/a", `{"value":"x"}`},
		{"PUT", "/v1/snapshot", "x"},
		{"POST", "/v1/tables/t/diff?format=text", "b 2\n"},
	} {
		contentRange := fmt.Sprintf("bytes 4-%d/%d", 3+len(request.body), 4+len(request.body))
		r.wants(400, "Content-Range", request.method, request.path, request.body, "Content-Range", contentRange)
	}
	if after := fmt.Sprint(node.FSM().State().Tables()); after != before {
		t.Errorf("the tables have changed from %s to %s", before, after)
	}
}

// TestAPI_ExportOverHTTP10 ensures that a proxy which speaks HTTP/1.0 can tell a complete export from a truncated one.
func TestAPI_ExportOverHTTP10(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	// Package http adds a Content-Length to short replies by itself.
	opstest.Fill(t, node, opstest.Pairs("a", strings.Repeat("x", 10_000)))
	local := serveLocal(t, node, nil)
	for _, format := range []string{"text", "csv"} {
		conn, err := net.Dial("unix", local.path)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET /v1/tables/t?format=%s HTTP/1.0\r\n\r\n", format)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.ContentLength <= 10_000 || !strings.HasSuffix(string(body), "\n") {
			t.Errorf("%s: Content-Length %d, %d bytes, error %v", format, resp.ContentLength, len(body), err)
		}
	}
}
