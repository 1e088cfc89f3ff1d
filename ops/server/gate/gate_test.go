package gate_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// The limits of a fixture's gate.
const (
	maxUpload = 20_000
	silence   = 100 * time.Millisecond
)

// noSources is the service.Sources of a node that synchronizes no table.
type noSources struct{ service.Sources }

func (noSources) SourceOf(string) (api.SourceState, bool) {
	return api.SourceState{}, false
}

// A fixture is a gate in front of a node with the table "t". Each token may have one request and one stream at a time.
type fixture struct {
	*gate.Gate
	log    *opstest.Log
	secret string // of the token "reader", which may read the keys of example.com in "t"
}

// simulate runs a test with a fixture, on the simulated clock.
func simulate(t *testing.T, test func(*testing.T, *fixture)) {
	testkit.Simulate(t, func(t *testing.T) {
		svc := service.New(service.Config{
			Node:          opstest.NewNode(t, nil).Node,
			Sources:       noSources{},
			RequestLimits: auth.RequestLimits{StreamsPerToken: 1, RequestsPerToken: 1, Streams: 10, Requests: 10},
		})
		token := api.Token{Name: "reader", Tables: []string{"t"}, Domains: []string{"example.com"}}
		secret, err := svc.Session(auth.Operator()).CreateToken(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{log: &opstest.Log{}, secret: secret}
		f.Gate = gate.New(gate.Config{
			Service:   svc,
			Logger:    slog.New(slog.NewTextHandler(f.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
			MaxUpload: maxUpload,
			Silence:   silence,
		})
		test(t, f)
	})
}

// remote returns a request with the fixture's token. body may be nil.
func (f *fixture) remote(method, target string, body io.Reader) *gate.Request {
	r := httptest.NewRequest(method, target, body)
	r.Header.Set("Authorization", "bearer "+f.secret)
	r.SetPathValue("table", strings.TrimPrefix(r.URL.Path, "/"))
	return f.NewRequest(httptest.NewRecorder(), r)
}

// local returns a request of a user on the admin socket. body may be nil.
func (f *fixture) local(uid int, body io.Reader) *gate.Request {
	ctx := gate.WithLocalUser(context.Background(), gate.LocalUser{UID: uid})
	return f.NewRequest(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPut, "/", body))
}

// status serves a request with a handler that does nothing. It returns the status of the refusal, or 200 if the handler has run.
func (f *fixture) status(r *gate.Request, policy gate.Policy) int {
	status := 0
	err := f.Serve(r, policy, func() error {
		status = http.StatusOK
		return nil
	})
	if err != nil && status == 0 {
		return gate.StatusOf(err)
	}
	return status
}

var (
	reading   = gate.Policy{Needs: auth.ReadTable}
	streaming = gate.Policy{Needs: auth.ReadTable, Stream: true}
)

// TestServe_Admission ensures that a handler runs only for a caller with the right, and for a request within the limits.
func TestServe_Admission(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		anonymous := f.remote("GET", "/t", nil)
		anonymous.Secret = ""
		resumed := f.remote("PUT", "/t", nil)
		resumed.Header.Set("Content-Range", "bytes 5-9/10")
		bodyOf := func(size int) io.Reader { return strings.NewReader(strings.Repeat("x", size)) }

		tests := []struct {
			name    string
			request *gate.Request
			policy  gate.Policy
			want    int
		}{
			{name: "own key", request: f.remote("GET", "/t?key=ann@example.com", nil), policy: reading, want: 200},
			{name: "key of another domain", request: f.remote("GET", "/t?key=ann@other.test", nil), policy: reading, want: 403},
			{name: "other table", request: f.remote("GET", "/u", nil), policy: reading, want: 403},
			{name: "invalid table name", request: f.remote("GET", "/a:b", nil), policy: reading, want: 422},
			{name: "write", request: f.remote("PUT", "/t", nil), policy: gate.Policy{Needs: auth.WriteTable}, want: 403},
			{name: "policy without a right", request: f.remote("GET", "/t", nil), want: 403},
			{name: "no token", request: anonymous, policy: reading, want: 401},
			{name: "root", request: f.local(0, nil), want: 200},
			{name: "the agent's user", request: f.local(os.Geteuid(), nil), want: 200},
			{name: "another user", request: f.local(os.Geteuid()+1, nil), want: 403},
			{name: "ignored dry run", request: f.remote("PUT", "/t?dry_run", nil), policy: reading, want: 400},
			{name: "honoured dry run", request: f.remote("PUT", "/t?dry_run", nil), policy: reading.WithDryRun(), want: 200},
			{name: "dry run of a read", request: f.remote("HEAD", "/t?dry_run", nil), policy: reading, want: 200},
			{name: "resumed upload", request: resumed, policy: reading, want: 400},
			{name: "largest body", request: f.remote("PUT", "/t", bodyOf(maxUpload)), policy: reading, want: 200},
			{name: "larger body", request: f.remote("PUT", "/t", bodyOf(maxUpload+1)), policy: reading, want: 400},
			{name: "larger local body", request: f.local(0, bodyOf(maxUpload+1)), want: 200},
		}
		for _, test := range tests {
			if got := f.status(test.request, test.policy); got != test.want {
				t.Errorf("%s: got status %d, want %d", test.name, got, test.want)
			}
		}
	})
}

