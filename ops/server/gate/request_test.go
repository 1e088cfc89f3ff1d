package gate_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
)

// prepare returns a request as a front end has it before Serve. That needs no node.
func prepare(r *http.Request) *gate.Request {
	g := gate.New(gate.Config{Service: service.New(service.Config{})})
	return g.NewRequest(httptest.NewRecorder(), r)
}

// TestNewRequest_Headers ensures that only a bearer token and a valid timeout are taken from the headers.
func TestNewRequest_Headers(t *testing.T) {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Authorization", "Bearer  name.random")
	r.Header.Set(api.TimeoutHeader, "3s")
	if got := prepare(r); got.Secret != "name.random" || got.Timeout != 3*time.Second {
		t.Errorf("got the secret %q and the timeout %v", got.Secret, got.Timeout)
	}

	r.Header.Set("Authorization", "Basic name.random")
	r.Header.Set(api.TimeoutHeader, "soon")
	if got := prepare(r); got.Secret != "" || got.Timeout != time.Minute {
		t.Errorf("got the secret %q and the timeout %v", got.Secret, got.Timeout)
	}
}

// TestRequest_Flag ensures that a flag is set unless it is missing or clearly false, so that a mistyped dry run changes nothing.
func TestRequest_Flag(t *testing.T) {
	for query, want := range map[string]bool{
		"":              false,
		"dry_run=false": false,
		"dry_run=0":     false,
		"dry_run":       true,
		"dry_run=1":     true,
		"dry_run=yes":   true,
	} {
		if got := prepare(httptest.NewRequest("PUT", "/?"+query, nil)).Flag("dry_run"); got != want {
			t.Errorf("?%s: got %v", query, got)
		}
	}
}

// TestRequest_SendDownload ensures that a download over HTTP/1.0 has a length, by which its client can tell that it is complete.
func TestRequest_SendDownload(t *testing.T) {
	for minorVersion, want := range []string{"8", ""} {
		r := prepare(httptest.NewRequest("GET", "/", nil))
		r.ProtoMinor = minorVersion
		r.SendDownload(func(w io.Writer) error {
			io.WriteString(w, "a 1\n")
			io.WriteString(w, "b 2\n")
			return nil
		})
		reply := r.Writer.(*httptest.ResponseRecorder)
		if got := reply.Header().Get("Content-Length"); got != want || reply.Body.String() != "a 1\nb 2\n" {
			t.Errorf("HTTP/1.%d: got the length %q and the body %q", minorVersion, got, reply.Body)
		}
	}
}

// TestDecodeJSON ensures that a payload is either decoded exactly as it was meant, or refused.
func TestDecodeJSON(t *testing.T) {
	type entry struct{ Value string }
	decode := func(payload string) (entry, error) {
		r := prepare(httptest.NewRequest("PUT", "/", nil))
		r.Payload = []byte(payload)
		return gate.DecodeJSON[entry](r)
	}

	for payload, want := range map[string]string{
		`{"value": "a"} `:              "a",
		`{"value": "\ud83d\ude00"}`:    "😀",
		`{"VALUE": "a"}`:               "a",
		`{"value": "a", "value": "b"}`: "b",
		`{"value": "\\ud83d"}`:         `\ud83d`,
	} {
		if got, err := decode(payload); err != nil || got.Value != want {
			t.Errorf("%s: got %q, %v", payload, got.Value, err)
		}
	}
	for _, payload := range []string{
		``,
		`{"value": 1}`,
		`{"valeu": "a"}`,
		`{"value": "a"} {"value": "b"}`,
		`{"value": "\ud83d"}`,
		`{"value": "\ude00\ud83d"}`,
		"{\"value\": \"\xff\"}",
	} {
		if _, err := decode(payload); !api.HasKind(err, api.Usage) {
			t.Errorf("%s: got %v", payload, err)
		}
	}
}

// TestStatusOf ensures that each kind of error keeps its HTTP status, and that WithStatus overrides only the status.
func TestStatusOf(t *testing.T) {
	for kind, want := range map[api.Kind]int{
		api.Usage:          400,
		api.NoToken:        401,
		api.Denied:         403,
		api.NotFound:       404,
		api.NoTable:        404,
		api.Exists:         409,
		api.Refused:        409,
		api.Config:         409,
		api.Changed:        412,
		api.BadData:        422,
		api.Retry:          503,
		api.UnknownOutcome: 504,
		api.Full:           507,
	} {
		if got := gate.StatusOf(api.Errorf(kind, "failed")); got != want {
			t.Errorf("%v: got %d, want %d", kind, got, want)
		}
	}
	if got := gate.StatusOf(errors.New("failed")); got != 500 {
		t.Errorf("an error without a kind: got %d", got)
	}

	err := fmt.Errorf("wrapped: %w", gate.WithStatus(api.Errorf(api.Retry, "busy"), 429))
	if got := gate.StatusOf(err); got != 429 || !api.HasKind(err, api.Retry) {
		t.Errorf("WithStatus: got %d and the kind %v", got, api.Classify(err).Kind)
	}
}
