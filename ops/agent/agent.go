// Package agent is the long-lived process on each mail host. It puts the other packages together: the node with its tables,
// the proxymap server for Postfix, the sockets of the front ends and of operators, metrics, and what the agent does by itself,
// such as automatic snapshots.
package agent

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/mirror"
	"postraft/ops/internal/task"
	"postraft/ops/internal/autosave"
	"postraft/ops/internal/apicert"
	"postraft/ops/internal/postfix"
	"postraft/ops/internal/fsutil"
	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/fsm"
	"postraft/ops/keyring"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

const (
	// StopTimeout limits a clean stop as a whole, besides the leave_timeout of an agent with leave_on_stop. Each step also has a limit of its own.
	StopTimeout = 4800 * time.Millisecond

	// readyTimeout is how long a new node may catch up before the agent accepts connections of Postfix. After that,
	// lookups get RETRY until the node has caught up.
	readyTimeout = time.Second

	// watchdogInterval is how often the agent reports to systemd, which kills an agent that does not (WatchdogSec=).
	watchdogInterval = 10 * time.Second

	handoffSocket = "handoff.sock"
)

// Options are what an agent has to know besides its settings.
type Options struct {
	Version    string        // of the program
	Stderr     io.Writer     // for the log
	Supervised bool          // a node that has left its cluster fails with api.Denied instead of api.Config
	WatchPoll  time.Duration // interval between checks of watched files, of sources and in keep; only tests set it
}

// An agent is one run of the node with all that serves it. Run starts another one in the same process when the node must
// start again.
type agent struct {
	Options
	settings *Settings
	level    *slog.LevelVar
	log      *slog.Logger
	syslog   *syslogWriter // nil if the log goes to standard error

	node          tables.Node
	ring          *keyring.Ring
	address       nodeAddress
	web           *watch.Server // metrics and the status page
	admin         *ops.Server
	certificate   apicert.Certificate // of the API for other hosts
	handoff       net.Listener    // accepts front ends
	frontEnds     *master.FrontEnds
	proxy         *proxy.Server
	instance      proxy.Instance // what postconf(1) has said last
	postfix       postfix.Host
	services      []*socketService
	autoSnapshots *autosave.Saver // nil if switched off
	mirrors       []*mirror.Mirror
	sources       *ops.Sources
	background    []func(context.Context) // what the agent does by itself, such as mirrors
	warnings      *task.Warnings           // of background, and of what keep does

	tasks  sync.WaitGroup
	failed chan error // errors of tasks that should never end by themselves
}

// Run runs an agent until ctx ends or its node has left the cluster.
func Run(ctx context.Context, s *Settings, o Options) error {
	level := &slog.LevelVar{}
	level.Set(s.logLevel)
	log, syslog := newLogger(s, level, o.Stderr)
	defer syslog.close()
	before := os.Geteuid()
	if err := BecomeOwner(s.Node.DataDir); err != nil {
		return err
	}
	if uid := os.Geteuid(); uid != before {
		log.Info("agent runs as the owner of its data directory", "uid", uid, "data_dir", s.Node.DataDir)
	}
	for _, w := range s.warnings {
		log.Warn("configuration", "warning", w)
	}
	stopTuning := tuneCollector()
	defer stopTuning()
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	if s.reset {
		if err := store.Dir(s.Node.DataDir).Discard(api.ResetMarkPrefix + "--reset"); err != nil {
			return configError("%v", err)
		}
	}
	for {
		g := &agent{Options: o, settings: s, level: level, log: log, syslog: syslog, failed: make(chan error, 8),
			warnings: &task.Warnings{Logger: log}, web: watch.New(watch.Config{Version: o.Version, Logger: log})}
		g.sources = &ops.Sources{List: s.sourceTables(), Logger: log, Warnings: g.warnings, CompareEvery: o.WatchPoll,
			ConfigDir: s.postfixConfig}
		g.ring = &keyring.Ring{File: s.secretFile, Logger: log}
		err := g.run(ctx, hup)
		if !errors.Is(err, cluster.ErrRestart) || ctx.Err() != nil {
			return err
		}
		log.Warn("agent starts its node again", "reason", err)
	}
}

// run opens the node, serves until it must stop, and closes it.
func (g *agent) run(ctx context.Context, hup <-chan os.Signal) error {
	serving, stopServing := context.WithCancel(context.Background())
	defer stopServing()
	g.tasks.Go(func() { g.serveWeb(serving) }) // before the node is open, as that can take time
	if err := g.open(ctx); err != nil {
		stopServing()
		g.close()
		g.tasks.Wait()
		return err
	}
	g.serve(serving)
	g.web.SetAgent(g)
	g.log.Info("agent runs", "node", g.settings.Node.Name, "version", g.Version, "run_dir", g.settings.runDir)
	g.notify("READY=1")
	err := g.wait(ctx, hup)
	if !errors.Is(err, cluster.ErrRestart) {
		g.notify("STOPPING=1")
		signal.Reset(os.Interrupt, syscall.SIGTERM) // a second signal ends the process at once
	}
	leaveErr := g.stop(stopServing, g.settings.leaveOnStop && ctx.Err() != nil)
	if err != nil {
		return err
	}
	return leaveErr
}

