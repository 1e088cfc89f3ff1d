package auth_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// fill begins requests of one token until one is refused, and returns the functions that end them.
func fill(t *testing.T, counter *auth.RequestCounter, name string, kind auth.RequestKind) (ends []func()) {
	t.Helper()
	for range 1000 {
		end, err := counter.Begin(auth.Holder(api.Token{Name: name}), kind)
		if err != nil {
			if api.Classify(err).Reason != api.ReasonTooManyRequests || counter.LastRefusal().Owner != name {
				t.Errorf("the refusal is %v, and recorded as %+v", err, counter.LastRefusal())
			}
			break
		}
		ends = append(ends, end)
	}
	return ends
}

// TestRequestCounter ensures that each default limit holds exactly, spares operators, and is free again after the requests.
func TestRequestCounter(t *testing.T) {
	type step struct {
		token string
		kind  auth.RequestKind
		want  int
	}
	streamsFirst := []step{
		{token: "a", kind: auth.Stream, want: 128},
		{token: "b", kind: auth.Stream, want: 128},
		{token: "c", kind: auth.Stream, want: 128},
		{token: "d", kind: auth.Stream, want: 0},
		{token: "a", kind: auth.Ordinary, want: 480 - 384},
	}
	requestsFirst := []step{
		{token: "a", kind: auth.Ordinary, want: 256},
		{token: "a", kind: auth.Stream, want: 128},
		{token: "b", kind: auth.Stream, want: 480 - 384},
	}
	counter := auth.NewRequestCounter(auth.RequestLimits{})
	for _, steps := range [][]step{streamsFirst, requestsFirst} {
		var ends []func()
		for _, step := range steps {
			begun := fill(t, counter, step.token, step.kind)
			if len(begun) != step.want {
				t.Fatalf("%+v: %d requests have begun", step, len(begun))
			}
			ends = append(ends, begun...)
		}
		_, err := counter.Begin(auth.Operator(), auth.Stream)
		wantKind(t, "an operator", err, allowed)
		for _, end := range ends {
			end()
		}
	}
}

// TestRequestCounter_End ensures that the end of one request makes room for exactly one more.
func TestRequestCounter_End(t *testing.T) {
	counter := auth.NewRequestCounter(auth.RequestLimits{StreamsPerToken: 2, RequestsPerToken: 1, Streams: 9, Requests: 9})
	ends := fill(t, counter, "a", auth.Stream)
	ends[0]()
	if more := fill(t, counter, "a", auth.Stream); len(ends) != 2 || len(more) != 1 {
		t.Errorf("%d streams have begun, and %d more after the end of one", len(ends), len(more))
	}
}
