package connection_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"postraft/ops/api"
	"postraft/ops/connection"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/mta"
	"postraft/proxy/master"
)

// In these texts, DIR stands for the directory of a relay.
const (
	baseMainCF = "compatibility_level = 3.6\nqueue_directory = DIR\ndaemon_directory = DIR\nlocal_recipient_maps =\nalias_maps =\n"
	raftTable  = "virtual_alias_maps = proxy:raft:virtual\n"
	goodEntry  = "proxymap unix - - n - 1 postraft_proxymap --run-dir DIR/run\n"
	wrongEntry = "proxymap unix - - n - 1 postraft_proxymap --run-dir DIR/other\n"
	daemons    = "smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\nqmgr unix n - n 300 1 qmgr\nrewrite unix - - n - - trivial-rewrite\n"
	stockEntry = "proxymap unix - - n - - proxymap\n"
)

// A relay is a Monitor with one instance. The test takes the place of its master(8) and its front end.
type relay struct {
	*connection.Monitor
	t       *testing.T
	dir     string // has the configuration, the queue and the programs
	host    *mta.Host
	lookups map[string]uint64
	pidFile *os.File // locked, as by a running master(8)
}

func newRelay(t *testing.T, mainCF, masterCF string, sockets ...string) *relay {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lists the lock of master(8)")
	}
	r := &relay{t: t, dir: hosttest.PostfixConfig(t, "", ""), host: &mta.Host{}, lookups: map[string]uint64{}}
	r.write("main.cf", baseMainCF+mainCF)
	r.write("master.cf", daemons+masterCF)
	r.write(master.Program, "#!/bin/sh\n")
	r.must(errors.Join(os.Mkdir(r.dir+"/pid", 0o755), os.Mkdir(r.dir+"/run", 0o755), os.Mkdir(r.dir+"/other", 0o755)))

	var err error
	r.pidFile, err = os.Create(r.dir + "/pid/master.pid")
	r.must(err)
	t.Cleanup(func() { r.pidFile.Close() })
	r.must(syscall.Flock(int(r.pidFile.Fd()), syscall.LOCK_EX))

	r.host.Configure(mta.Settings{
		ConfigDir:  r.dir,
		Aliases:    map[string]string{"texthash:/aliased": "virtual"},
		Agent:      frontend.Agent{RunDir: r.dir + "/run", Sockets: sockets},
		Copies:     oneCopy{},
		OwnSockets: len(sockets) > 0,
	})
	r.Monitor = connection.New(connection.Config{
		Postfix: r.host,
		Logger:  slog.New(slog.DiscardHandler),
		Mirrors: func() map[string]string { return map[string]string{"texthash:/mirror": "virtual"} },
		Lookups: func() map[string]uint64 { return r.lookups },
		IsReady: func() bool { return true },
	})
	return r
}

// oneCopy says that the table static:copied has a fallback copy.
type oneCopy struct {
	mta.Copies
}

func (oneCopy) Has(table string) bool {
	return table == "static:copied"
}

func (r *relay) write(name, text string) {
	hosttest.WriteOldFile(r.t, filepath.Join(r.dir, name), strings.ReplaceAll(text, "DIR", r.dir), 0o755)
}

func (r *relay) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *relay) listen(name string) net.Listener {
	listener, err := net.Listen("unix", filepath.Join(r.dir, name))
	r.must(err)
	r.t.Cleanup(func() { listener.Close() })
	return listener
}

// attach connects a front end for the service proxymap.
func (r *relay) attach() (detach func()) {
	ctx, detach := context.WithCancel(r.t.Context())
	r.AddFrontEnd(ctx, &master.FrontEnd{Hello: master.Hello{ConfigDir: r.dir + "/."}, Listeners: []net.Listener{r.listen("proxymap")}})
	return detach
}

func (r *relay) stopPostfix() {
	r.must(os.Remove(r.pidFile.Name()))
}

// noWarning is the impact that relay.want takes for a status without a warning.
const noWarning api.Impact = ""

// want checks the beginning of the instance's line, and the impact of its warning.
func (r *relay) want(line string, impact api.Impact) {
	r.t.Helper()
	var status api.Status
	_, _, err := r.host.LastGood(r.t.Context(), mta.All, nil) // The status would wait only briefly for the first reading.
	r.must(err)
	r.AddTo(&status)
	got := noWarning
	for _, warning := range status.TypedWarnings {
		got = got.Worse(warning.Impact)
	}
	if len(status.Postfix) != 1 || !strings.HasPrefix(status.Postfix[0].String(), line) || got != impact {
		r.t.Errorf("got %q with the impact %q in %q, want %q with %q", status.Postfix, got, status.Warnings, line, impact)
	}
}