// open starts the node and opens all sockets. It accepts no connections yet.
func (g *agent) open(ctx context.Context) (err error) {
	s := g.settings
	if _, err := keyring.ReadFile(s.secretFile); err != nil {
		return configError("%v", err)
	}
	if err := makeRunDir(s.runDir); err != nil {
		return err
	}
	g.proxy = proxy.New(proxy.Config{Tables: proxyTables{&g.node}, Logger: g.log,
		PatternsFile: filepath.Join(s.runDir, proxy.PatternsFile)})
	if err := g.openNode(ctx); err != nil {
		return err
	}
	for _, w := range s.mirrors {
		m := &mirror.Mirror{Table: w.table, Target: w.target, Node: mirror.NodeSource{Node: g.node}, Logger: g.log, Warnings: g.warnings,
			ConfigDir: s.postfixConfig, Aliases: w.aliases}
		g.mirrors, g.background = append(g.mirrors, m), append(g.background, m.Run)
	}
	for _, f := range s.watchFiles {
		g.background = append(g.background, g.newFileWatch(f).Run)
	}
	if s.snapshotDir != "" {
		g.autoSnapshots = &autosave.Saver{Dir: s.snapshotDir, Every: s.snapshotEvery, Keep: s.snapshotKeep, Source: g.node,
			Logger: g.log, Warnings: g.warnings}
		g.background = append(g.background, g.autoSnapshots.Run)
	}
	g.certificate = cmp.Or(s.apiCertificate, apicert.SelfSigned(s.Node.DataDir))
	if g.admin, err = ops.Listen(ops.ServerConfig{Path: filepath.Join(s.runDir, api.AdminSocket), Node: g.node, Status: g.Status,
		Sources: g.sources, Postfix: &g.postfix, Logger: g.log}); err != nil {
		return directoryError(s.runDir, err)
	}
	// Every user may connect, because a front end that has given up root waits here for the agent. Sockets are accepted
	// from root only.
	g.frontEnds = &master.FrontEnds{Logger: g.log, Serve: func(ctx context.Context, front *master.FrontEnd) {
		g.postfix.AddFrontEnd(front)
		g.proxy.ServeFrontEnd(ctx, front)
	}}
	if g.handoff, err = fsutil.ListenUnix(filepath.Join(s.runDir, handoffSocket), 0o666); err != nil {
		return configError("listen for front ends: %v", err)
	}
	instance, err := s.askPostfix(ctx)
	if err != nil {
		return err
	}
	g.services = []*socketService{newSocketService(s, instance, "proxymap", s.passthroughRead, s.proxymapSockets),
		newSocketService(s, instance, "proxywrite", s.passthroughWrite, s.proxywriteSockets)}
	g.configure(s, instance)
	return nil
}

// configure applies the settings that can change at run time. instance is empty if postconf(1) has failed, for example because
// somebody edits main.cf. Then its former answer counts.
func (g *agent) configure(s *Settings, instance proxy.Instance) {
	g.instance = cmp.Or(instance, g.instance)
	aliases, _ := s.proxyAliases() // Load has checked them
	g.level.Set(s.logLevel)
	g.proxy.SetAliases(aliases)
	g.postfix.Configure(postfix.Settings{ConfigDir: s.postfixConfig, Stock: g.settings.passthroughRead, Aliases: aliases})
	g.approveTables(s)
}

// serve starts all tasks. They end with ctx.
func (g *agent) serve(ctx context.Context) {
	for _, run := range g.background {
		g.tasks.Go(func() { run(ctx) })
	}
	g.tasks.Go(func() { g.sources.Run(ctx, g.node) })
	g.startTask(g.admin.Serve)
	starting, started := context.WithTimeout(ctx, readyTimeout)
	g.tasks.Go(func() {
		defer started()
		if err := g.node.WaitReady(starting); err != nil {
			g.log.Info("lookups are deferred until this node has caught up", "err", err)
		}
	})
	g.startTask(func() error {
		<-starting.Done()
		return g.frontEnds.Run(ctx, g.handoff)
	})
	g.serveSockets(ctx, starting)
	g.serveAPI(ctx)
	g.keepVersion(ctx)
	g.keepCertificate(ctx)
	g.keepAddress(ctx)
	if g.syslog != nil {
		g.keep(ctx, "syslog: the log goes to standard error", g.syslog.open)
	}
}

// startTask runs a task. If the task returns an error, the agent stops.
func (g *agent) startTask(f func() error) {
	g.tasks.Go(func() {
		if err := f(); err != nil {
			g.failed <- err
		}
	})
}

