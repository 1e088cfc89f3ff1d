package throttle_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/throttle"
)

// A listener returns its results one after the other.
type listener struct {
	net.Listener
	results []error
}

func (l *listener) Accept() (net.Conn, error) {
	err := l.results[0]
	l.results = l.results[1:]
	return nil, err
}

func (l *listener) Close() error { return nil }

// TestAccept_Pauses ensures that a process without free descriptors does not spin, and serves again when it has some.
func TestAccept_Pauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := syscall.EMFILE
		ln := &listener{results: []error{full, full, full, full, full, full, nil, full, nil, net.ErrClosed}}
		began, failures := time.Now(), 0
		var served []time.Duration
		err := throttle.Accept(t.Context(), ln, func(net.Conn) { served = append(served, time.Since(began)) },
			func(error) { failures++ })
		want := []time.Duration{3500 * time.Millisecond, 3600 * time.Millisecond}
		if !errors.Is(err, net.ErrClosed) || failures != 7 || !slices.Equal(served, want) {
			t.Errorf("%d failures, served after %v, error %v", failures, served, err)
		}
	})
}

// TestAccept_Ends ensures that the port is closed when the context has ended.
func TestAccept_Ends(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := throttle.Accept(ctx, ln, func(c net.Conn) { c.Close(); cancel() }, func(err error) { t.Error(err) }); err != nil {
		t.Error(err)
	}
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept after the end: %v", err)
	}
}
