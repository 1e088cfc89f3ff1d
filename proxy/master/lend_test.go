package master

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

func needRoot(t *testing.T) {
	if os.Getuid() == 0 {
		return
	}
	t.Skip("only root lends sockets")
}

// A host has an agent, and a service's socket as master(8) made it.
type host struct {
	t      *testing.T
	dir    string
	lent   *os.File // the service's socket
	fronts *FrontEnds
	stop   func() // ends the agent
	here   chan *FrontEnd
	gone   chan *FrontEnd // those whose socket the agent has left

	isCatchingUp atomic.Bool
}

func newHost(t *testing.T) *host {
	needRoot(t)
	h := &host{t: t, dir: t.TempDir()}
	for _, dir := range []string{h.dir, filepath.Dir(h.dir)} { // another user goes there
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	ln, err := net.Listen("unix", filepath.Join(h.dir, "proxymap"))
	if err != nil {
		t.Fatal(err)
	}
	defer ln.(*net.UnixListener).SetUnlinkOnClose(false)
	t.Cleanup(func() { ln.Close() })
	if h.lent, err = ln.(*net.UnixListener).File(); err != nil {
		t.Fatal(err)
	}
	h.start()
	return h
}

func (h *host) start() {
	h.here, h.gone = make(chan *FrontEnd, 10), make(chan *FrontEnd, 10)
	h.fronts = &FrontEnds{Serve: h.serve, Logger: slog.New(slog.DiscardHandler)}
	h.fronts.Ready = func() bool { return !h.isCatchingUp.Load() }
	ln, err := net.Listen("unix", h.agent())
	if err != nil {
		h.t.Fatal(err)
	}
	if err := os.Chmod(h.agent(), 0o666); err != nil {
		h.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- h.fronts.Run(ctx, ln) }()
	h.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			h.t.Error(err)
		}
		h.fronts.Close()
	})
	h.t.Cleanup(func() { h.stop() })
}

func (h *host) agent() string { return filepath.Join(h.dir, "handoff.sock") }

// serve greets each client by the name of its service.
func (h *host) serve(ctx context.Context, front *FrontEnd) {
	h.here <- front
	defer func() { h.gone <- front }()
	for _, ln := range front.Listeners {
		defer context.AfterFunc(ctx, func() { ln.Close() })()
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			io.WriteString(conn, front.Service+"\n")
			conn.Close()
		}
	}
}

// lend is what a front end does. The channel is closed when it would end.
func (h *host) lend(ctx context.Context, hello *Hello, dial func() (net.Conn, error), warn func(string)) chan struct{} {
	h.t.Helper()
	agent, err := FindAgent(ctx, h.agent(), hello, []int{int(h.lent.Fd())})
	if err != nil {
		h.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		agent.Serve(ctx, dial, warn, func(time.Time) {})
	}()
	h.t.Cleanup(func() { <-ended })
	return ended
}

// greeted ensures that a client is greeted.
func (h *host) greeted(want string) {
	h.t.Helper()
	conn, err := net.Dial("unix", filepath.Join(h.dir, "proxymap"))
	if err != nil {
		h.t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || line != want+"\n" {
		h.t.Fatalf("a client is told %q, %v", line, err)
	}
}

func ended(t *testing.T, what string, c chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(testkit.Patience):
		t.Fatalf("%s does not end", what)
	}
}

// TestFrontEnds_Lent ensures that the agent answers on a lent socket with what the front end has said of itself, that the
// front end ends with the agent, and that the next ones find each other.
func TestFrontEnds_Lent(t *testing.T) {
	h := newHost(t)
	approved := [][]byte{
		[]byte("hash:/etc/r\xe9seau"),         // main.cf need not be UTF-8
		bytes.Repeat([]byte("raft:b"), 1<<17), // more than a socket takes at once
	}
	for _, name := range []string{"first", "second"} {
		front := h.lend(t.Context(), &Hello{Service: name, Approved: approved}, nil, nil)
		h.greeted(name)
		if got := <-h.here; !slices.EqualFunc(got.Approved, approved, bytes.Equal) {
			t.Error("the agent has another list of tables")
		}
		h.stop()
		ended(t, "the front end", front)
		h.start()
	}
	ctx, finish := context.WithCancel(t.Context())
	front := h.lend(ctx, &Hello{Service: "third"}, nil, nil)
	h.greeted("third")
	finish() // postfix reload
	ended(t, "the front end", front)
	<-h.gone // it may greet clients until then
	h.lend(t.Context(), &Hello{Service: "fourth"}, nil, nil)
	h.greeted("fourth")
}

