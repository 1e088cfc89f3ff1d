package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/api/stepstream"
	"postraft/ops/server/gate"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A pipeListener connects clients and a server in memory. Real sockets would keep the simulated clock from advancing.
type pipeListener struct {
	connCh   chan net.Conn
	closedCh chan struct{}
}

func newPipeListener() pipeListener {
	return pipeListener{connCh: make(chan net.Conn), closedCh: make(chan struct{})}
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.connCh:
		return conn, nil
	case <-l.closedCh:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Close() error {
	close(l.closedCh)
	return nil
}

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.connCh <- server:
		return client, nil
	case <-l.closedCh:
		return nil, net.ErrClosed
	}
}

// serveSimulated starts a server below testkit.Simulate, and returns a remote client with a new token.
func serveSimulated(t *testing.T, n tables.Node, rights api.Token) *remote {
	t.Helper()
	return serveSimulatedWith(t, n, rights, nil)
}

// serveSimulatedWith is serveSimulated with other options.
func serveSimulatedWith(t *testing.T, n tables.Node, rights api.Token, edit func(*serverOptions)) *remote {
	t.Helper()
	local, r := serveInMemory(t, n, edit)
	r.token = token(t, local, rights)
	return r
}

// serveInMemory is serveRemote for the simulated clock.
func serveInMemory(t testing.TB, n tables.Node, edit func(*serverOptions)) (*localClient, *remote) {
	t.Helper()
	config := serverConfig(t, n, edit)
	s := listenValidated(t, config)

	// The kernel cannot tell who is at the other end of a pipe.
	s.local.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return gate.WithLocalUser(ctx, gate.LocalUser{UID: os.Geteuid(), PID: os.Getpid()})
	}
	localListener, remoteListener := newPipeListener(), newPipeListener()
	var localErr, remoteErr error
	var serving sync.WaitGroup
	serving.Go(func() { localErr = serve(s.local, localListener) })
	serving.Go(func() { remoteErr = s.ServeRemote(remoteListener) })
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		serving.Wait()
		if err := errors.Join(localErr, remoteErr); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	browser := &http.Client{
		Transport:     &http.Transport{DialContext: remoteListener.dial},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	local := &localClient{dial: localListener.dial, operator: config.Service.Session(auth.Operator())}
	return local, &remote{t: t, url: "http://relay.test", http: browser}
}

// simulate runs a test on the simulated clock. That clock stands still while postconf(1) or postmap(1) runs. So the time limits of the
// console and the help desk do not expire on a slow machine, and neither do the answers that the host remembers.
//
// The test is parallel. It waits for those programs rather than for timers, so it computes no more than it would on the real clock.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	now := time.Now()
	testkit.Simulate(t, func(t *testing.T) {
		// The simulated clock starts in the year 2000, when /etc/passwd would seem too new for the host to remember its accounts.
		time.Sleep(time.Until(now))
		test(t)
	})
}

// simulateSubtest gives a subtest a simulation of its own, because a simulation cannot have subtests.
func simulateSubtest(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { simulate(t, test) })
}

// TestSteps_Latency ensures that a cluster which copies a table is sent each change within half a second.
func TestSteps_Latency(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := clustertest.New(t, 1).Leader()
		node.Create("t")
		r := serveSimulated(t, tables.Node{Node: node.Node}, api.Token{Name: "partner"})
		request, err := http.NewRequest("GET", r.url+"/v1/tables/t/steps", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+r.token)
		response, err := r.http.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		steps := stepstream.NewStepReader(response.Body)
		if _, err := steps.Next(); err != nil {
			t.Fatal(err)
		}

		for _, key := range []string{"a", "b", "c"} {
			node.Put("t", key, "v")
			written := time.Now()
			step, err := steps.Next()
			if took := time.Since(written); err != nil || step.IsEmpty() || took > 500*time.Millisecond {
				t.Fatalf("%v after a write: %+v, %v", took, step, err)
			}
		}
	})
}
