package ops

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// TestFormer_OnlyOperators ensures that HTTPS does not have the former API, and that admin.sock refuses other users there too.
func TestFormer_OnlyOperators(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	c, r := serveRemote(t, n, nil)
	r.token = token(t, c, Token{Name: "all", Write: true})
	r.wants(400, "is not part of", "POST", "/v1/table?name=t", "")

	s := &Server{ServerConfig: ServerConfig{Node: n, Logger: slog.New(slog.DiscardHandler)}}
	stranger := context.WithValue(t.Context(), uidKey{}, os.Geteuid()+1)
	for _, path := range []string{"/v1/table?name=t", "/v1/table/import?name=t&merge=bad", "/v1/join", "/v1/snapshot"} {
		w := httptest.NewRecorder()
		s.withFormer(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequestWithContext(stranger, "POST", path, nil))
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "may not operate") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