// TestMonitor_Configurations ensures that exactly the services which raft tables need are judged, and only while Postfix runs.
func TestMonitor_Configurations(t *testing.T) {
	const (
		mirror   = "virtual_alias_maps = texthash:/mirror\n"
		alias    = "virtual_alias_maps = proxy:texthash:/aliased\n" // The agent answers for this table from a raft table.
		copied   = "virtual_alias_maps = proxy:static:copied\n"     // See oneCopy.
		cache    = "address_verify_map = proxy:raft:cache\n"
		override = "587 inet n - n - - smtpd -o proxymap_service_name=typo\n"
	)
	for name, test := range map[string]struct {
		mainCF   string
		masterCF string
		line     string
		impact   api.Impact
	}{
		"idle":            {mainCF: raftTable, masterCF: goodEntry, line: "configured; no lookup yet"},
		"no raft table":   {mainCF: "virtual_alias_maps = proxy:static:x", masterCF: wrongEntry, line: "uses no raft table"},
		"mirror":          {mainCF: mirror, masterCF: stockEntry, line: "uses no raft table; reads only mirrors"},
		"stock":           {mainCF: raftTable, masterCF: stockEntry, line: "not connected", impact: api.ImpactDeferred},
		"alias":           {mainCF: alias, masterCF: stockEntry, line: "not connected", impact: api.ImpactUnknown},
		"fallback copy":   {mainCF: copied, masterCF: wrongEntry, line: "not connected", impact: api.ImpactUnknown},
		"no proxywrite":   {mainCF: raftTable + cache, masterCF: goodEntry, line: "not connected", impact: api.ImpactUnknown},
		"one daemon":      {mainCF: raftTable, masterCF: goodEntry + override, line: "not connected", impact: api.ImpactDeferred},
		"no proxy:":       {mainCF: "virtual_alias_maps = raft:virtual", masterCF: goodEntry, line: "not connected", impact: api.ImpactDeferred},
		"mistyped proxy:": {mainCF: "virtual_alias_maps = prxy:raft:v", masterCF: goodEntry, line: "not connected", impact: api.ImpactDeferred},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t, test.mainCF, test.masterCF)
			r.want(test.line, test.impact)
			if test.impact != noWarning {
				r.stopPostfix()
				r.want("not running", noWarning)
			}
		})
	}
}

// TestMonitor_Lookups ensures that an instance is connected while its front end is attached, and counts only its own lookups.
func TestMonitor_Lookups(t *testing.T) {
	r := newRelay(t, raftTable, goodEntry)
	r.lookups = map[string]uint64{r.dir: 2, t.TempDir(): 10, "": 100}
	detach := r.attach()
	r.want("connected; 2 lookups", noWarning)
	detach()
	r.want("configured; 2 lookups", noWarning)
}

// TestMonitor_PendingReload ensures that a fault is reported before Postfix has loaded it, and that a diagnosis shows it too.
func TestMonitor_PendingReload(t *testing.T) {
	r := newRelay(t, raftTable, wrongEntry)
	detach := r.attach()
	r.want("connected only until its next reload", api.ImpactUnknown)
	detach()
	r.want("not connected", api.ImpactDeferred)

	instance, err := r.host.Open(t.Context())
	r.must(err)
	defer instance.Close()
	problems := instance.Config.Check(nil)
	if len(problems) < 2 || problems[1].Table != "proxy:raft:virtual" || !strings.Contains(problems[0].Hint, "--run-dir "+r.dir+"/run") {
		t.Errorf("the problems are %+v", problems)
	}
}

// TestMonitor_OtherAgent ensures that the instance of another agent gets no warning, even while that agent restarts.
func TestMonitor_OtherAgent(t *testing.T) {
	r := newRelay(t, raftTable, wrongEntry)
	other := r.listen("other/" + frontend.HandoffSocket)
	r.want("served by another agent", noWarning)
	other.Close()
	r.want("served by another agent; that agent is not running", noWarning)
}

// TestMonitor_OwnSocket ensures that a Postfix in another container, whose processes and sockets the agent cannot see, gets no warning.
func TestMonitor_OwnSocket(t *testing.T) {
	r := newRelay(t, raftTable+"proxymap_service_name = ../postraft/proxymap\n", stockEntry, "/sockets/proxymap")
	r.want("not connected", api.ImpactDeferred) // So far it runs on this host, where the socket is missing.
	r.stopPostfix()
	r.want("configured; no lookup yet", noWarning)
	r.lookups[""] = 1
	r.want("connected; 1 lookup since the agent started", noWarning)
}

// TestMonitor_UnusedCache ensures that the cache of postscreen(8) needs no connection unless master.cf runs that daemon.
func TestMonitor_UnusedCache(t *testing.T) {
	const (
		mainCF     = raftTable + "postscreen_cache_map = proxy:raft:screen\n"
		masterCF   = goodEntry + "proxywrite unix - - n - 1 proxymap\n"
		postscreen = "2525 inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd\n"
	)
	newRelay(t, mainCF, masterCF).want("configured", noWarning)
	newRelay(t, mainCF, masterCF+postscreen).want("not connected", api.ImpactUnknown)
}
