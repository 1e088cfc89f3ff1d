package main

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/proxy/master"
)

// listenAsService returns a socket, and the name under which dialService finds it. The name is a relative path, because parallel tests
// cannot change the working directory.
func (f *fixture) listenAsService() (listener net.Listener, name string) {
	listener, err := net.Listen("unix", filepath.Join(f.dir, "service"))
	f.must(err)
	f.t.Cleanup(func() { listener.Close() })
	workDir, err := syscall.Getwd()
	f.must(err)
	name, err = filepath.Rel(filepath.Join(workDir, "private"), listener.Addr().String())
	f.must(err)
	return listener, name
}

// wasDialed reports whether a closed connection is waiting on a socket. It queues a marked one behind that, and so needs no timeout.
func (f *fixture) wasDialed(listener net.Listener) bool {
	marked, err := net.Dial("unix", listener.Addr().String())
	f.must(err)
	_, err = marked.Write([]byte("marked"))
	f.must(errors.Join(err, marked.Close()))
	first, err := listener.Accept()
	f.must(err)
	defer first.Close()
	text, err := io.ReadAll(first)
	f.must(err)
	return len(text) == 0
}

// TestServe_Successor ensures that the next front end starts without a client only for the standby, or to report deferred lookups.
func TestServe_Successor(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ isStandby, defers, want bool }{
		"idle":     {},
		"standby":  {isStandby: true, want: true},
		"deferred": {defers: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			listener, service := f.listenAsService()
			f.service.opts.Name = service
			f.service.opts.Standby = test.isStandby
			f.start()
			f.wantLookup("raft:unapproved", "key", kit.StatusDeny)
			if test.defers {
				f.wantLookup("raft:recipients", "key", kit.StatusRetry)
			}
			f.client.Close()
			f.startAgent()
			f.awaitExit()
			if got := f.wasDialed(listener); got != test.want {
				t.Errorf("a successor was requested: %v", got)
			}
		})
	}
}

// TestService_DialStock ensures that other tables reach the stock proxymap(8) exactly if master.cf has --passthrough.
func TestService_DialStock(t *testing.T) {
	f := newFixture(t)
	listener, service := f.listenAsService()
	f.service.opts.LongOptions["passthrough"] = service
	for _, hasOption := range []bool{false, true} {
		f.service.hello.Passthrough = hasOption
		conn, err := f.service.dialStock()
		if err == nil {
			conn.Close()
		}
		if f.wasDialed(listener) != hasOption {
			t.Errorf("with the option %v: %v", hasOption, err)
		}
	}
	listener.Close()
	if _, err := f.service.dialStock(); err == nil || errors.Is(err, master.ErrGone) {
		t.Errorf("a missing service without a reload: %v", err)
	}
}

// TestService_AwaitAgent ensures that a front end which the agent has refused pauses, because master(8) would restart it in a loop.
func TestService_AwaitAgent(t *testing.T) {
	f := newFixture(t)
	f.service.opts.Standby = false
	f.startAgent()
	synctest.Test(t, func(t *testing.T) {
		for why, want := range map[error]bool{master.ErrRefused: true, fs.ErrNotExist: false} {
			began := time.Now()
			f.service.awaitAgent(t.Context(), why)
			if got := time.Since(began) >= refusedWait; got != want {
				t.Errorf("after %q: paused: %v, want %v", why, got, want)
			}
		}
	})
}
