// Package agent is the long-running process on each mail host. It defines the settings of postraft.cf, and wires the core: the cluster
// node, the proxymap server for Postfix, and these packages below ops.
//
//	tables             plans operations on tables
//	api, client        the wire types of the HTTP API, and its Go client
//	internal/service   rights, the write path, reads, members and snapshots
//	internal/server    the HTTP API, the metrics and the health checks
//	internal/access    tokens, their rights, and the HTTPS certificate
//	internal/postfix   the snapshot of a Postfix instance, the editor of its files, and the catalog of uses
//	internal/board     what each node publishes about its own host
//	internal/autosave  automatic snapshots
//
// The file features.go adds the packages below internal/feature, as well as sourcesync and filewatch. The features rely on route, a model
// of Postfix's address handling, and on check, which finds problems with that model. Package adopt runs outside the agent.
package agent

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"postraft/cluster"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/access/apicert"
	"postraft/ops/internal/autosave"
	"postraft/ops/internal/board"
	"postraft/ops/internal/lastexit"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/internal/server"
	"postraft/ops/internal/server/monitor"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/ops/keyring"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// watchdogInterval is how often the agent reports to systemd's watchdog (WatchdogSec=).
const watchdogInterval = 2 * time.Second

// Options are the inputs of an agent that are not settings.
type Options struct {
	Version string    // of the program
	Stderr  io.Writer // receives the log

	// Terminal, if it is not nil, supplies the answer to a question that the agent prints on Stderr before a dangerous reset.
	Terminal io.Reader

	// Supervised makes a node that has left its cluster fail with api.Denied instead of api.Config.
	Supervised bool

	// WatchPoll overrides the intervals of all periodic checks. Only tests set it.
	WatchPoll time.Duration
}

// An agent is the core of one run of the node. When the node has to
// restart, Run replaces the whole agent without exiting the process.
type agent struct {
	options  Options
	settings *Settings
	logging  *logging
	log      *slog.Logger
	features extension

	current atomic.Pointer[Settings] // see currentSettings

	pastEvents   eventCounts     // of the earlier runs in this process
	previousExit lastexit.Record // of the previous process; zero if it has left no record

	// These exist before the node is open.
	warnings *task.Warnings
	budget   *budget.Budget
	monitor  *monitor.Server
	keyring  *keyring.Ring
	postfix  mta.Host

	// These are set by open. After a failed open, some are still zero.
	formatAtStart int // of the data directory
	node          tables.Node
	address       nodeAddress
	board         *board.Board
	relays        *site.Site
	service       *service.Service
	apiServer     *server.Server
	proxyLogin    *server.ProxyLogin  // nil unless it is configured
	certificate   apicert.Certificate // of the HTTPS API
	proxy         *proxy.Server
	handoff       net.Listener // accepts front ends
	frontEnds     *master.FrontEnds
	sockets       []*socketService
	instance      postcmd.Instance // what the own sockets know of Postfix
	autosave      *autosave.Saver  // nil if automatic snapshots are off
	stopBoard     func()           // set by serve

	serviceReadyCh chan struct{}     // closed once service is set
	reloadCh       chan chan<- error // receives requests to reload, each with a buffered channel for the result

	tasks    sync.WaitGroup // all goroutines of the agent
	failedCh chan error     // receives errors that stop or restart the agent
}

// Run runs an agent until ctx ends or its node has left the cluster. It reloads the configuration
// on SIGHUP. If it fails, it records the error in the run directory, for "postraft status".
func Run(ctx context.Context, settings *Settings, options Options) error {
	err := runWithRestarts(ctx, settings, options)
	settings.recordExit(err)
	return err
}

// runWithRestarts sets up the process, and replaces the agent whenever its node has to restart.
func runWithRestarts(ctx context.Context, settings *Settings, options Options) error {
	logging := newLogging(settings, options.Stderr)
	defer logging.close()
	log := logging.logger

	startedAs := os.Geteuid()
	if err := BecomeOwner(settings.Node.DataDir); err != nil {
		return err
	}
	if os.Geteuid() != startedAs {
		log.Info("running as the owner of the data directory", "uid", os.Geteuid(), "data_dir", settings.Node.DataDir)
	}
	settings.logWarnings(log)

	stopTuning := tuneCollector(settings.maxMemory)
	defer stopTuning()
	hangupCh := make(chan os.Signal, 1)
	signal.Notify(hangupCh, syscall.SIGHUP)
	defer signal.Stop(hangupCh)

	if settings.reset {
		if err := reset(settings.Node, options, log); err != nil {
			return err
		}
	}
	pastEvents := eventCounts{}
	for {
		a := newAgent(settings, options, logging)
		a.features = newFullAgent(a)
		a.pastEvents = pastEvents
		err := a.run(ctx, hangupCh)
		if !errors.Is(err, cluster.ErrRestart) || ctx.Err() != nil {
			return err
		}
		log.Warn("restarting the node", "reason", err)
		pastEvents = a.totalEvents()
	}
}

