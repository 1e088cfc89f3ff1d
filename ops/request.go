package ops

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// replyMargin is how much longer than the agent a client waits, so that it receives the error of an agent that timed out.
	replyMargin = 2 * time.Second

	restartWait   = 5 * time.Second       // how long a request waits for an agent that is being restarted
	retryInterval = 50 * time.Millisecond // time between two attempts to reach an agent

	nothingChanged = "; nothing was changed"
)

// A request describes one HTTP request and how to read its reply.
type request struct {
	method  string // empty means GET
	path    string // see apiPath
	query   url.Values
	media   string                // media type of the body or the reply, if that is not JSON
	body    any                   // sent as JSON, unless it is an io.Reader or []byte
	into    any                   // receives the JSON of the reply, if stream is nil
	stream  func(io.Reader) error // reads the reply; may be nil
	effect  effect
	endless bool // there is no time limit for the agent
	once    bool // there is no second attempt, because the caller has other agents to ask
}

// apiPath returns the path of the API with these parts, which may have any bytes.
func apiPath(parts ...string) string {
	path := "/v1"
	for _, part := range parts {
		path += "/" + strings.ReplaceAll(url.PathEscape(part), ".", "%2E") // a part could be ".."
	}
	return path
}

// An effect says what a request does. It decides what the client can tell about the outcome after an error.
type effect int

const (
	reads   effect = iota // changes nothing and can be repeated
	acts                  // changes the cluster; if the reply is lost, the outcome is unknown
	changes               // changes tables; as with acts, but after an error of the kind Retry nothing was changed
)

// do sends a request and reads the reply.
func (c *Client) do(ctx context.Context, q request) error {
	if strings.Contains(q.path+"/", "/tables//") {
		return Errorf(Usage, "the name of the table is empty")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(c.timeout+replyMargin, func() { cancel(context.DeadlineExceeded) })
	defer timer.Stop()
	if body, ok := q.body.(io.Reader); ok {
		q.body = &uploadReader{body, timer, c.timeout + replyMargin}
	}
	resp, err := c.send(ctx, q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if v := resp.Header.Get(apiHeader); v != apiVersion {
		return Errorf(NoAgent, "%s speaks version %q of the API, this program version %s", c.path, v, apiVersion).
			Advise("use the postraft command that belongs to the running agent")
	}
	if resp.StatusCode != http.StatusOK {
		e := readError(resp)
		if e.Kind == Retry && q.effect == changes {
			e.Text += nothingChanged
		}
		return e
	}
	if warning := resp.Header.Get(warningHeader); warning != "" && c.Warn != nil {
		c.Warn(warning)
	}
	if index, err := strconv.ParseUint(resp.Header.Get(indexHeader), 10, 64); err == nil && q.effect == changes {
		c.index.Store(index)
	}
	in := &replyReader{resp.Body, timer, c.timeout + replyMargin, func() error { return c.brokenError(ctx, q.effect, true) }}
	if q.stream != nil {
		return q.stream(in)
	}
	return json.NewDecoder(in).Decode(q.into)
}

// send sends a request and returns the reply. If there is no connection, or it breaks, send tries again where that is safe: if
// the agent has not taken the request, or if the request only reads.
func (c *Client) send(ctx context.Context, q request) (*http.Response, error) {
	if q.query == nil {
		q.query = url.Values{}
	}
	if c.Local {
		q.query.Set("local", "")
	}
	stream, content := io.Reader(nil), []byte(nil)
	switch body := q.body.(type) {
	case nil:
	case io.Reader:
		stream = body
	case []byte:
		content = body
	default:
		content, _ = json.Marshal(body) // the types of this package have a JSON
	}
	for began, waited := time.Now(), time.Duration(0); ; waited = time.Since(began).Truncate(time.Millisecond) {
		body := &requestBody{Reader: cmp.Or(stream, io.Reader(bytes.NewReader(content)))}
		req, err := http.NewRequestWithContext(ctx, cmp.Or(q.method, http.MethodGet), c.url+q.path+"?"+q.query.Encode(), nil)
		if err != nil {
			return nil, Errorf(Usage, "%v", err)
		}
		if q.method != "" {
			req.Body, req.TransferEncoding = body, []string{"chunked"}
			req.Header.Set("Expect", "100-continue") // the agent asks for the body when it takes the request
		}
		limit := max(c.timeout-waited, time.Millisecond)
		if q.endless {
			limit = 0
		}
		req.Header.Set(timeoutHeader, limit.String())
		if q.media != "" {
			req.Header.Set("Accept", q.media)
			req.Header.Set("Content-Type", q.media)
		}
		if c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}
		resp, err := c.http.Do(req)
		if err == nil {
			return resp, nil
		}
		if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			return nil, Errorf(Config, "the certificate of %s is not accepted: %v", c.path, refused.Err).Advise(
				"if postraft status on that host shows it, add: --api-fingerprint %s", fingerprint(refused.UnverifiedCertificates[0].Raw))
		}
		taken := body.wasSent()
		again := !taken && q.method != "" || q.effect == reads && stream == nil
		if noAgent := c.dialError(err); noAgent != nil {
			again, err = c.isRestarting(err), noAgent
		} else {
			err = c.brokenError(ctx, q.effect, taken)
		}
		if !again || q.once || ctx.Err() != nil || time.Since(began)+retryInterval >= min(c.timeout, restartWait) {
			return nil, err
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
		}
	}
}

