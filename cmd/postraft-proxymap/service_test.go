package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// A fixture plays master(8) for one service, whose front end runs in this process. It needs no Postfix.
type fixture struct {
	t       *testing.T
	dir     string // is the configuration, run and data directory
	service *service
	socket  *os.File // the listening socket, which master(8) keeps open
	client  *kit.Proxymap
	doneCh  chan struct{} // closed when the front end has exited

	mu    sync.Mutex
	lines []string // of the log; guarded by mu
}

func (*fixture) ReportServed() error { return nil }
func (*fixture) IsDone() bool        { return false }

// newFixture returns a front end with --standby that has not been started.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, dir: kit.ShortDir(t), doneCh: make(chan struct{})}
	f.must(os.WriteFile(filepath.Join(f.dir, "main.cf"), nil, 0o644))
	config, err := openMainCf(f.dir)
	f.must(err)
	t.Cleanup(func() { config.file.Close() })

	listener, err := net.Listen("unix", filepath.Join(f.dir, "proxymap"))
	f.must(err)
	t.Cleanup(func() { listener.Close() })
	f.socket, err = listener.(*net.UnixListener).File()
	f.must(err)
	t.Cleanup(func() { f.socket.Close() })
	f.client = kit.NewProxymap(listener.Addr().String())
	t.Cleanup(f.client.Close)

	f.service = &service{
		env:              master.Environment{ConfigDir: f.dir},
		opts:             master.Options{Name: "proxymap", Standby: true, LongOptions: map[string]string{"run-dir": f.dir, "data-dir": f.dir}},
		log:              newQueuedLog(f.log),
		findAgentTimeout: 50 * time.Millisecond,
		status:           f,
		mainCf:           config,
		deferrals:        &master.DeferralFile{},
	}
	t.Cleanup(f.service.log.close)
	f.service.hello, err = f.service.newHello(postcmd.Instance{
		MailVersion:       "3.7.11",
		ProxywriteService: "proxywrite",
		ReadMaps:          "proxy:raft:recipients proxy:raft:senders proxy:raft:missing proxy:hash:/old",
	})
	f.must(err)
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) log(_ slog.Level, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lines = append(f.lines, text)
}

func (f *fixture) awaitLog(text string) {
	f.t.Helper()
	testkit.Eventually(f.t, "a line of the log", func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if all := strings.Join(f.lines, "\n"); !strings.Contains(all, text) {
			return fmt.Errorf("no %q in %q", text, all)
		}
		return nil
	})
}

// start runs the front end until it exits, or until the test ends.
func (f *fixture) start() {
	raw, err := f.socket.SyscallConn()
	f.must(err)
	var inherited int
	f.must(raw.Control(func(fd uintptr) { inherited, err = syscall.Dup(int(fd)) }))
	f.must(err)
	go func() {
		defer close(f.doneCh)
		if err := f.service.serve(f.t.Context(), []int{inherited}); err != nil {
			f.t.Error(err)
		}
	}()
	f.t.Cleanup(func() { <-f.doneCh })
}

func (f *fixture) awaitExit() {
	f.t.Helper()
	select {
	case <-f.doneCh:
	case <-time.After(testkit.Patience):
		f.t.Fatal("the front end does not exit")
	}
}

// newCopy returns a copy with one recipient and one sender. A miss in the recipients rejects mail.
func (f *fixture) newCopy() *standby.Copy {
	machine := fsm.New(fsm.Options{})
	for i, body := range []fsm.Body{
		&fsm.Create{Table: "recipients", Type: dict.TypeHash},
		&fsm.Create{Table: "senders", Type: dict.TypeHash},
		&fsm.Write{Ops: []fsm.Op{
			{Kind: fsm.OpUpdate, Table: "recipients", Key: []byte("ann@example.com"), Value: []byte("OK")},
			{Kind: fsm.OpUpdate, Table: "senders", Key: []byte("spam.example"), Value: []byte("REJECT")},
		}},
	} {
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
		machine.Apply(&fsm.LogEntry{Index: index, Term: 1, Data: command})
	}
	rule := &stale.Rule{Deciders: map[string]stale.Decider{"raft:recipients": {DependsOn: []string{"recipients"}}}}
	return &standby.Copy{
		Settings: standby.Settings{
			Aliases: map[string]string{"hash:/old": "recipients"},
			Rules:   map[string]*stale.Rule{f.dir: rule},
		},
		State:     machine.State(),
		Confirmed: time.Now().Add(-time.Hour),
	}
}

func (f *fixture) wantLookup(table, key, want string) {
	f.t.Helper()
	if status, _, err := f.client.Lookup(table, key); err != nil || status != want {
		f.t.Errorf("lookup of %s in %s: status %s, %v; want %s", key, table, status, err, want)
	}
}

