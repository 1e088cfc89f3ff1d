package stock_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
)

// TestAwaitReload ensures that only the exit of the service's process ends the wait early, and not its greeting or a failure to connect.
func TestAwaitReload(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		want := func(name string, wantTime time.Duration, conn net.Conn, dialErr error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			start := time.Now()
			stock.AwaitReload(ctx, &stock.Client{Dial: func(context.Context) (net.Conn, error) { return conn, dialErr }})
			if took := time.Since(start); took != wantTime {
				t.Errorf("%s: it has returned after %v, want %v", name, took, wantTime)
			}
		}
		near, far := net.Pipe()
		time.AfterFunc(time.Second, func() { io.WriteString(far, wire.Announcement) })
		time.AfterFunc(5*time.Second, func() { far.Close() })
		want("a reload", 5*time.Second, near, nil)

		idle, _ := net.Pipe()
		want("no reload", time.Minute, idle, nil)
		want("no connection", time.Minute, nil, net.ErrClosed)
	})
}
