package server

import (
	"net/http"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestAPI_MediaTypes ensures that a diff reads every body that an import reads, that Accept is negotiated as in RFC 9110, and that
// a watch has the type that openapi.json names.
func TestAPI_MediaTypes(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	opstest.Fill(t, n, opstest.Pairs("a", "1"))
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "reader"})

	const added = `{"key":"b","old":null,"new":"2"}`
	r.wants(200, added, "POST", "/v1/tables/t/diff", "a 1\nb 2\n")
	for _, contentType := range []string{"application/x-www-form-urlencoded", "application/octet-stream", "not a type"} {
		r.wants(200, added, "POST", "/v1/tables/t/diff", "a 1\nb 2\n", "Content-Type", contentType)
	}
	r.wants(200, added, "POST", "/v1/tables/t/diff?columns=1,2", "a,1\nb,2\n")

	for accept, want := range map[string]string{
		"":                                       "application/json",
		"*/*":                                    "application/json",
		"text/html":                              "application/json",
		"text/csv;q=0":                           "application/json",
		"text/csv-schema":                        "application/json",
		"text/plain; q=0.0, application/json":    "application/json",
		"text/csv;q=0.5, application/json":       "application/json",
		"application/json, text/plain, */*":      "application/json",
		"text/plain, application/json":           "text/plain",
		"text/csv;q=0, text/plain":               "text/plain",
		"application/json;q=0, */*":              "text/plain",
		"TEXT/CSV; charset=utf-8":                "text/csv",
		"*/*, text/csv":                          "text/csv",
		"text/*, text/plain;q=0":                 "text/csv",
		"application/json;q=0.1, text/csv;Q=0.9": "text/csv",
	} {
		header := r.wants(200, "", "GET", "/v1/tables/t", "", "Accept", accept)
		if got := header.Get("Content-Type"); !strings.HasPrefix(got, want) {
			t.Errorf("Accept %q gives %s, want %s", accept, got, want)
		}
	}
	r.wants(200, `"key":"a"`, "GET", "/v1/tables/t/entries", "", "Accept", api.EntriesMediaType+";q=0")
	r.wants(200, "\x02a", "GET", "/v1/tables/t/entries", "", "Accept", "application/json;q=0.5, "+api.EntriesMediaType)

	request, err := http.NewRequest("GET", r.url+"/v1/tables/t/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+r.token)
	reply, err := r.http.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if got := reply.Header.Get("Content-Type"); got != "application/json" {
		t.Errorf("a watch has the type %s", got)
	}
}
