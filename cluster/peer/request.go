package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"postraft/cluster/clustererr"
)

// A request is a frame, and so is its answer. A frame is a byte, the size of the body (4 bytes, big-endian), and the body. The
// byte is the kind of a request, or the index in outcomes of an answer. A connection carries one request at a time.

const (
	maxBody        = 4 << 20          // bytes
	requestTimeout = 10 * time.Second // for a request whose caller sets no earlier deadline, and for its handler
	idleTimeout    = 4 * time.Minute  // after which a connection without requests is closed
	maxIdle        = 4                // idle connections to one node
	maxNodes       = 512              // to which idle connections are kept
)

// The ways in which a request fails. A Handler returns one of these errors, and Ask returns it to the caller.
var (
	// ErrNotDone says that the request certainly had no effect. The caller may send it again, also to another node.
	//
	// Its text does not claim that, because the error of a retry is quoted in the message for a command whose outcome is unknown.
	ErrNotDone = errors.New("temporarily unavailable")

	// ErrUnknown says that the request may have had an effect.
	ErrUnknown = errors.New("outcome unknown")

	// ErrRefused says that the request certainly had no effect, and that sending it again will not help.
	ErrRefused = clustererr.ErrRefused
)

// outcomes are the ways in which a request ends. The order is part of the protocol.
var outcomes = []error{nil, ErrNotDone, ErrUnknown, ErrRefused}

// A Handler answers a request. from is the server id that the other node has proved. The same request may arrive twice. ctx
// ends after ten seconds, or when the port is closed. An error that wraps none of the three above counts as ErrUnknown.
type Handler func(ctx context.Context, from string, kind byte, payload []byte) ([]byte, error)

// serveRequests answers the requests on a connection until it ends.
func (p *Port) serveRequests(c *conn, handle Handler) {
	defer c.Close()
	for c.SetReadDeadline(time.Now().Add(idleTimeout)) == nil {
		kind, payload, err := readFrame(c)
		if err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(p.ctx, requestTimeout)
		body, err := handle(ctx, c.ID, kind, payload)
		cancel()
		outcome := slices.IndexFunc(outcomes, func(o error) bool { return errors.Is(err, o) })
		if outcome < 0 {
			outcome, err = slices.Index(outcomes, ErrUnknown), fmt.Errorf("%w: %w", ErrUnknown, err)
		}
		if err != nil {
			body = []byte(err.Error())
		}
		if writeFrame(c, byte(outcome), body) != nil {
			return
		}
	}
}

func writeFrame(w io.Writer, first byte, body []byte) error {
	frame := append(binary.BigEndian.AppendUint32([]byte{first}, uint32(len(body))), body...)
	_, err := w.Write(frame)
	return err
}

func readFrame(r io.Reader) (first byte, body []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxBody {
		return 0, nil, fmt.Errorf("a frame of %d bytes is too large", size)
	}
	body, err = io.ReadAll(io.LimitReader(r, int64(size))) // memory for what has arrived, not for what was announced
	if err == nil && len(body) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return head[0], body, err
}

// errBroken says that a connection has ended before the answer came.
var errBroken = fmt.Errorf("%w: the connection was closed", ErrUnknown)

// Ask sends a request to the node at address and returns the answer. An error wraps ErrNotDone, ErrUnknown or ErrRefused.
func (p *Port) Ask(ctx context.Context, address string, kind byte, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := p.tryAsk(ctx, address, p.idleTo(address), kind, payload)
	if !errors.Is(err, errBroken) || ctx.Err() != nil {
		return body, err
	}
	// Send the request again. The other end may have closed the connection earlier, or because the request itself has removed
	// the secret that the connection was opened with. Then the idle connections have ended too, so this attempt opens one.
	body, err = p.tryAsk(ctx, address, make(chan *client, 1), kind, payload)
	if errors.Is(err, ErrNotDone) || errors.Is(err, ErrRefused) {
		unknown := fmt.Errorf("%w, and the retry failed: %v", errBroken, err) // the first attempt may have had an effect
		// The error number tells callers whether the other process runs.
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			return nil, fmt.Errorf("%w: %w", unknown, errno)
		}
		return nil, unknown
	}
	return body, err
}

