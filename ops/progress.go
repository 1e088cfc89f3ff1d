package ops

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// A timeLimit is the context and the body of a request. The context ends when the agent has worked for too long since the last
// part of the body came. The time in which it waits for the body does not count.
type timeLimit struct {
	context.Context
	io.ReadCloser
	timeout time.Duration
	timer   *time.Timer
	began   time.Time
	end     atomic.Int64 // of the context, in nanoseconds after began
	err     error        // of the last Read
}

// limitTime returns the timeLimit of a request. The caller must call stop at the end.
func limitTime(r *http.Request, timeout time.Duration) (l *timeLimit, stop func()) {
	ctx, cancel := context.WithCancelCause(r.Context())
	l = &timeLimit{Context: ctx, ReadCloser: r.Body, timeout: timeout, began: time.Now()}
	l.timer = time.AfterFunc(timeout, func() { cancel(timeoutError(timeout)) })
	l.end.Store(int64(timeout))
	return l, func() {
		l.timer.Stop()
		cancel(nil)
	}
}

// Deadline implements context.Context.
func (l *timeLimit) Deadline() (time.Time, bool) {
	return l.began.Add(time.Duration(l.end.Load())), true
}

// Read implements io.Reader for the body.
func (l *timeLimit) Read(b []byte) (int, error) {
	l.timer.Stop()
	n, err := l.ReadCloser.Read(b)
	l.err = err
	l.end.Store(int64(time.Since(l.began) + l.timeout))
	l.timer.Reset(l.timeout)
	return n, err
}

// timeoutError is the cause of a context whose request took too long. It matches context.DeadlineExceeded.
type timeoutError time.Duration

func (e timeoutError) Error() string        { return "gave up after " + time.Duration(e).String() }
func (e timeoutError) Is(target error) bool { return target == context.DeadlineExceeded }

// A transfer is the body of a request from another host, and the reply. It fails when nothing gets through for the time silence.
//
// All in all, a client can let the agent wait for 60 times as long, and for a second more with each KB that gets through. So a
// line may be slow, but nobody holds a connection for ever with a byte now and then.
type transfer struct {
	http.ResponseWriter
	io.ReadCloser
	conn    *http.ResponseController
	silence time.Duration
	left    time.Duration // for which the client can still let the agent wait
	late    bool          // the rest of the body did not come in time
}

var errLate = Errorf(Retry, "the rest of the request did not come in time").Advise("nothing was changed; send it again")

func newTransfer(w http.ResponseWriter, body io.ReadCloser, silence time.Duration) *transfer {
	return &transfer{w, body, http.NewResponseController(w), silence, 60 * silence, false}
}

// Unwrap is for http.ResponseController.
func (t *transfer) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// Read implements io.Reader for the body.
func (t *transfer) Read(b []byte) (int, error) {
	t.conn.SetWriteDeadline(time.Now().Add(t.silence)) // the first call may send "100 Continue"
	n, err := t.pass(b, t.conn.SetReadDeadline, t.ReadCloser.Read)
	if err == io.EOF {
		t.conn.SetReadDeadline(time.Time{}) // the server still reads, to notice when the client disconnects
	}
	if t.late = errors.Is(err, os.ErrDeadlineExceeded); t.late {
		t.left = t.silence // for the reply
	}
	return n, err
}

// WriteHeader implements http.ResponseWriter. The reply may have no body.
func (t *transfer) WriteHeader(status int) {
	t.conn.SetWriteDeadline(time.Now().Add(t.silence))
	t.ResponseWriter.WriteHeader(status)
}

// Write implements io.Writer for the reply.
func (t *transfer) Write(b []byte) (n int, err error) {
	for part := range slices.Chunk(b, 16<<10) {
		sent, err := t.pass(part, t.conn.SetWriteDeadline, t.ResponseWriter.Write)
		if n += sent; err != nil {
			return n, err
		}
	}
	return n, nil
}

// pass calls do, which reads or writes b, with the deadline that the client has for it.
func (t *transfer) pass(b []byte, setDeadline func(time.Time) error, do func([]byte) (int, error)) (int, error) {
	began := time.Now()
	setDeadline(began.Add(min(t.silence, t.left)))
	n, err := do(b)
	t.left += time.Duration(n)*time.Millisecond - time.Since(began)
	return n, err
}
