package master

// With -v in master.cf, each request gets a line in the mail log. The agent answers the requests, but only the front end, which master(8)
// has started, can write to the log. So the agent sends the lines over a UNIX socket, called the link.
//
// Each end of the link has a type that is named after its peer: the agent holds a FrontEnd, and the front end holds an Agent.

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

const (
	floodLineBytes = 1000
	floodLines     = 4 * maxRequestBytes / floodLineBytes // four times what the agent's queue holds
)

// TestLogRequest_Flood logs more lines than the agent can queue, while the front end does not read. The queue must stay bounded, must
// count what it drops, and must not delay urgent messages.
func TestLogRequest_Flood(t *testing.T) {
	atAgent, atFrontEnd := socketPair(t)
	atAgent.SetWriteBuffer(64 << 10) // The socket holds much less than the queue.
	frontEnd := startSender(t, atAgent)
	for number := range floodLines {
		frontEnd.LogRequest(fmt.Sprintf("%0*d", floodLineBytes, number))
	}
	// Two urgent messages follow the flood: the connection of a client, and a warning.
	_, clientConn := socketPair(t)
	frontEnd.ShareClient(clientConn)
	frontEnd.Warn("a warning")

	atFrontEnd.SetDeadline(time.Now().Add(testkit.Patience))
	reader := &link{conn: atFrontEnd}
	got := receiveFlood(t, reader)

	t.Run("each line arrives in order or counts as dropped", func(t *testing.T) {
		for i := 1; i < len(got.lineNumbers); i++ {
			if got.lineNumbers[i] <= got.lineNumbers[i-1] {
				t.Fatalf("line %d follows line %d", got.lineNumbers[i], got.lineNumbers[i-1])
			}
		}
		if len(got.lineNumbers)+got.dropped != floodLines {
			t.Errorf("of %d lines, %d were received and %d dropped", floodLines, len(got.lineNumbers), got.dropped)
		}
	})
	t.Run("the queue is bounded", func(t *testing.T) {
		const fullQueue = maxRequestBytes
		const fullQueueAndSocket = 2 * maxRequestBytes // a generous bound
		if size := got.lineBytes(); size < fullQueue || size > fullQueueAndSocket {
			t.Errorf("%d bytes were received, want %d to %d", size, fullQueue, fullQueueAndSocket)
		}
	})
	t.Run("urgent messages overtake the queue", func(t *testing.T) {
		const halfQueue = maxRequestBytes / 2
		if len(got.bytesBeforeUrgent) != 2 || slices.Max(got.bytesBeforeUrgent) >= halfQueue {
			t.Errorf("urgent messages have arrived after %v bytes, want two within %d bytes", got.bytesBeforeUrgent, halfQueue)
		}
	})
	t.Run("the queue has room again", func(t *testing.T) {
		frontEnd.LogRequest("later")
		next := receiveNextLines(t, reader)
		if next.Requests[0] != "later" || next.DroppedRequests != 0 {
			t.Errorf("after the flood, the front end gets %+v", next)
		}
	})
}

// A receivedFlood is what the front end has received of a flood.
type receivedFlood struct {
	lineNumbers       []int // in the order of their arrival
	dropped           int   // the number of lines that the agent has reported as dropped
	bytesBeforeUrgent []int // for each urgent message, the size of the lines that arrived before it
}

func (f receivedFlood) lineBytes() int {
	return len(f.lineNumbers) * floodLineBytes
}

// receiveFlood reads messages until each of the floodLines has arrived or was reported as dropped.
func receiveFlood(t *testing.T, reader *link) receivedFlood {
	var got receivedFlood
	for len(got.lineNumbers)+got.dropped < floodLines {
		msg, fds, err := reader.receive()
		if err != nil {
			t.Fatalf("after %d lines and %d dropped ones: %v", len(got.lineNumbers), got.dropped, err)
		}
		closeAll(fds)
		isWarning := msg.Log != ""
		isClientConn := msg.Accepted != 0
		if isWarning || isClientConn {
			got.bytesBeforeUrgent = append(got.bytesBeforeUrgent, got.lineBytes())
		}
		for _, line := range msg.Requests {
			got.lineNumbers = append(got.lineNumbers, must(strconv.Atoi(line)))
		}
		got.dropped += msg.DroppedRequests
	}
	return got
}

// receiveNextLines returns the next message that has request lines. It skips other messages, such as heartbeats.
func receiveNextLines(t *testing.T, reader *link) message {
	for {
		msg, _, err := reader.receive()
		if err != nil {
			t.Fatal(err)
		}
		if len(msg.Requests) > 0 {
			return msg
		}
	}
}

// TestLogRequest_Disconnected ensures that the agent can count the lines that it could not send.
func TestLogRequest_Disconnected(t *testing.T) {
	const lines = 3 * maxRequestsPerMessage
	atAgent, atFrontEnd := socketPair(t)
	atFrontEnd.Close()
	front := newFrontEnd(atAgent, nil)
	for range lines {
		front.LogRequest("a line")
	}
	// Each call fails to send one message. The lines of the third message stay in the queue, and count as unsent too.
	front.sendRequests()
	front.sendRequests()
	if got := front.discardRequests(); got != lines {
		t.Errorf("%d lines count as unsent, want %d", got, lines)
	}
}

// A recordedRequests implements Agent.RequestLog. It records each call as a text such as "[a b] 3".
type recordedRequests []string

func (r *recordedRequests) PrintRequests(lines []string, dropped int) {
	*r = append(*r, fmt.Sprint(lines, dropped))
}

// TestAgent_Verbose ensures that the front end passes on the agent's lines.
func TestAgent_Verbose(t *testing.T) {
	atAgent, atFrontEnd := socketPair(t)
	toFrontEnd := link{conn: atAgent}
	for _, m := range []message{{}, {Requests: []string{"a", "b"}, DroppedRequests: 3}} {
		if err := toFrontEnd.send(&m); err != nil {
			t.Fatal(err)
		}
	}
	atAgent.CloseWrite()

	var requests recordedRequests
	agent := &Agent{RequestLog: requests.PrintRequests, link: link{conn: atFrontEnd}, maxSilence: testkit.Patience}
	// The handshake sends the Hello, and reads the first message of the agent. Serve reads the rest.
	if err := agent.offer(&Hello{Verbose: true}, nil); err != nil {
		t.Fatal(err)
	}
	dial := func() (net.Conn, error) { return nil, net.ErrClosed }
	agent.Serve(t.Context(), dial, func(text string) { t.Errorf("the front end warns: %s", text) }, func(time.Time) {})
	if strings.Join(requests, "") != "[a b] 3" {
		t.Errorf("the requests are %q", requests)
	}
}
