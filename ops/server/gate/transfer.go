package gate

import (
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"postraft/ops/api"
)

const (
	// initialAllowance is the total time that a client may keep the agent waiting, in units of the silence
	// limit, before it has transferred anything.
	initialAllowance = 60

	// allowancePerByte is what a client earns by making progress: one second per kilobyte.
	allowancePerByte = time.Millisecond

	// writeChunkSize splits a large write, so that each part gets its own deadline.
	writeChunkSize = 16 << 10
)

var errUploadTimeout = api.ReasonUploadTimeout.Errorf("the rest of the request did not arrive in time")

// A transfer is the body and the ResponseWriter of a remote request. It disconnects clients that make no
// progress, without limiting the total duration.
//
// Two limits apply. No single read or write may take longer than the silence limit. In addition, all
// waiting is charged to an allowance that only transferred bytes replenish. A slow link therefore works,
// but a client cannot hold a connection forever by sending a byte now and then.
type transfer struct {
	http.ResponseWriter
	body       io.ReadCloser
	controller *http.ResponseController

	silence   time.Duration
	allowance time.Duration
	stalled   bool // the last read of the body has timed out
}

func newTransfer(w http.ResponseWriter, body io.ReadCloser, silence time.Duration) *transfer {
	return &transfer{
		ResponseWriter: w,
		body:           body,
		controller:     http.NewResponseController(w),
		silence:        silence,
		allowance:      initialAllowance * silence,
	}
}

// Unwrap lets an http.ResponseController reach the underlying ResponseWriter.
func (t *transfer) Unwrap() http.ResponseWriter {
	return t.ResponseWriter
}

// Read implements io.Reader for the body.
func (t *transfer) Read(p []byte) (int, error) {
	start := time.Now()
	// The first read may have to write "100 Continue".
	t.controller.SetWriteDeadline(start.Add(t.silence))
	t.controller.SetReadDeadline(t.deadline(start))
	n, err := t.body.Read(p)
	t.charge(start, n)

	if err == io.EOF {
		// Package http keeps reading in the background, to notice a disconnect.
		t.controller.SetReadDeadline(time.Time{})
	}
	t.stalled = errors.Is(err, os.ErrDeadlineExceeded)
	if t.stalled {
		// The error reply needs some time of its own.
		t.allowance = t.silence
	}
	return n, err
}

// Close implements io.Closer for the body.
func (t *transfer) Close() error {
	return t.body.Close()
}

// WriteHeader implements http.ResponseWriter. It sets a deadline because the reply may have no body.
func (t *transfer) WriteHeader(status int) {
	t.controller.SetWriteDeadline(time.Now().Add(t.silence))
	t.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (t *transfer) Write(p []byte) (int, error) {
	written := 0
	for chunk := range slices.Chunk(p, writeChunkSize) {
		start := time.Now()
		t.controller.SetWriteDeadline(t.deadline(start))
		n, err := t.ResponseWriter.Write(chunk)
		t.charge(start, n)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// deadline returns the deadline for a read or write that begins at start.
func (t *transfer) deadline(start time.Time) time.Time {
	return start.Add(min(t.silence, t.allowance))
}

// charge updates the allowance after a read or write of n bytes that began at start.
func (t *transfer) charge(start time.Time, n int) {
	t.allowance += time.Duration(n)*allowancePerByte - time.Since(start)
}