// TestServe_WrongToken ensures that a wrong token is rejected after a second, and that its client cannot write to the log.
func TestServe_WrongToken(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		r := f.remote("GET", "/chosen-text", nil)
		r.Secret = "reader.wrong"
		start := time.Now()
		status := f.status(r, reading)
		if elapsed := time.Since(start); status != http.StatusUnauthorized || elapsed != time.Second {
			t.Errorf("got status %d after %v", status, elapsed)
		}
		if log := f.log.String(); !strings.Contains(log, "level=WARN") || strings.Contains(log, "chosen-text") {
			t.Errorf("the log has: %s", log)
		}
	})
}

// TestServe_HandlerErrors ensures that a missing table is told from a missing key, and that the log quotes no key.
func TestServe_HandlerErrors(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		fail := func() error { return api.Errorf(api.NoTable, "no table for ann@example.com") }
		for target, want := range map[string]api.Kind{"/t": api.NotFound, "/t?key=ann@example.com": api.NoTable} {
			if err := f.Serve(f.remote("GET", target, nil), reading, fail); !api.HasKind(err, want) {
				t.Errorf("%s: got the kind %v, want %v", target, api.Classify(err).Kind, want)
			}
		}
		if log := f.log.String(); !strings.Contains(log, "token=reader table=t") || strings.Contains(log, "ann@") {
			t.Errorf("the log has: %s", log)
		}
	})
}

// TestServe_ParallelRequests ensures that a request counts toward its token's limit until it ends, and apart from streams.
func TestServe_ParallelRequests(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		err := f.Serve(f.remote("GET", "/t", nil), reading, func() error {
			second := f.remote("GET", "/t", nil)
			status := f.status(second, reading)
			if status != http.StatusTooManyRequests || second.Writer.Header().Get("Retry-After") == "" {
				t.Errorf("a second request gets status %d and the headers %v", status, second.Writer.Header())
			}
			endless := gate.Policy{Needs: auth.ReadTable, Endless: true}
			return f.Serve(f.remote("GET", "/t", nil), endless, func() error { return nil })
		})
		if err != nil {
			t.Errorf("a stream beside a request gets: %v", err)
		}
		if status := f.status(f.remote("GET", "/t", nil), reading); status != http.StatusOK {
			t.Errorf("a later request gets status %d", status)
		}
	})
}

// TestServe_Deadline ensures that a request gets the time that it asks for, and that only an operator can have no limit.
func TestServe_Deadline(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		tests := []struct {
			request *gate.Request
			asked   time.Duration
			want    time.Duration // 0 for no limit
		}{
			{request: f.remote("GET", "/t", nil), asked: time.Second, want: time.Second},
			{request: f.remote("GET", "/t", nil), asked: 2 * api.MaxTimeout, want: api.MaxTimeout},
			{request: f.remote("GET", "/t", nil), asked: 0, want: api.MaxTimeout},
			{request: f.local(0, nil), asked: 0, want: 0},
		}
		for i, test := range tests {
			var got time.Duration
			test.request.Timeout = test.asked
			err := f.Serve(test.request, reading, func() error {
				if deadline, ok := test.request.Context().Deadline(); ok {
					got = time.Until(deadline)
				}
				return nil
			})
			if err != nil || got != test.want {
				t.Errorf("request %d for %v: got %v, %v, want %v", i, test.asked, got, err, test.want)
			}
		}
	})
}

// A slowClient is the body and the ResponseWriter of a request whose client pauses before each chunk.
type slowClient struct {
	*httptest.ResponseRecorder
	conn net.Conn
}

func newSlowClient(t *testing.T, chunks, chunkSize int, pause time.Duration) slowClient {
	agent, client := net.Pipe()
	t.Cleanup(func() { agent.Close() })
	go func() {
		defer client.Close()
		for range chunks {
			time.Sleep(pause)
			client.Write(make([]byte, chunkSize))
		}
	}()
	return slowClient{ResponseRecorder: httptest.NewRecorder(), conn: agent}
}

// SetReadDeadline is called through an http.ResponseController.
func (c slowClient) SetReadDeadline(deadline time.Time) error {
	return c.conn.SetReadDeadline(deadline)
}

// TestServe_SlowUpload ensures that a slow link works, but that a client which stalls or only trickles is disconnected.
func TestServe_SlowUpload(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		tests := map[string]struct {
			chunkSize int
			pause     time.Duration
			want      api.Reason
		}{
			"slow link": {chunkSize: 100, pause: silence * 9 / 10},
			"stall":     {chunkSize: 100, pause: silence * 11 / 10, want: api.ReasonUploadTimeout},
			"trickle":   {chunkSize: 1, pause: silence * 9 / 10, want: api.ReasonUploadTimeout},
		}
		for name, test := range tests {
			client := newSlowClient(t, 80, test.chunkSize, test.pause)
			r := f.remote("PUT", "/t", client.conn)
			r.Writer = client

			var got api.Reason
			if err := f.Serve(r, reading, func() error { return nil }); err != nil {
				got = api.Classify(err).Reason
			}
			if got != test.want || got == api.ReasonNone && len(r.Payload) != 80*test.chunkSize {
				t.Errorf("%s: got %d bytes and the reason %v, want %v", name, len(r.Payload), got, test.want)
			}
		}
	})
}

// TestServe_Timeout ensures that the time limit counts the handler's work, but not the wait for the body.
func TestServe_Timeout(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		const pause, timeout = 2 * time.Second, time.Second
		r := f.local(0, newSlowClient(t, 1, 1, pause).conn)
		r.Timeout = timeout
		start := time.Now()
		err := f.Serve(r, streaming, func() error {
			if _, err := io.ReadAll(r.Body); err != nil {
				return err
			}
			<-r.Context().Done()
			return context.Cause(r.Context())
		})
		if elapsed := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || elapsed != pause+timeout {
			t.Errorf("got %v after %v", err, elapsed)
		}
	})
}