// A requestBody is the body of one attempt to send a request. The agent asks for it when it takes the request.
type requestBody struct {
	io.Reader
	once sync.Once
	sent bool // set by once
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.once.Do(func() { b.sent = true })
	if !b.sent {
		return 0, io.ErrClosedPipe // the next attempt may use the Reader
	}
	return b.Reader.Read(p)
}

// Close leaves the Reader open for the next attempt.
func (b *requestBody) Close() error { return nil }

// wasSent reports whether the body was sent, at least in part. If not, it never will be.
func (b *requestBody) wasSent() bool {
	b.once.Do(func() {})
	return b.sent
}

const maxErrorReply = 1 << 20

// readError returns the error that the agent sent.
func readError(resp *http.Response) *Error {
	e := &Error{}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxErrorReply)).Decode(e); err != nil || e.Kind == "" {
		return Errorf(Internal, "the agent answered %s", resp.Status)
	}
	return e
}

// dialError returns the *Error for a connection that could not be opened. It returns nil for other errors.
func (c *Client) dialError(err error) error {
	var op *net.OpError
	switch {
	case !errors.As(err, &op) || op.Op != "dial":
		return nil
	case c.token != "":
		return Errorf(NoAgent, "no agent answers at %s: %v", c.path, op.Err).Advise("it needs the setting api in its postraft.cf")
	case errors.Is(err, fs.ErrPermission):
		return Errorf(Denied, "%s: permission denied", c.path).Advise("run it as root or as the user of the agent")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return Errorf(NoAgent, "no agent at %s", c.path).
			Advise("start it with: %s, or choose another with --run-dir", startCommand())
	}
	return Errorf(NoAgent, "no agent at %s: %v", c.path, op.Err).Advise("choose another with --run-dir")
}

// isRestarting reports whether an agent that could not be reached will probably be back soon. An agent that was killed has left
// its socket. One that stops removes the socket, which changes the time of the directory.
func (c *Client) isRestarting(err error) bool {
	dir, _ := os.Stat(filepath.Dir(c.path))
	return errors.Is(err, syscall.ECONNREFUSED) ||
		errors.Is(err, fs.ErrNotExist) && dir != nil && time.Since(dir.ModTime()) < time.Minute
}

// brokenError returns the *Error for a connection that broke. taken says whether the agent may have carried out the request.
func (c *Client) brokenError(ctx context.Context, effect effect, taken bool) error {
	why := "the agent closed the connection"
	switch {
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		why = fmt.Sprintf("no answer from the agent within %v", c.timeout)
	case context.Cause(ctx) != nil:
		why = "interrupted"
	}
	switch {
	case effect != reads && taken:
		return Errorf(UnknownOutcome, "%s", why)
	case effect != reads:
		why += nothingChanged
	}
	return Errorf(Retry, "%s", why).Advise(seeStatus)
}

// An uploadReader is a body that the client sends. The timeout counts since the agent took the last part of it, but not while the
// caller makes the next part.
type uploadReader struct {
	io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (out *uploadReader) Read(b []byte) (int, error) {
	out.timer.Stop()
	n, err := out.Reader.Read(b)
	out.timer.Reset(out.timeout)
	return n, err
}

// A replyReader reads a reply. The timeout applies to each read, not to what the caller does with the data.
type replyReader struct {
	io.Reader
	timer   *time.Timer
	timeout time.Duration
	broken  func() error // returns the error for a connection that broke
}

func (in *replyReader) Read(b []byte) (int, error) {
	in.timer.Reset(in.timeout)
	n, err := in.Reader.Read(b)
	in.timer.Stop()
	if err != nil && err != io.EOF {
		err = in.broken()
	}
	return n, err
}
