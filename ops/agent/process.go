package agent

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"postraft/cluster"
	"postraft/ops/agent/config"
	"postraft/ops/agent/datadir"
	"postraft/ops/agent/internal/memory"
	"postraft/ops/agent/logging"
	"postraft/ops/agent/owner"
	"postraft/ops/host/lastexit"
)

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

// A process has what outlives a restart of the node. A node restarts, for example, when the address of its host has changed.
type process struct {
	options Options
	fixed   *config.Fixed   // the settings that a reload does not change
	current *config.Current // the others; see reloadable
	logging *logging.Log
	log     *slog.Logger

	reloadErr error // why the last reload failed

	lifetime lastexit.Run // lets the next process find out whether this one was killed
}

// Run runs an agent until ctx ends or its node has left the cluster. It reloads the configuration
// on SIGHUP. If it fails, it records the error in the run directory, for "postraft status".
func Run(ctx context.Context, settings *config.Settings, options Options) error {
	err := runProcess(ctx, settings, options)
	recordExit(settings.Fixed(), err)
	return err
}

// runProcess takes the steps that happen once in each process, and then runs the node.
func runProcess(ctx context.Context, settings *config.Settings, options Options) error {
	p := newProcess(settings, options)
	defer p.logging.Close()

	startedAs := os.Geteuid()
	if err := owner.Become(p.fixed.Node.DataDir); err != nil {
		return err
	}
	if os.Geteuid() != startedAs {
		p.log.Info("running as the owner of the data directory", "uid", os.Geteuid(), "data_dir", p.fixed.Node.DataDir)
	}
	settings.LogWarnings(p.log)

	stopTuning := memory.TuneCollector(p.fixed.MaxMemory)
	defer stopTuning()
	hangupCh := make(chan os.Signal, 1)
	signal.Notify(hangupCh, syscall.SIGHUP)
	defer signal.Stop(hangupCh)

	if p.fixed.Reset {
		terminal := datadir.Terminal{Input: options.Terminal, Output: options.Stderr}
		if err := datadir.Reset(p.fixed.Node, terminal, p.log); err != nil {
			return err
		}
	}

	// A memory limit can kill the agent while it loads its tables, so the mark comes first if the run directory is usable already.
	if mayRecordExit(p.fixed) {
		p.markRunning()
	}
	err := p.runWithRestarts(ctx, hangupCh, newFeatures)
	p.lifetime.End()
	return err
}

// newProcess opens the log, which the caller must close.
func newProcess(settings *config.Settings, options Options) *process {
	log := logging.New(settings, options.Stderr)
	return &process{
		options: options,
		fixed:   settings.Fixed(),
		current: config.NewCurrent(settings),
		logging: log,
		log:     log.Logger,
	}
}

// runWithRestarts runs an agent, and replaces it with a new one whenever its node has to restart. extend creates the features of each.
func (p *process) runWithRestarts(ctx context.Context, hangupCh <-chan os.Signal, extend func(*agent) extension) error {
	pastEvents := eventCounts{}
	for {
		a := newAgent(p)
		a.pastEvents = pastEvents
		a.features = extend(a)
		err := a.run(ctx, hangupCh)
		if !errors.Is(err, cluster.ErrRestart) || ctx.Err() != nil {
			return err
		}
		p.log.Warn("restarting the node", "reason", err)
		pastEvents = a.totalEvents()
	}
}

// reloadable returns the reloadable settings that are in effect. Any goroutine may call it, but none may modify the result.
func (p *process) reloadable() *config.Reloadable {
	return p.current.Reloadable()
}

// notifySystemd reports a state as sd_notify(3) does. It does nothing without NOTIFY_SOCKET.
func (p *process) notifySystemd(state string) {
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
		p.log.Warn("cannot notify systemd", "err", err)
	}
}
