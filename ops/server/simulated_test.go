package server

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A pipeListener connects clients and a server in memory. Real sockets would keep the simulated clock from advancing.
type pipeListener struct {
	connCh   chan net.Conn
	closedCh chan struct{}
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
	config := serverConfig(t, n, edit)
	secret, err := config.Service.Session(auth.Operator()).CreateToken(t.Context(), rights)
	if err != nil {
		t.Fatal(err)
	}
	s := listenValidated(t, config)
	listener := pipeListener{connCh: make(chan net.Conn), closedCh: make(chan struct{})}
	servedCh := make(chan error, 1)
	go func() { servedCh <- s.ServeRemote(listener) }()
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		if err := <-servedCh; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return &remote{
		t:     t,
		url:   "http://relay.test",
		token: secret,
		http:  &http.Client{Transport: &http.Transport{DialContext: listener.dial}},
	}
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
		steps := api.NewStepReader(response.Body)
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
