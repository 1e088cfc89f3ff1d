package master

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// TestLogRequest_Flood ensures that a flood of lines for a front end that does not read takes bounded memory, that a warning and a
// descriptor overtake it, and that each line either arrives in order or is counted as dropped.
func TestLogRequest_Flood(t *testing.T) {
	const lineSize = 1000
	const lines = 4 * maxRequestBytes / lineSize
	atAgent, atFrontEnd := socketPair(t)
	atAgent.SetWriteBuffer(64 << 10)
	front := startSender(t, atAgent)
	for i := range lines {
		front.LogRequest(fmt.Sprintf("%0*d", lineSize, i))
	}
	_, accepted := socketPair(t)
	front.ShareClient(accepted)
	front.Warn("a warning")

	resumed := link{conn: atFrontEnd}
	atFrontEnd.SetDeadline(time.Now().Add(testkit.Patience))
	var received, dropped, urgent int
	previous := -1
	for received+dropped < lines {
		m, fds, err := resumed.receive()
		if err != nil {
			t.Fatalf("after %d lines and %d dropped ones: %v", received, dropped, err)
		}
		closeAll(fds)
		if (m.Log != "" || m.Accepted != 0) && received*lineSize < maxRequestBytes/2 {
			urgent++
		}
		for _, line := range m.Requests {
			number := must(strconv.Atoi(line))
			if number <= previous {
				t.Fatalf("line %d follows line %d", number, previous)
			}
			previous = number
		}
		received += len(m.Requests)
		dropped += m.DroppedRequests
	}
	if urgent != 2 {
		t.Errorf("%d of 2 urgent messages have overtaken the lines", urgent)
	}
	if received+dropped != lines || received*lineSize < maxRequestBytes || received*lineSize > 2*maxRequestBytes {
		t.Errorf("of %d lines, %d were received and %d dropped", lines, received, dropped)
	}

	// The queue has room again.
	front.LogRequest("later")
	for {
		m, _, err := resumed.receive()
		if err != nil {
			t.Fatal(err)
		}
		if len(m.Requests) > 0 {
			if m.Requests[0] != "later" || m.DroppedRequests != 0 {
				t.Errorf("after the flood, the front end gets %+v", m)
			}
			return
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
	front.sendRequests()
	front.sendRequests()
	if got := front.requests.unsent(); got != lines {
		t.Errorf("%d lines count as unsent, want %d", got, lines)
	}
}

// A recordedRequests implements Agent.RequestLog.
type recordedRequests []string

func (r *recordedRequests) PrintRequests(lines []string, dropped int) {
	*r = append(*r, fmt.Sprint(lines, dropped))
}

// TestAgent_Verbose ensures that the front end passes on the agent's lines, and warns if it has -v and the agent does not know that option.
func TestAgent_Verbose(t *testing.T) {
	for name, test := range map[string]struct {
		hello        Hello
		messages     []message // from the agent
		wantRequests string
		wantWarnings int
	}{
		"current agent": {
			hello:        Hello{Verbose: true},
			messages:     []message{{SendsRequests: true}, {Requests: []string{"a", "b"}, DroppedRequests: 3}},
			wantRequests: "[a b] 3",
		},
		"earlier agent":            {hello: Hello{Verbose: true}, messages: []message{{}}, wantWarnings: 1},
		"earlier agent without -v": {messages: []message{{}}},
	} {
		t.Run(name, func(t *testing.T) {
			atAgent, atFrontEnd := socketPair(t)
			toFrontEnd := link{conn: atAgent}
			for _, m := range test.messages {
				if err := toFrontEnd.send(&m); err != nil {
					t.Fatal(err)
				}
			}
			atAgent.CloseWrite()

			var requests recordedRequests
			var warnings []string
			agent := &Agent{RequestLog: &requests, link: link{conn: atFrontEnd}, maxSilence: testkit.Patience}
			if err := agent.offer(&test.hello, nil); err != nil {
				t.Fatal(err)
			}
			dial := func() (net.Conn, error) { return nil, net.ErrClosed }
			agent.Serve(t.Context(), dial, func(text string) { warnings = append(warnings, text) })
			if strings.Join(requests, "") != test.wantRequests || len(warnings) != test.wantWarnings {
				t.Errorf("the requests are %q, and the warnings %q", requests, warnings)
			}
		})
	}
}
