package agent

import (
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/nodestatus"
	"postraft/dict/budget"
	"postraft/ops/agent/datadir"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/internal/memory"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/api"
	"postraft/ops/autosave"
	"postraft/ops/host/lastexit"
	"postraft/ops/host/task"
	"postraft/ops/keyring"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/server"
	"postraft/ops/server/apicert"
	"postraft/ops/server/monitor"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// watchdogInterval is how often the agent reports to systemd's watchdog (WatchdogSec=).
const watchdogInterval = 2 * time.Second

// An agent is the core of one run of the node. When the node has to restart, the process replaces the whole agent.
type agent struct {
	*process
	features extension

	pastEvents   eventCounts     // of the earlier runs in this process
	previousExit lastexit.Record // of the previous process; zero if it has left no record

	// These exist before the node is open.
	warnings *task.Warnings
	budget   *budget.Budget  // must not be used until the node is open; nil if there is no limit
	monitor  *monitor.Server // serves the metrics and the health checks
	keyring  *keyring.Ring
	postfix  mta.Host // reads the configuration of this host's Postfix instances

	// These are set by open, in this order. After a failed open, some are still zero.
	dataAtStart datadir.Version
	advertised  address.Advertised
	node        tables.Node
	board       *board.Board // exchanges facts about the hosts, outside the Raft log
	relays      *site.Site   // knows the Postfix instances of all hosts
	proxy       *proxy.Server
	service     *service.Service
	autosave    *autosave.Saver     // nil if automatic snapshots are off
	certificate apicert.Certificate // of the HTTPS API
	proxyLogin  *server.ProxyLogin  // logins through an HTTP reverse proxy; nil unless that is configured
	apiServer   *server.Server
	frontEnds   *master.FrontEnds
	handoff     net.Listener // accepts front ends
	sockets     *ownsockets.Sockets

	serviceReadyCh chan struct{}     // closed once the service and all features exist
	reloadCh       chan chan<- error // receives requests to reload, each with a buffered channel for the result

	tasks     sync.WaitGroup // all goroutines of the agent
	stopBoard func()         // set by serve
	failedCh  chan error     // receives errors that stop or restart the agent
}

// newAgent returns an agent whose features the caller must set.
func newAgent(p *process) *agent {
	a := &agent{
		process:        p,
		warnings:       &task.Warnings{Logger: p.log},
		monitor:        monitor.New(monitor.Config{Version: p.options.Version, Logger: p.log}),
		keyring:        p.fixed.NewKeyring(),
		serviceReadyCh: make(chan struct{}),
		reloadCh:       make(chan chan<- error),
		failedCh:       make(chan error, 1),
	}
	a.keyring.Logger = p.log
	a.postfix.PollInterval = p.options.WatchPoll
	a.budget = memory.NewBudget(p.fixed.MaxMemory, func() nodestatus.TableMemory { return a.node.TableMemory() })
	return a
}

// run opens the node, serves until the agent has to stop, and closes everything again.
func (a *agent) run(ctx context.Context, hangupCh <-chan os.Signal) error {
	ctx = postcmd.WithCache(ctx)

	// Serving outlives ctx, because stop first transfers the leadership.
	servingCtx, stopServing := context.WithCancel(context.WithoutCancel(ctx))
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
	a.markRunning()
	a.serve(servingCtx)
	a.monitor.SetAgent(a)
	a.log.Info("agent started", "node", a.fixed.Node.Name, "version", a.options.Version, "run_dir", a.fixed.RunDir)
	a.notifySystemd("READY=1")

	err := a.wait(ctx, hangupCh)
	if !errors.Is(err, cluster.ErrRestart) {
		a.notifySystemd("STOPPING=1")
		// A second signal now ends the process at once.
		signal.Reset(os.Interrupt, syscall.SIGTERM)
	}
	leave := a.fixed.LeaveOnStop && ctx.Err() != nil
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
			resultCh <- a.reloadErr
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

// fail stops the agent with an error. Only the first error counts.
func (a *agent) fail(err error) {
	select {
	case a.failedCh <- err:
	default:
	}
}
