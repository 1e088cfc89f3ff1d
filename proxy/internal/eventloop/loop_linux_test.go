package eventloop_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy/internal/eventloop"
	"postraft/proxy/internal/nonblock"
)

// A relay is a Handler that forwards each byte to its upstream, and the reply to its client. It would block on an exclamation mark.
type relay struct {
	upstream   *nonblock.Socket
	buffer     [1]byte
	input      []byte
	output     []byte
	isAwaiting bool
}

func (r *relay) InputSpace() []byte          { return r.buffer[:] }
func (r *relay) Received(n int, _ time.Time) { r.input = r.buffer[:n] }
func (r *relay) Output() []byte              { return r.output }
func (r *relay) Sent(n int)                  { r.output = r.output[n:] }

func (r *relay) Advance() (*nonblock.Socket, error) {
	switch {
	case len(r.input) == 0:
		return nil, nil
	case r.input[0] == '!':
		return nil, nonblock.ErrWouldBlock
	case !r.isAwaiting:
		r.isAwaiting = true
		_, err := r.upstream.Send(r.input)
		return r.upstream, err
	}
	n, err := r.upstream.Receive(r.buffer[:])
	if errors.Is(err, nonblock.ErrWouldBlock) {
		return r.upstream, nil
	}
	r.output = r.buffer[:n]
	r.input = nil
	r.isAwaiting = false
	return nil, err
}

func acquire(t *testing.T) *eventloop.Loop {
	var shared eventloop.Shared
	loop, err := shared.Acquire()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shared.Release)
	return loop
}

// TestLoop_Forwards ensures that replies reach the client, also when a new upstream gets the descriptor number of a closed one.
func TestLoop_Forwards(t *testing.T) {
	loop := acquire(t)
	for _, name := range []string{"first sockets", "same numbers again"} {
		t.Run(name, func(t *testing.T) {
			socket, client := eventloop.SocketPair(t)
			upstream, server := eventloop.SocketPair(t)
			handler := &relay{upstream: upstream}
			recallCh := make(chan struct{})
			const rounds = 50
			go func() {
				defer close(recallCh)
				for range rounds {
					client.WriteString("a")
					io.CopyN(server, server, 1)
					if _, err := io.CopyN(io.Discard, client, 1); err != nil {
						t.Error(err)
					}
				}
			}()

			// A busy machine may make some replies slow, but a loop that missed their events would hand back the client for each.
			for handbacks := 0; ; handbacks++ {
				loop.Serve(socket, handler, recallCh)
				select {
				case <-recallCh:
					if handbacks > rounds/2 {
						t.Errorf("the client was handed back %d times", handbacks)
					}
					return
				default:
				}
			}
		})
	}
}

// TestLoop_HandsBack ensures that Serve returns whenever the loop would have to wait, and that the handler keeps its input.
func TestLoop_HandsBack(t *testing.T) {
	loop := acquire(t)
	for name, test := range map[string]struct{ sent, wantInput string }{
		"handler would block":     {sent: "!", wantInput: "!"},
		"upstream does not reply": {sent: "a", wantInput: "a"},
		"client sends more":       {sent: "ab", wantInput: "a"},
		"client hangs up":         {},
	} {
		t.Run(name, func(t *testing.T) {
			socket, client := eventloop.SocketPair(t)
			upstream, _ := eventloop.SocketPair(t)
			client.WriteString(test.sent)
			if test.sent == "" {
				client.Close()
			}
			recallCh := make(chan struct{})
			timeout := time.AfterFunc(testkit.Patience, func() { close(recallCh) })
			handler := &relay{upstream: upstream}
			loop.Serve(socket, handler, recallCh)
			if !timeout.Stop() {
				t.Error("the loop has kept the client")
			}
			if string(handler.input) != test.wantInput {
				t.Errorf("the input is %q, want %q", handler.input, test.wantInput)
			}
		})
	}
}
