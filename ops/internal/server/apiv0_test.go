package server

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/server/apiv0"
	"postraft/ops/internal/server/gate"
)

// TestAPIv0_OnlyOperators ensures that HTTPS does not have the old API, and that admin.sock refuses other users there too.
func TestAPIv0_OnlyOperators(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	c, r := serveRemote(t, n, nil)
	r.token = token(t, c, api.Token{Name: "all", Write: true})
	r.wants(400, "is not part of", "POST", "/v1/table?name=t", "")

	config := serverConfig(t, n, nil)
	handler := apiv0.NewHandler(gate.New(gate.Config{Service: config.Service, Logger: config.Logger}), http.NotFoundHandler())
	otherUser := gate.WithLocalUser(t.Context(), gate.LocalUser{UID: os.Geteuid() + 1})
	for _, path := range []string{"/v1/table?name=t", "/v1/table/import?name=t&merge=bad", "/v1/join", "/v1/snapshot"} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(otherUser, "POST", path, nil))
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "is not allowed to manage") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