// TestFrontEnds_NotReady ensures that an agent which is catching up declines the sockets of a standby, but takes all others.
func TestFrontEnds_NotReady(t *testing.T) {
	h := newHost(t)
	h.isCatchingUp.Store(true)
	standby := &Hello{Service: "standby", Standby: true}
	if _, err := connect(t.Context(), h.agent(), standby, []int{int(h.lent.Fd())}); !errors.Is(err, ErrNotReady) {
		t.Fatalf("the offer of a standby has the result %v", err)
	}
	ctx, finish := context.WithCancel(t.Context())
	h.lend(ctx, &Hello{Service: "plain"}, nil, nil)
	h.greeted("plain")
	finish()
	<-h.gone

	h.isCatchingUp.Store(false)
	h.lend(t.Context(), standby, nil, nil)
	h.greeted("standby")
}

// TestFrontEnd_Requests ensures that the agent gets connections to the stock service and the reason where there is none,
// that its warnings arrive, and that only an old front end is renewed.
func TestFrontEnd_Requests(t *testing.T) {
	h := newHost(t)
	stock, err := net.Listen("unix", filepath.Join(h.dir, "stock"))
	if err != nil {
		t.Fatal(err)
	}
	defer stock.Close()
	said := make(chan string, 1)
	away := make(chan bool, 1)
	away <- false
	front := h.lend(t.Context(), &Hello{}, func() (net.Conn, error) {
		if <-away {
			return nil, errors.New("the stock service is away")
		}
		return net.Dial("unix", stock.Addr().String())
	}, func(text string) { said <- text })
	f := <-h.here
	conn, err := f.DialStock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	other, err := stock.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	io.WriteString(conn, "x")
	if n, err := other.Read(make([]byte, 2)); n != 1 || err != nil {
		t.Errorf("%d bytes arrive, %v", n, err)
	}
	away <- true
	if _, err := f.DialStock(t.Context()); err == nil || err.Error() != "the stock service is away" {
		t.Errorf("without a stock service: %v", err)
	}
	f.Warn("a table is missing")
	if got := <-said; got != "a table is missing" {
		t.Errorf("the front end was told %q", got)
	}
	if f.EndIfOld() {
		t.Error("a new front end is renewed")
	}
	f.connected = f.connected.Add(-maxMainCfAge)
	if !f.EndIfOld() {
		t.Error("an old front end is not renewed")
	}
	ended(t, "the front end", front)
	if _, err := f.DialStock(t.Context()); !errors.Is(err, ErrGone) {
		t.Errorf("without the front end: %v", err)
	}
}

// TestFrontEnds_Strangers ensures that nobody but root passes the agent anything, that others are told that it is there, and
// that they do not wait where they cannot see it.
func TestFrontEnds_Strangers(t *testing.T) {
	h := newHost(t)
	nobody, err := LookupAccount("nobody")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(h.dir, "test")
	data, err := os.ReadFile(must(os.Executable()))
	if err == nil {
		err = os.WriteFile(path, data, 0o755) // where the other user may read it
	}
	if err != nil {
		t.Fatal(err)
	}
	private := filepath.Join(h.dir, "private")
	if err := os.Mkdir(private, 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path)
	cmd.Env = []string{childVar + "=stranger", "AGENT=" + h.agent(), "PRIVATE=" + private}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(nobody.UID), Gid: uint32(nobody.GID)}}
	cmd.ExtraFiles = []*os.File{h.lent}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "refused: only root may pass listening sockets") {
		t.Errorf("a stranger: %v: %s", err, out)
	}
	select {
	case f := <-h.here:
		t.Errorf("the agent has taken a socket: %+v", f.Hello)
	default:
	}
}

// stranger is a process of another user that tries to pass a socket.
func stranger() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	WaitForAgent(ctx, filepath.Join(os.Getenv("PRIVATE"), "handoff.sock"))
	if ctx.Err() != nil {
		return errors.New("it waits for an agent that it cannot see")
	}
	path := os.Getenv("AGENT")
	WaitForAgent(context.Background(), path)
	_, err := FindAgent(context.Background(), path, &Hello{Service: "proxywrite", Write: true}, []int{3})
	if errors.Is(err, ErrRefused) {
		_, why, _ := strings.Cut(err.Error(), ": ")
		os.Stdout.WriteString("refused: " + why + "\n")
		return nil
	}
	return err
}

// TestFindAgent_Away ensures that a front end can say why it has found no agent.
func TestFindAgent_Away(t *testing.T) {
	path := filepath.Join(t.TempDir(), "handoff.sock")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	want := "cannot reach the agent at " + path + ": connect: no such file or directory"
	if _, err := FindAgent(ctx, path, &Hello{}, nil); err == nil || err.Error() != want {
		t.Errorf("%v; want %s", err, want)
	}
}
