package gate

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// This file subjects a request to the memory budget and to the limits on parallel requests.

const (
	// payloadCopies is the memory for each byte of a body that is read whole: the buffer, the decoder's copy and the result.
	payloadCopies = 5

	// The estimated memory of a decoded JSON value, without its texts. It includes the spare capacity of slices.
	jsonObjectBytes  = 512
	jsonElementBytes = 96

	// drainTimeout limits how long the rest of a refused upload is read.
	drainTimeout = 5 * time.Second

	// retryAfter is the number of seconds after which a client should repeat a request that was refused with status 429.
	retryAfter = "1"
)

// reservations holds what a request has reserved. Only the goroutine of the request uses it.
type reservations struct {
	all []*budget.Reservation
}

type reservationsKey struct{}

// ReleaseMemory wraps the handler of a server. It releases the memory of each request once its reply has been written, which for
// an error or a page is after Serve has returned.
func ReleaseMemory(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		held := &reservations{}
		defer func() {
			for _, memory := range held.all {
				memory.Release()
			}
		}()
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), reservationsKey{}, held)))
	})
}

// NewReservation returns a reservation for the caller that lasts as long as the request. It is nil unless the request has passed
// through ReleaseMemory.
func (r *Request) NewReservation() *budget.Reservation {
	held, ok := r.Context().Value(reservationsKey{}).(*reservations)
	if !ok {
		return nil
	}
	memory := r.Session.NewReservation()
	held.all = append(held.all, memory)
	return memory
}

// applyLimits admits an authenticated request, and gives its session a reservation. The caller must call end when the request
// has been handled.
func (r *Request) applyLimits(policy Policy) (end func(), err error) {
	kind := auth.Ordinary
	if policy.Endless {
		kind = auth.Stream
	}
	end, err = r.Session.BeginRequest(kind)
	if err != nil {
		header := r.Writer.Header()
		header.Set("Retry-After", retryAfter)
		header.Set("Connection", "close") // an idle connection would still take the place of another client
		return nil, err
	}

	r.Session = r.Session.WithMemory(r.NewReservation())
	r.unlimitedBody = r.Body
	if policy.Stream {
		r.LimitBody(r.Session.Memory(), 0)
	} else {
		r.LimitBody(r.Session.Memory(), payloadCopies)
	}
	return end, nil
}

// LimitBody makes reading the body fail once the memory budget refuses. See budget.Reservation.Reader for copies.
func (r *Request) LimitBody(memory *budget.Reservation, copies int) {
	r.Body = limitedBody{Reader: memory.Reader(r.Body, copies), Closer: r.Body}
}

type limitedBody struct {
	io.Reader
	io.Closer
}

// reserveDecoded reserves the memory for decoding the payload as JSON. Three bytes of text can make a large struct.
func (r *Request) reserveDecoded() error {
	objects := bytes.Count(r.Payload, []byte{'{'})
	elements := bytes.Count(r.Payload, []byte{','})
	return r.Session.Memory().Reserve(int64(objects*jsonObjectBytes + elements*jsonElementBytes))
}

// memoryRefusal returns the refusal of the memory budget if that has caused err, whatever the handler made of it. Otherwise it
// returns err.
func (r *Request) memoryRefusal(err error) error {
	refusal := r.Session.Memory().Err()
	if err == nil || refusal == nil || api.HasKind(err, api.UnknownOutcome) {
		return err
	}
	r.drainBody()
	return refusal
}

// drainBody discards the rest of a refused upload for a limited time. Many clients read the reply only after they have sent
// everything, and would otherwise see nothing but a broken connection. A client that sends Expect reads while it sends.
func (r *Request) drainBody() {
	if r.Header.Get("Expect") != "" {
		return
	}
	deadline := time.Now().Add(drainTimeout)
	for time.Now().Before(deadline) {
		if _, err := io.CopyN(io.Discard, r.unlimitedBody, maxDiscardedBody); err != nil {
			return
		}
	}
}