// An agent takes sockets from front ends. It has no copy to offer, so it answers each lookup with RETRY.
type agent struct {
	isReady  atomic.Bool
	refusals atomic.Int64 // how often a front end has found it not ready
	helloCh  chan master.Hello
	stop     func()
}

func (f *fixture) startAgent() *agent {
	a := &agent{helloCh: make(chan master.Hello, 1)}
	server := proxy.New(proxy.Config{Tables: unavailableTables(errors.New("this is the agent"))})
	frontEnds := &master.FrontEnds{
		Logger: slog.New(slog.DiscardHandler),
		Ready: func() bool {
			isReady := a.isReady.Load()
			if !isReady {
				a.refusals.Add(1)
			}
			return isReady
		},
		Serve: func(ctx context.Context, front *master.FrontEnd) {
			a.helloCh <- front.Hello
			server.ServeFrontEnd(ctx, front)
		},
	}
	listener, err := net.Listen("unix", f.service.handoffPath())
	f.must(err)
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { frontEnds.Run(ctx, listener) })
	a.stop = func() {
		cancel()
		running.Wait()
		frontEnds.Close()
	}
	f.t.Cleanup(a.stop)
	return a
}

// TestStandby_Answers ensures that the standby finds what is in the copy, and defers exactly the miss that would reject a recipient.
func TestStandby_Answers(t *testing.T) {
	f := newFixture(t)
	f.must(f.newCopy().Save(f.dir))
	f.start()

	f.wantLookup("raft:recipients", "ann@example.com", kit.StatusOK)
	f.wantLookup("hash:/old", "ann@example.com", kit.StatusOK)
	f.wantLookup("raft:recipients", "new@example.com", kit.StatusNoKey)
	f.wantLookup("raft:recipients", "@example.com", kit.StatusRetry)
	f.wantLookup("raft:senders", "@example.com", kit.StatusNoKey)
	f.wantLookup("raft:missing", "key", kit.StatusRetry)
	f.wantLookup("raft:unapproved", "key", kit.StatusDeny)
	if status, key, _, err := f.client.Sequence("raft:senders", 0); err != nil || key != "spam.example" {
		t.Errorf("the first sender is %q: status %s, %v", key, status, err)
	}

	f.awaitLog("answers from its tables as of")
	if outage, ok := master.ReadOutage(f.dir); !ok || outage.Problem != "" || outage.Confirmed.IsZero() {
		t.Errorf("the record of the standby is %+v, %v", outage, ok)
	}
}

// TestStandby_Doubts ensures that nothing is "not found" without an intact, recent copy that has a rule, and that the log says why.
func TestStandby_Doubts(t *testing.T) {
	for name, test := range map[string]struct {
		prepare   func(f *fixture, c *standby.Copy) error
		wantKnown string
		wantLog   string
	}{
		"no copy": {
			prepare:   func(*fixture, *standby.Copy) error { return nil },
			wantKnown: kit.StatusRetry,
			wantLog:   "there is no standby copy",
		},
		"damaged": {
			prepare: func(f *fixture, c *standby.Copy) error {
				return errors.Join(c.Save(f.dir), os.Truncate(standby.Path(f.dir), 100))
			},
			wantKnown: kit.StatusRetry,
			wantLog:   "the standby copy is unusable",
		},
		"too old": {
			prepare: func(f *fixture, c *standby.Copy) error {
				c.MaxStaleness = time.Minute
				return c.Save(f.dir)
			},
			wantKnown: kit.StatusRetry,
			wantLog:   "max_staleness defers lookups",
		},
		"from the future": {
			prepare: func(f *fixture, c *standby.Copy) error {
				c.MaxStaleness = time.Minute
				c.Confirmed = time.Now().Add(time.Hour)
				return c.Save(f.dir)
			},
			wantKnown: kit.StatusRetry,
			wantLog:   "older than max_staleness",
		},
		"no rule": {
			prepare: func(f *fixture, c *standby.Copy) error {
				c.Rules = nil
				return c.Save(f.dir)
			},
			wantKnown: kit.StatusOK,
			wantLog:   "had not read the main.cf",
		},
		"not wanted": {
			prepare: func(f *fixture, c *standby.Copy) error {
				f.service.opts.Standby = false
				return c.Save(f.dir)
			},
			wantKnown: kit.StatusRetry,
			wantLog:   "deferring requests for raft tables",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.must(test.prepare(f, f.newCopy()))
			f.start()
			f.wantLookup("raft:recipients", "ann@example.com", test.wantKnown)
			f.wantLookup("raft:recipients", "new@example.com", kit.StatusRetry)
			f.awaitLog(test.wantLog)
		})
	}
}

// TestStandby_BlockedLog ensures that lookups with a warning are answered while the log is blocked.
func TestStandby_BlockedLog(t *testing.T) {
	f := newFixture(t)
	f.must(f.newCopy().Save(f.dir))
	f.mu.Lock() // This blocks f.log.
	defer f.mu.Unlock()
	f.start()
	f.wantLookup("raft:missing", "key", kit.StatusRetry)
	f.wantLookup("raft:recipients", "ann@example.com", kit.StatusOK)
}

