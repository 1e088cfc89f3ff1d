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

	"postraft/dict/testkit"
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

// A sharedClient is a connection that an agent without heartbeats has shared with a running front end.
type sharedClient struct {
	client   net.Conn
	accepted net.Conn // the agent's end
	front    *FrontEnd
	release  func()
	serving  sync.WaitGroup // waits for the front end
}

func shareClient(ctx context.Context, t *testing.T) *sharedClient {
	t.Parallel()
	atAgent, atFrontEnd := socketPair(t)
	s := &sharedClient{front: &FrontEnd{link: link{conn: atAgent}, holdsClients: true}}
	s.client, s.accepted = socketPair(t)
	s.client.SetDeadline(time.Now().Add(testkit.Patience))
	s.release = s.front.ShareClient(s.accepted)
	agent := &Agent{link: link{conn: atFrontEnd}}
	s.serving.Go(func() { agent.Serve(ctx, nil, nil) })
	t.Cleanup(func() {
		atAgent.Close()
		s.serving.Wait()
	})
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
	shareClient(t.Context(), t).wantEnd(t)
}

// TestClients_HungAgentAndReload ensures the same if Postfix reloads before the front end has noticed the hang.
func TestClients_HungAgentAndReload(t *testing.T) {
	reloaded, cancel := context.WithCancel(t.Context())
	cancel()
	shareClient(reloaded, t).wantEnd(t)
}

// TestClients_Closed ensures that the duplicate does not keep a connection open that the agent has closed.
func TestClients_Closed(t *testing.T) {
	s := shareClient(t.Context(), t)
	s.serving.Go(s.front.sendHeartbeats)
	s.accepted.Close()
	s.release()
	s.wantEnd(t)
}

// TestClients_LinkEnds ensures that a working agent can still reply after the front end has finished.
func TestClients_LinkEnds(t *testing.T) {
	s := shareClient(t.Context(), t)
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
		front := &FrontEnd{
			Hello:        Hello{Standby: true},
			link:         link{conn: atAgent},
			holdsClients: true,
			isAgentReady: func() bool { return ready },
		}
		_, accepted := socketPair(t)
		front.ShareClient(accepted)
		if _, err := accepted.Write([]byte("reply")); (err == nil) != ready {
			t.Errorf("ready: %v, but the reply has the result %v", ready, err)
		}
	}
}
