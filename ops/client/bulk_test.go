package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestClient_NoUTF8ToOldAgent ensures that an agent of version 1.0, which ignores no_utf8, gets no keys that it would never find.
func TestClient_NoUTF8ToOldAgent(t *testing.T) {
	t.Parallel()
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "Äb") {
			t.Error("the agent got the entry")
		}
		w.Header().Set(api.VersionHeader, api.Version)
		io.WriteString(w, `{"table":"t"}`)
	}))
	defer old.Close()
	_, err := NewRemote(old.URL, "token", "", time.Minute).Import(t.Context(), "t", tables.ImportOptions{NoUTF8: true},
		func(yield func(k, v []byte) bool) { yield([]byte("Äb"), []byte("OK")) })
	if err == nil || !strings.Contains(err.Error(), "too old") {
		t.Errorf("got %v", err)
	}
}
