package client

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// clientOf returns a client of a server that stands in for a reverse proxy.
func clientOf(t *testing.T, handler http.HandlerFunc) *Client {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	return NewRemote(server.URL, "name.secret", api.Fingerprint(server.Certificate().Raw), testkit.Patience)
}

// TestClient_ProxyReplies ensures that an error page of a proxy is reported as such, and never rules out a change that may have
// been made.
func TestClient_ProxyReplies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status      int
		read, write api.Kind
	}{
		{http.StatusBadGateway, api.NoAgent, api.UnknownOutcome},
		{http.StatusServiceUnavailable, api.NoAgent, api.UnknownOutcome},
		{http.StatusGatewayTimeout, api.NoAgent, api.UnknownOutcome},
		{http.StatusRequestEntityTooLarge, api.Usage, api.Usage},
		{http.StatusRequestURITooLong, api.Usage, api.Usage},
		{http.StatusTooManyRequests, api.Retry, api.Retry},
		{http.StatusNotFound, api.NoAgent, api.NoAgent},
		{http.StatusOK, api.NoAgent, api.NoAgent},
	} {
		var writes atomic.Int32
		c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				writes.Add(1)
			}
			http.Error(w, "<html>", test.status)
		})
		readErr := c.exec(t.Context(), request{path: apiPath("status"), noRetry: true})
		writeErr := c.Put(t.Context(), "t", []byte("k"), []byte("v"), false)
		if !api.HasKind(readErr, test.read) || !api.HasKind(writeErr, test.write) || writes.Load() != 1 {
			t.Fatalf("status %d: read: %v; write, sent %d times: %v", test.status, readErr, writes.Load(), writeErr)
		}
		if text := readErr.Error(); !strings.Contains(text, strconv.Itoa(test.status)) || strings.Contains(text, "version") {
			t.Errorf("status %d is reported as: %s", test.status, text)
		}
	}
}

// TestClient_ReadOutlastsBadGateway ensures that a read waits for an agent that is being restarted behind a proxy.
func TestClient_ReadOutlastsBadGateway(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	c := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		w.Header().Set(api.VersionHeader, api.Version)
		w.Write([]byte(`{"found":true}`))
	})
	lookup, err := c.Get(t.Context(), "t", []byte("k"), false, false)
	if err != nil || !lookup.Found {
		t.Errorf("got %+v, %v", lookup, err)
	}
}

// TestClient_UncheckedApplyNeedsFeature ensures that an agent which would revert the changes of others does not get the files.
func TestClient_UncheckedApplyNeedsFeature(t *testing.T) {
	t.Parallel()
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the client has sent %s %s", r.Method, r.URL)
		}
		w.Header().Set(api.VersionHeader, api.Version)
		w.Header().Set(api.FeaturesHeader, api.FeatureApply)
		w.Write([]byte("{}"))
	})
	if _, err := c.ApplyUnchecked(t.Context(), nil, nil); !api.HasKind(err, api.Refused) {
		t.Errorf("the apply returns %v", err)
	}
}

// TestClient_RedirectedChange ensures that a change does not succeed as the GET that a redirect would make of it.
func TestClient_RedirectedChange(t *testing.T) {
	t.Parallel()
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/moved/") {
			http.Redirect(w, r, "/moved"+r.URL.Path, http.StatusMovedPermanently)
			return
		}
		w.Header().Set(api.VersionHeader, api.Version)
		w.Write([]byte("{}"))
	})
	if err := c.Put(t.Context(), "t", []byte("k"), []byte("v"), false); !api.HasKind(err, api.NoAgent) {
		t.Errorf("the redirected change returns %v", err)
	}
	if _, err := c.Get(t.Context(), "t", []byte("k"), false, false); err != nil {
		t.Errorf("the redirected read fails: %v", err)
	}
}
