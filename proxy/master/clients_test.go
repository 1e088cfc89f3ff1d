package master

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/testkit"
	"postraft/proxy/internal/nonblock"
)

// socketPair returns the two ends of a connection.
func socketPair(t *testing.T) (a, b *net.UnixConn) {
	fds := must(unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0))
	open := func(fd int) *net.UnixConn {
		file := os.NewFile(uintptr(fd), "socket")
		defer file.Close()
		conn := must(net.FileConn(file))
		t.Cleanup(func() { conn.Close() })
		return conn.(*net.UnixConn)
	}
	return open(fds[0]), open(fds[1])
}

// A sharedClient is a connection that an agent has shared with a running front end.
type sharedClient struct {
	client   net.Conn
	accepted net.Conn // the agent's end
	front    *FrontEnd
	release  func()
	serving  sync.WaitGroup // waits for the front end
}

// startSender returns the agent's end of a link, whose messages are sent until the test ends.
func startSender(t *testing.T, conn *net.UnixConn) *FrontEnd {
	front := newFrontEnd(conn, func() bool { return true })
	var sending sync.WaitGroup
	sending.Go(front.sendMessages)
	t.Cleanup(func() {
		close(front.gone)
		conn.Close()
		sending.Wait()
	})
	return front
}

// shareClient starts a front end that regards the agent as hung after the given silence.
func shareClient(ctx context.Context, t *testing.T, silence time.Duration) *sharedClient {
	t.Parallel()
	atAgent, atFrontEnd := socketPair(t)
	s := &sharedClient{}
	t.Cleanup(s.serving.Wait)
	s.front = startSender(t, atAgent)
	s.client, s.accepted = socketPair(t)
	s.client.SetDeadline(time.Now().Add(testkit.Patience))
	s.release = s.front.ShareClient(s.accepted)

	// The silence must not begin before the duplicate has arrived.
	err := nonblock.WithDescriptor(atFrontEnd, func(fd int) error {
		for {
			_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
			if err != unix.EINTR {
				return err
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	agent := &Agent{link: link{conn: atFrontEnd}, maxSilence: silence}
	s.serving.Go(func() { agent.Serve(ctx, nil, nil, func(time.Time) {}) })
	return s
}

func (s *sharedClient) wantEnd(t *testing.T) {
	t.Helper()
	if _, err := s.client.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the client reads %v, want the end of the connection", err)
	}
}

// TestClients_HungAgent ensures that the front end frees a client whose connection a hung agent keeps open.
func TestClients_HungAgent(t *testing.T) {
	shareClient(t.Context(), t, heartbeatInterval/2).wantEnd(t)
}

// TestClients_HungAgentAndReload ensures the same if Postfix reloads before the front end has noticed the hang.
func TestClients_HungAgentAndReload(t *testing.T) {
	reloaded, cancel := context.WithCancel(t.Context())
	cancel()
	shareClient(reloaded, t, heartbeatInterval/2).wantEnd(t)
}

// TestClients_Closed ensures that the duplicate does not keep a connection open that the agent has closed.
func TestClients_Closed(t *testing.T) {
	s := shareClient(t.Context(), t, time.Hour)
	s.accepted.Close()
	s.release()
	s.wantEnd(t)
}

// TestClients_LinkEnds ensures that a working agent can still reply after the front end has finished.
func TestClients_LinkEnds(t *testing.T) {
	s := shareClient(t.Context(), t, time.Hour)
	s.front.link.conn.Close()
	s.serving.Wait()
	if _, err := s.accepted.Write([]byte("reply")); err != nil {
		t.Error(err)
	}
}

// TestClients_AgentResumes ensures that an agent which is behind after a hang leaves new clients to the standby.
func TestClients_AgentResumes(t *testing.T) {
	atAgent, atFrontEnd := socketPair(t)
	atFrontEnd.Close()
	for _, ready := range []bool{true, false} {
		front := newFrontEnd(atAgent, func() bool { return ready })
		defer front.outbox.close()
		front.Standby = true
		_, accepted := socketPair(t)
		front.ShareClient(accepted)
		if _, err := accepted.Write([]byte("reply")); (err == nil) != ready {
			t.Errorf("ready: %v, but the reply has the result %v", ready, err)
		}
	}
}

// TestClients_StoppedFrontEnd ensures that the agent never waits for a front end that does not read, and that such a front end later
// learns of the end of each connection that it was given.
func TestClients_StoppedFrontEnd(t *testing.T) {
	atAgent, atFrontEnd := socketPair(t)
	front := startSender(t, atAgent)
	_, accepted := socketPair(t)
	for range 5 * maxOutbox {
		release := front.ShareClient(accepted)
		front.Warn("a warning")
		release()
	}
	front.outbox.add(&message{Log: "the last"})

	resumed := link{conn: atFrontEnd}
	atFrontEnd.SetDeadline(time.Now().Add(testkit.Patience))
	held := map[uint64]bool{}
	given := 0
	for last := ""; last != "the last"; {
		m, fds, err := resumed.receive()
		if err != nil {
			t.Fatal(err)
		}
		closeAll(fds)
		if m.Accepted != 0 {
			held[m.Accepted] = true
			given++
		}
		delete(held, m.Closed)
		last = m.Log
	}
	if len(held) > 0 || given == 0 || given == 5*maxOutbox {
		t.Errorf("the front end was given %d connections, and still holds %d", given, len(held))
	}
}
