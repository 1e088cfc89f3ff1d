package stock_test

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy/internal/stock"
)

const (
	request = "request\x00lookup\x00\x00"
	reply   = "status\x000\x00\x00"
)

// sentCall returns a call that Poll has sent, and the service's end of its connection. The client cannot make a second connection.
func sentCall(t *testing.T) (*stock.Call, *stock.Client, net.Conn) {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var service net.Conn
	client := &stock.Client{Dial: func(context.Context) (net.Conn, error) {
		conn, err := net.Dial("unix", listener.Addr().String())
		if err != nil {
			return nil, err
		}
		service, err = listener.Accept()
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { service.Close() })
		service.SetDeadline(time.Now().Add(testkit.Patience))
		_, err = io.WriteString(service, reply)
		return conn, err
	}}
	t.Cleanup(client.Close)

	start := time.Now()
	call := stock.NewCall(client, []byte(request), nil)
	if call.Poll(t.Context(), start) != nil || call.IsSent() {
		t.Fatal("Poll has connected, which may block")
	}
	if _, err := call.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	io.CopyN(io.Discard, service, int64(len(request)))
	if call.Poll(t.Context(), start) != nil || call.Awaited() == nil {
		t.Fatal("Poll has not used the idle connection")
	}
	return &call, client, service
}

// TestCall_WaitContinuesPoll ensures that the service gets a request once, however much of the reply Poll has read.
func TestCall_WaitContinuesPoll(t *testing.T) {
	for polled := range len(reply) + 1 {
		call, client, service := sentCall(t)
		io.WriteString(service, reply[:polled])
		if got := call.Poll(t.Context(), time.Now()); (got != nil) != (polled == len(reply)) {
			t.Errorf("after %d bytes, Poll returns %q", polled, got)
		}
		io.WriteString(service, reply[polled:])
		if got, err := call.Wait(t.Context()); string(got) != reply {
			t.Errorf("after %d bytes, Wait returns %q, %v", polled, got, err)
		}
		client.Close()
		if received, err := io.ReadAll(service); string(received) != request || err != nil {
			t.Errorf("the service has received %q, %v", received, err)
		}
	}
}

// TestCall_Close ensures that the reply to an abandoned call reaches no other request.
func TestCall_Close(t *testing.T) {
	call, client, service := sentCall(t)
	io.WriteString(service, reply)
	call.Close()
	got, err := client.Forward(t.Context(), nil, []byte(request))
	var dialErr *net.OpError
	if !errors.As(err, &dialErr) {
		t.Errorf("got %q, %v, want an attempt to connect", got, err)
	}
}

// TestCall_OwnsItsReply ensures that a reply stays intact when another request uses the same connection.
func TestCall_OwnsItsReply(t *testing.T) {
	const otherReply = "status\x001\x00\x00"
	start := time.Now() // With this time, the connection cannot expire between the calls.
	call, client, service := sentCall(t)
	io.WriteString(service, reply)
	first := call.Poll(t.Context(), start)

	other := stock.NewCall(client, []byte(request), nil)
	defer other.Close()
	other.Poll(t.Context(), start)
	io.WriteString(service, otherReply)
	second := other.Poll(t.Context(), start)
	if string(first) != reply || string(second) != otherReply {
		t.Errorf("got %q and %q, want %q and %q", first, second, reply, otherReply)
	}
}
