package apiv1

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"postraft/ops/server/gate"
)

// TestLinkToNextPage_Prefix ensures that a link keeps the path prefix of a reverse proxy, and that nothing else gets into it that way.
func TestLinkToNextPage_Prefix(t *testing.T) {
	linkFor := func(prefixes ...string) string {
		reply := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodGet, "/v1/history?limit=1", nil)
		request.Header["X-Forwarded-Prefix"] = prefixes
		linkToNextPage(&gate.Request{Request: request, Writer: reply}, "7.1")
		return reply.Header().Get("Link")
	}
	const unprefixed = `/v1/history?after=7.1&limit=1>; rel="next"`

	for prefix, want := range map[string]string{
		"/postraft":        "/postraft",
		"/postraft/":       "/postraft",
		"/Mail-2/a_b.c/~d": "/Mail-2/a_b.c/~d",
	} {
		if got := linkFor(prefix); got != "<"+want+unprefixed {
			t.Errorf("with the prefix %q, the link is %s", prefix, got)
		}
	}
	for _, ignored := range [][]string{
		nil, {""}, {"/"}, {"//"}, {"postraft"}, {"//other.example"}, {"https://other.example"}, {`/\other.example`}, {"/a//b"}, {"/a//"},
		{"/.."}, {"/a/../b"}, {"/a/."}, {"/%2e%2e"}, {"/a?b"}, {"/a#b"}, {"/a>b"}, {"/a b"}, {"/a,/b"}, {"/a", "/b"}, {"/ä"},
	} {
		if got := linkFor(ignored...); got != "<"+unprefixed {
			t.Errorf("with the prefixes %q, the link is %s", ignored, got)
		}
	}
}