// newAgent returns an agent whose features the caller must set.
func newAgent(settings *Settings, options Options, logging *logging) *agent {
	log := logging.logger
	warnings := &task.Warnings{Logger: log}
	a := &agent{
		options:        options,
		settings:       settings,
		logging:        logging,
		log:            log,
		warnings:       warnings,
		monitor:        monitor.New(monitor.Config{Version: options.Version, Logger: log}),
		keyring:        settings.newKeyring(),
		serviceReadyCh: make(chan struct{}),
		reloadCh:       make(chan chan<- error),
		failedCh:       make(chan error, 1),
	}
	a.keyring.Logger = log
	a.postfix.PollInterval = options.WatchPoll
	a.budget = a.newBudget()
	a.current.Store(&Settings{reloadable: settings.reloadable})
	return a
}

// run opens the node, serves until the agent has to stop, and closes everything again.
func (a *agent) run(ctx context.Context, hangupCh <-chan os.Signal) error {
	// Serving outlives ctx, because stop first transfers the leadership.
	servingCtx, stopServing := context.WithCancel(context.Background())
	defer stopServing()

	// Opening the node can take long, and the health checks should say so meanwhile.
	a.tasks.Go(func() { a.serveMonitor(servingCtx) })
	if err := a.open(ctx); err != nil {
		stopServing()
		a.close()
		a.tasks.Wait()
		return err
	}
	a.takePreviousExit()
	a.serve(servingCtx)
	a.monitor.SetAgent(a)
	a.log.Info("agent started", "node", a.settings.Node.Name, "version", a.options.Version, "run_dir", a.settings.runDir)
	a.notifySystemd("READY=1")

	err := a.wait(ctx, hangupCh)
	if !errors.Is(err, cluster.ErrRestart) {
		a.notifySystemd("STOPPING=1")
		// A second signal now ends the process at once.
		signal.Reset(os.Interrupt, syscall.SIGTERM)
	}
	leave := a.settings.leaveOnStop && ctx.Err() != nil
	leaveErr := a.stop(stopServing, leave)
	if err != nil {
		return err
	}
	return leaveErr
}

// wait blocks until the agent has to stop. It returns nil if ctx has ended, or if the node has
// left the cluster.
func (a *agent) wait(ctx context.Context, hangupCh <-chan os.Signal) error {
	watchdog := time.NewTicker(watchdogInterval)
	defer watchdog.Stop()
	for {
		select {
		case <-watchdog.C:
			a.notifySystemd("WATCHDOG=1")
		case <-hangupCh:
			a.reload(ctx)
		case resultCh := <-a.reloadCh:
			a.reload(ctx)
			resultCh <- a.settings.reloadErr
		case <-ctx.Done():
			a.log.Info("agent stopping")
			return nil
		case <-a.node.Done():
			return a.nodeExitError()
		case err := <-a.failedCh:
			if errors.Is(err, cluster.ErrRestart) {
				return err
			}
			return api.Errorf(api.Internal, "%v", err)
		}
	}
}

// nodeExitError returns the agent's error for a node that has stopped on its own.
func (a *agent) nodeExitError() error {
	err := a.node.Err()
	switch {
	case err == nil:
		a.log.Info("agent stopping because its node has left the cluster")
		return nil
	case errors.Is(err, cluster.ErrRestart):
		return err
	case errors.Is(err, fsm.ErrUnreadable):
		return configError("%v; this is postraft %s", err, a.options.Version).Advise("install the version that the other relays run")
	case errors.Is(err, cluster.ErrRefused) && cluster.HasLeft(a.settings.Node.DataDir):
		return a.leftError(api.Internal)
	case errors.Is(err, cluster.ErrRefused):
		return a.conflictError(err)
	default:
		return api.Errorf(api.Internal, "the node has stopped: %v", err).Advise("see the log for details")
	}
}

// fail stops the agent with an error. Only the first error counts.
func (a *agent) fail(err error) {
	select {
	case a.failedCh <- err:
	default:
	}
}

// notifySystemd reports a state as sd_notify(3) does. It does nothing without NOTIFY_SOCKET.
func (a *agent) notifySystemd(state string) {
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
		a.log.Warn("cannot notify systemd", "err", err)
	}
}