// tryAsk sends a request on one of the idle connections, or on a new one.
func (p *Port) tryAsk(ctx context.Context, address string, idle chan *client, kind byte, payload []byte) ([]byte, error) {
	began := time.Now()
	c, err := p.client(ctx, address, idle)
	if err != nil {
		return nil, fmt.Errorf("%w: request to %s: %w", ErrNotDone, address, err)
	}
	// A new connection takes at least two round trips, and the request takes one. If there is no time left for that, the next
	// request gets the connection. A request that is given up closes it.
	if end, ok := ctx.Deadline(); ok && time.Until(end) < time.Since(began)/2 {
		c.release(p.idleTo(address))
		return nil, fmt.Errorf("%w: request to %s: connection timed out", ErrNotDone, address)
	}
	a, err := c.ask(ctx, kind, payload)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", address, err)
	}
	c.release(p.idleTo(address))
	if failure := outcomes[a.outcome]; failure != nil {
		return nil, remoteError{outcome: failure, text: string(a.body)}
	}
	return a.body, nil
}

// A remoteError is the error that the handler of another node has returned.
type remoteError struct {
	outcome error // ErrNotDone, ErrUnknown or ErrRefused
	text    string
}

// Error implements error.
func (e remoteError) Error() string {
	return e.text
}

// Unwrap returns the outcome.
func (e remoteError) Unwrap() error {
	return e.outcome
}

// A client is a connection on which this node sends requests.
type client struct {
	*conn
	answers chan answer // closed when the connection has ended
}

type answer struct {
	outcome byte // index in outcomes
	body    []byte
}

// idleTo returns the channel with the idle connections to the node at address.
func (p *Port) idleTo(address string) chan *client {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) > maxNodes { // most of these nodes have left; the others close a connection after idleTimeout
		clear(p.idle)
	}
	if p.idle[address] == nil {
		p.idle[address] = make(chan *client, maxIdle)
	}
	return p.idle[address]
}

// client returns an idle connection, or a new one. If ctx ends before the new one is ready, a later call gets it. Otherwise
// requests with short deadlines might never succeed over a slow link.
func (p *Port) client(ctx context.Context, address string, idle chan *client) (*client, error) {
	for len(idle) > 0 {
		select {
		case c := <-idle:
			if !c.hasEnded() {
				return c, nil
			}
		default: // another call has taken it
		}
	}
	failed := make(chan error, 1)
	if err := p.start(func() {
		dialed, err := p.dial(p.ctx, address, RequestProtocol)
		if err != nil {
			failed <- err
			return
		}
		c := &client{dialed, make(chan answer)}
		c.release(idle)
		c.readAnswers()
	}); err != nil {
		return nil, err
	}
	select {
	case c := <-idle:
		return c, nil
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// release makes a connection idle, or closes it if there are enough.
func (c *client) release(idle chan *client) {
	select {
	case idle <- c:
	default:
		c.Close()
	}
}

func (c *client) hasEnded() bool {
	select {
	case <-c.answers:
		return true
	default:
		return c.SetWriteDeadline(time.Time{}) != nil // this node has closed it
	}
}

// readAnswers passes on the answers until the connection ends.
func (c *client) readAnswers() {
	defer close(c.answers)
	defer c.Close()
	for {
		outcome, body, err := readFrame(c)
		if err != nil || int(outcome) >= len(outcomes) {
			return
		}
		select {
		case c.answers <- answer{outcome, body}:
		case <-c.port.ctx.Done():
			return
		}
	}
}

// ask sends a request and waits for the answer. The connection is closed when ctx ends.
func (c *client) ask(ctx context.Context, kind byte, payload []byte) (answer, error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	err := writeFrame(c, kind, payload)
	if err == nil {
		if a, ok := <-c.answers; ok {
			return a, nil
		}
	}
	c.Close()
	return answer{}, errors.Join(errBroken, err, context.Cause(ctx))
}
