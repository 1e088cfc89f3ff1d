package client_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"postraft/ops/client"
)

// TestClient_SlowAttempts ensures that the time which failed attempts take counts towards the timeout.
func TestClient_SlowAttempts(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var attempts atomic.Int64
	ending := &httptest.Server{Listener: ln, Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		attempts.Add(1)
		time.Sleep(300 * time.Millisecond) // an agent that takes its time to end
		panic(http.ErrAbortHandler)
	})}}
	ending.Start()
	defer ending.Close()
	if _, err := client.New(path, 500*time.Millisecond).Status(t.Context()); err == nil || attempts.Load() > 2 {
		t.Errorf("%d attempts of 300 ms within a timeout of 500 ms: %v", attempts.Load(), err)
	}
}
