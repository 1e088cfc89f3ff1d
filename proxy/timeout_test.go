package proxy_test

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/proxy"
)

// passthroughFunc implements proxy.Passthrough. The function returns a reply with bars for NUL bytes.
type passthroughFunc func(ctx context.Context) (string, error)

func (f passthroughFunc) Forward(ctx context.Context, dst, _ []byte) ([]byte, error) {
	reply, err := f(ctx)
	return append(dst, strings.ReplaceAll(reply, "|", "\x00")...), err
}

const passwdLookup = "request|lookup|table|unix:passwd.byname|flags|0|key|root||"

// withPassthrough approves one table of the stock service, and raft:t.
func withPassthrough(f passthroughFunc) func(*proxy.Service) {
	return func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:unix:passwd.byname proxy:raft:t"))
		svc.Passthrough = f
	}
}

// TestServer_PassthroughPatience ensures that the stock service gets Postfix's default ipc_timeout for an answer.
func TestServer_PassthroughPatience(t *testing.T) {
	h := serve(t, proxy.Config{}, withPassthrough(func(ctx context.Context) (string, error) {
		deadline, _ := ctx.Deadline()
		return "status|0|value|" + time.Until(deadline).Round(time.Hour).String() + "||", nil
	}))
	c := h.dial()
	c.send(passwdLookup)
	c.want("status|0|value|1h0m0s||")
}

// TestServer_StopDuringPassthrough ensures that a slow table neither keeps the server from stopping, nor defers mail then.
func TestServer_StopDuringPassthrough(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	h := &harness{t: t, path: filepath.Join(t.TempDir(), "s"), svc: &proxy.Service{}}
	withPassthrough(func(ctx context.Context) (string, error) {
		stop()
		<-ctx.Done()
		return "", ctx.Err()
	})(h.svc)
	listener, err := net.Listen("unix", h.path)
	if err != nil {
		t.Fatal(err)
	}
	c := h.dial()
	c.send(passwdLookup)
	if err := proxy.New(proxy.Config{}).Serve(ctx, listener, h.svc); err != nil {
		t.Fatal(err)
	}
	c.closed()
}

// TestServer_CloseWithDuplicate ensures that a client sees the end of its connection while a stopped front end holds a duplicate.
func TestServer_CloseWithDuplicate(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	h := &harness{t: t, path: filepath.Join(t.TempDir(), "s"), svc: &proxy.Service{Announce: true}}
	listener, err := net.Listen("unix", h.path)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { proxy.New(proxy.Config{}).Serve(ctx, duplicatingListener{Listener: listener, t: t}, h.svc) })
	c := h.dial()
	stop()
	serving.Wait()
	c.closed()
}

// A duplicatingListener keeps a duplicate of each connection open until the test ends.
type duplicatingListener struct {
	net.Listener
	t *testing.T
}

func (l duplicatingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	duplicate, err := conn.(*net.UnixConn).File()
	if err != nil {
		return nil, err
	}
	l.t.Cleanup(func() { duplicate.Close() })
	return conn, nil
}

// TestServer_StalledClient ensures that a client is dropped if it stalls within a request, but not between requests.
func TestServer_StalledClient(t *testing.T) {
	t.Parallel()
	const lookup = "request|lookup|table|raft:t|flags|0|key|a||"
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) { svc.Timeout = time.Second })
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	ask := func(c *client) {
		c.send(lookup)
		c.want("status|0|value|1||")
	}
	idle := h.dial()
	inEventLoop := h.dial()
	for range 3 {
		ask(idle)
		ask(inEventLoop)
	}

	inEventLoop.send("request|look")
	fresh := h.dial()
	fresh.send("r")
	tooLong := h.dial()
	tooLong.send("request|" + strings.Repeat("x", 2*proxy.MaxList))

	inEventLoop.closed()
	fresh.closed()
	tooLong.closed()
	ask(idle)
}
