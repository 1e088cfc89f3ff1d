package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
)

// hold starts a request and leaves it open until its body is closed, or the test ends.
func (r *remote) hold(path string) *http.Response {
	r.t.Helper()
	req, err := http.NewRequest(http.MethodGet, r.url+path, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+r.token)
	resp, err := r.http.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// TestLimits_Streams ensures that watches and feeds are limited for each token and in total, that ordinary requests still work,
// and that a closed stream makes room.
func TestLimits_Streams(t *testing.T) {
	t.Parallel()
	limits := auth.RequestLimits{StreamsPerToken: 2, RequestsPerToken: 5, Streams: 3, Requests: 10}
	local, first := serveRemote(t, opstest.NewNode(t, nil), func(opts *serverOptions) { opts.Requests = limits })
	second := *first
	first.token = token(t, local, api.Token{Name: "first"})
	second.token = token(t, local, api.Token{Name: "second"})

	watch := first.hold("/v1/tables/t/watch")
	first.hold("/v1/tables/t/steps")
	for _, path := range []string{"/v1/tables/t/watch", "/v1/tables/t/steps"} {
		header := first.wants(429, "one token may have at most 2 streams", "GET", path, "")
		if header.Get("Retry-After") == "" {
			t.Errorf("%s: the refusal has no Retry-After", path)
		}
	}
	if resp := second.hold("/v1/tables/t/watch"); resp.StatusCode != http.StatusOK {
		t.Errorf("the watch of another token: %s", resp.Status)
	}
	second.wants(429, "all tokens together may have at most 3 streams", "GET", "/v1/tables/t/watch", "")
	first.wants(200, "", "GET", entryPath("t", "a"), "")

	watch.Body.Close()
	testkit.Eventually(t, "a closed watch makes room", func() error {
		if resp := first.hold("/v1/tables/t/watch"); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", resp.Status)
		}
		return nil
	})
}

// TestIdleCloser ensures that only idle connections make room, and only while there are too many.
func TestIdleCloser(t *testing.T) {
	t.Parallel()
	closer := newIdleCloser(2)
	open := func(states ...http.ConnState) net.Conn {
		conn, _ := net.Pipe()
		for _, state := range states {
			closer.track(conn, state)
		}
		return conn
	}
	isClosed := func(conn net.Conn) bool {
		return errors.Is(conn.SetDeadline(time.Time{}), io.ErrClosedPipe)
	}

	busy := open(http.StateNew, http.StateActive, http.StateIdle, http.StateActive)
	idle := open(http.StateNew, http.StateActive, http.StateIdle)
	if isClosed(idle) {
		t.Error("an idle connection was closed within the limit")
	}
	newest := open(http.StateNew)
	if isClosed(busy) || !isClosed(idle) || isClosed(newest) {
		t.Errorf("closed: busy %t, idle %t, newest %t", isClosed(busy), isClosed(idle), isClosed(newest))
	}
}