// wait returns when the agent must stop. The error is nil after a signal, or when the node has left the cluster.
func (g *agent) wait(ctx context.Context, hup <-chan os.Signal) error {
	watchdog := time.NewTicker(watchdogInterval)
	defer watchdog.Stop()
	for {
		select {
		case <-watchdog.C:
			g.notify("WATCHDOG=1")
		case <-ctx.Done():
			g.log.Info("agent stops")
			return nil
		case <-g.node.Done():
			switch err := g.node.Err(); {
			case errors.Is(err, cluster.ErrRestart):
				return err
			case errors.Is(err, fsm.ErrUnreadable):
				return configError("%v; this is postraft %s", err, g.Version).Advise("install the version that the other relays run")
			case err != nil:
				return api.Errorf(api.Internal, "the node has ended: %v", err).Advise("the log says more")
			}
			g.log.Info("agent stops: its node has left the cluster")
			return nil
		case err := <-g.failed:
			if errors.Is(err, cluster.ErrRestart) {
				return err
			}
			return api.Errorf(api.Internal, "%v", err)
		case <-hup:
			if err := g.ring.Reload(g.node.Node); err != nil { // before the configuration, which may have errors: a new secret may be urgent
				g.log.Error("secret file or certificates not reloaded", "err", err)
			}
			if err := g.reload(ctx); err != nil {
				g.log.Error("configuration not taken over", "err", err)
			}
		}
	}
}

// reload reads the configuration again, and applies the settings that can change at run time.
func (g *agent) reload(ctx context.Context) error {
	next, err := g.settings.reload()
	if err != nil {
		return err
	}
	for _, w := range next.warnings {
		g.log.Warn("configuration", "warning", w)
	}
	instance, err := next.askPostfix(ctx)
	if err != nil {
		return err
	}
	g.configure(next, instance)
	if names := g.settings.needRestart(next); len(names) > 0 {
		g.log.Warn("changed settings wait for a restart of the agent", "settings", names)
	}
	g.settings.reloadable = next.reloadable // also applies if the agent starts its node again
	g.log.Info("configuration read again")
	return nil
}

// stop ends all tasks and the node. The order keeps requests from failing:
//  1. Transfer leadership, while lookups are still answered.
//  2. Stop serving; running writes are answered first.
//  3. Leave the cluster, if leave is set, and close the node.
//
// It returns an error if the node should have left and has not.
func (g *agent) stop(stopServing func(), leave bool) error {
	timeout := StopTimeout
	if leave {
		timeout += g.settings.leaveTimeout
	}
	done := make(chan struct{})
	left := make(chan error, 1)
	go func() { // the select below waits for it; if it takes too long, the process exits
		defer close(done)
		if !leave { // A leaving leader chooses its successor later, when it knows which voters stay.
			withTimeout(time.Second, g.handOver) // close tries again
		}
		stopServing()
		if err := withTimeout(time.Second, g.admin.Shutdown); err != nil {
			g.log.Warn("requests of operators were interrupted", "err", err)
		}
		withTimeout(200*time.Millisecond, g.web.Shutdown)
		if leave {
			left <- g.leaveCluster()
		}
		closing := time.AfterFunc(time.Second, g.node.Close) // ends writes that wait for a leader
		g.tasks.Wait()
		closing.Stop()
		g.close()
	}()
	select {
	case <-done:
	case <-time.After(timeout): // safe: even after kill -9 no write is lost that was answered OK
		g.log.Warn("clean stop takes too long, agent exits now", "after", timeout)
	}
	if !leave {
		return nil
	}
	select {
	case err := <-left:
		return err
	default:
		return api.Errorf(api.Retry, "the agent did not stop in time, and its node may still be a member")
	}
}

// handOver transfers the leadership, if this node has it and another one can take it.
func (g *agent) handOver(ctx context.Context) error {
	if s := g.node.Status(); s.State != "leader" || len(s.Voters) < 2 {
		return nil
	}
	return g.node.TransferLeader(ctx, "")
}

func withTimeout(d time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return f(ctx)
}

// close closes what open has opened.
func (g *agent) close() {
	for _, svc := range g.services {
		svc.close()
	}
	if g.handoff != nil {
		g.handoff.Close()
	}
	withTimeout(200*time.Millisecond, g.web.Shutdown) // interrupts requests that take longer
	if g.admin != nil {
		withTimeout(time.Second, g.admin.Shutdown)
	}
	if g.node.Node != nil {
		if err := withTimeout(3*time.Second, g.handOver); err != nil {
			g.log.Warn("leadership not handed over", "err", err)
		}
		g.node.Close()
	}
	if g.frontEnds != nil {
		g.frontEnds.Close() // last, because then the front ends look for the next agent
	}
}

// proxyTables gives the proxymap server access to the tables of a node. The node must be open when the server accepts the first
// connection.
type proxyTables struct{ node *tables.Node }

func (s proxyTables) Table(name string) proxy.Table { return s.node.Table(name, fsm.WayProxywrite) }

// notify sends a state to systemd as sd_notify(3) does. Without NOTIFY_SOCKET it does nothing.
func (g *agent) notify(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	conn, err := net.Dial("unixgram", path)
	if err == nil {
		_, err = conn.Write([]byte(state))
		conn.Close()
	}
	if err != nil {
		g.log.Warn("cannot notify systemd", "err", err)
	}
}