// TestStandby_UnreadyAgent ensures that the standby keeps its sockets while the agent is catching up, and ends once that is ready.
func TestStandby_UnreadyAgent(t *testing.T) {
	f := newFixture(t)
	f.must(f.newCopy().Save(f.dir))
	a := f.startAgent()
	f.start()
	f.wantLookup("raft:recipients", "ann@example.com", kit.StatusOK)

	atStart := a.refusals.Load()
	testkit.Eventually(t, "further probes of the standby", func() error {
		if probes := a.refusals.Load() - atStart; probes < 3 {
			return fmt.Errorf("%d probes", probes)
		}
		return nil
	})
	f.client.Close()
	f.wantLookup("raft:recipients", "ann@example.com", kit.StatusOK)

	a.isReady.Store(true)
	f.awaitExit()
	f.awaitLog("the standby ends")
}

// TestServe_Agent ensures that an agent gets the sockets if it is ready or if there is no copy, and that the front end exits with it.
func TestServe_Agent(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	for name, isReadyAndHasCopy := range map[string]bool{"ready": true, "no copy": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.service.findAgentTimeout = testkit.Patience
			a := f.startAgent()
			if isReadyAndHasCopy {
				f.must(f.newCopy().Save(f.dir))
				a.isReady.Store(true)
			}
			f.start()

			f.wantLookup("raft:recipients", "ann@example.com", kit.StatusRetry)
			f.awaitLog("this is the agent")
			if hello := <-a.helloCh; hello.Standby != isReadyAndHasCopy || hello.Write {
				t.Errorf("the hello is %+v", hello)
			}
			a.stop()
			f.awaitExit()
		})
	}
}

// TestServe_Proxywrite ensures that the service that can write never answers from the copy, and defers updates.
func TestServe_Proxywrite(t *testing.T) {
	f := newFixture(t)
	f.must(f.newCopy().Save(f.dir))
	f.service.opts.Name = "proxywrite"
	hello, err := f.service.newHello(postcmd.Instance{MailVersion: "3.7.11", ProxywriteService: "proxywrite", WriteMaps: "proxy:raft:senders"})
	f.must(err)
	f.service.hello = hello
	f.start()

	f.wantLookup("raft:senders", "spam.example", kit.StatusRetry)
	if status, err := f.client.Update("raft:senders", "key", "value"); err != nil || status != kit.StatusRetry {
		t.Errorf("update: status %s, %v", status, err)
	}
}

// TestServe_NewApproval ensures that the front end exits instead of denying a table, if main.cf has changed since its start.
func TestServe_NewApproval(t *testing.T) {
	f := newFixture(t)
	f.start()
	f.wantLookup("raft:new", "key", kit.StatusDeny)

	next := filepath.Join(f.dir, "main.cf.new")
	f.must(errors.Join(os.WriteFile(next, nil, 0o644), os.Rename(next, filepath.Join(f.dir, "main.cf"))))
	deadline := time.Now().Add(testkit.Patience)
	f.must(f.client.Send([]string{"request", "open", "table", "raft:new", "flags", "0"}, deadline))
	if reply, err := f.client.Receive(deadline); err == nil {
		t.Errorf("the client got the reply %v", reply)
	}
	f.awaitExit()
}

// TestNewHello_Passthrough ensures that --passthrough must name another service.
func TestNewHello_Passthrough(t *testing.T) {
	for stock, isValid := range map[string]bool{"proxymap-local": true, "proxymap": false, "../x": false, "": false} {
		s := &service{opts: master.Options{Name: "proxymap", LongOptions: map[string]string{"passthrough": stock}}}
		hello, err := s.newHello(postcmd.Instance{})
		if (err == nil) != isValid || isValid && !hello.Passthrough {
			t.Errorf("--passthrough %q: %+v, %v", stock, hello, err)
		}
	}
}

// TestRestoreRunDir ensures that after a reboot the run directory is created for the agent's user, and open to all.
func TestRestoreRunDir(t *testing.T) {
	dataDir := t.TempDir()
	owner := os.Geteuid()
	if owner == 0 {
		owner = 54321
	}
	runDir := filepath.Join(t.TempDir(), "run")
	if err := errors.Join(os.Chown(dataDir, owner, -1), restoreRunDir(runDir, dataDir), restoreRunDir(runDir, dataDir)); err != nil {
		t.Fatal(err)
	}
	var info syscall.Stat_t
	if err := syscall.Stat(runDir, &info); err != nil || int(info.Uid) != owner || info.Mode&0o777 != 0o755 {
		t.Errorf("owner %d, mode %o, %v", info.Uid, info.Mode, err)
	}
}
