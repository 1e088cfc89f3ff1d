package agent

// This file starts an agent in two phases: open creates its parts, and serve runs them. Postfix reaches the agent through a front end,
// which is the process that master(8) starts in place of proxymap(8), or else through sockets of the agent's own.

import (
	"context"
	"path/filepath"
	"time"

	"postraft/cluster/board"
	"postraft/ops/agent/config"
	"postraft/ops/agent/internal/memory"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/agent/owner"
	"postraft/ops/agent/preflight"
	"postraft/ops/api"
	"postraft/ops/autosave"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/site"
	"postraft/ops/server"
	"postraft/ops/server/apicert"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

// catchUpTimeout is how long the agent lets Postfix wait for a node that is catching up. After
// that it accepts connections, and answers from stale tables until the node is ready.
const catchUpTimeout = time.Second

// open creates the parts of the agent, each from the earlier ones. It answers neither Postfix nor the API yet. The caller must call close,
// even after an error.
func (a *agent) open(ctx context.Context) error {
	if errs := preflight.StartErrors(a.fixed, a.options.Version); len(errs) > 0 {
		return errs[0]
	}
	if err := owner.MakeRunDir(a.fixed.RunDir); err != nil {
		return err
	}

	// The node locks the data directory, so a second agent fails here, before it touches a socket.
	if err := a.openNode(ctx); err != nil {
		return err
	}
	a.board = board.Open(a.node.Node, filepath.Join(a.fixed.Node.DataDir, board.FileName), a.log)
	a.relays = site.New(site.Config{
		Node:          a.node.Node,
		Board:         a.board,
		Postfix:       &a.postfix,
		Mirrors:       a.mirroredTables,
		ImportedFiles: func() []site.ImportedFile { return a.reloadable().ImportedFiles() },
	})
	a.features.attachNode()

	a.proxy = a.newProxy()
	serverConfig := a.features.newService(a.serviceConfig())
	a.service = serverConfig.Service
	a.autosave = a.newAutosave()
	autosave.Announce(a.board, autosave.Announcement{IsOn: a.autosave != nil})
	a.features.attachService()
	close(a.serviceReadyCh) // The questions of other nodes have been waiting for this.

	if err := a.openAPI(serverConfig); err != nil {
		return err
	}
	if err := a.openHandoff(); err != nil {
		return err
	}
	settings := a.socketSettings()
	instance, err := settings.PostfixInstance(ctx, settings.NewPostfixHost())
	if err != nil {
		return err
	}
	a.sockets = ownsockets.New(settings, instance, a.log)

	a.applyReloadable(instance)
	a.reportReload() // A reload may have failed before the node restarted.
	return nil
}

// serve starts all tasks of an open agent. They end with ctx, except for the board.
func (a *agent) serve(ctx context.Context) {
	boardCtx, stopBoard := context.WithCancel(context.WithoutCancel(ctx))
	a.stopBoard = stopBoard
	a.tasks.Go(func() { a.board.Run(boardCtx) })

	a.tasks.Go(func() { a.postfix.Run(ctx, a.warnings) })
	a.tasks.Go(func() { a.relays.Run(ctx) })
	a.tasks.Go(func() { a.service.KeepLogouts(ctx) })
	if a.autosave != nil {
		a.tasks.Go(func() { a.autosave.Run(ctx) })
	}
	for _, job := range a.features.jobs() {
		a.tasks.Go(func() { job(ctx) })
	}

	// Postfix is served once the node has caught up, or after catchUpTimeout.
	caughtUpCh := make(chan struct{})
	a.tasks.Go(func() {
		defer close(caughtUpCh)
		a.prepareForLookups(ctx)
	})
	a.startEssential(func() error {
		<-caughtUpCh
		return a.frontEnds.Run(ctx, a.handoff)
	})
	a.serveSockets(ctx, caughtUpCh)
	// Scripts start Postfix as soon as the status is good, so Postfix's sockets must exist before the API answers.
	a.startEssential(a.apiServer.Serve)

	// The agent runs without these if they fail, and keeps trying; see retry.go.
	a.serveRemoteAPI(ctx)
	a.maintainVersionFile(ctx)
	a.loadNodeCertificate(ctx)
	a.watchAddress(ctx)
	if a.fixed.Syslog {
		// The log connects by itself with its first line. This only reports a failure in the status.
		a.retryLoop(ctx, task.Failure{Setting: "syslog", Effect: "logging to standard error"}, a.logging.OpenSyslog)
	}
}

// newProxy returns the proxymap server, which has no sockets yet.
func (a *agent) newProxy() *proxy.Server {
	proxyConfig := proxy.Config{
		Tables:       proxyTables{node: a.node},
		NoSharing:    a.fixed.NoSharedAnswers,
		MaxMemory:    memory.RequestBuffers(a.fixed.MaxMemory),
		Logger:       a.log,
		PatternsFile: filepath.Join(a.fixed.RunDir, proxy.PatternsFile),
	}
	a.features.extendProxy(&proxyConfig)
	return proxy.New(proxyConfig)
}

// serviceConfig returns the configuration of the service behind the API, without the features.
func (a *agent) serviceConfig() service.Config {
	return service.Config{
		Node:   a.node.Node,
		Relays: a.relays,
		Logger: a.log,
		Status: a.Status,
		Budget: a.budget,
		Board:  a.board,
	}
}

// newAutosave returns the job for automatic snapshots, or nil if they are off.
func (a *agent) newAutosave() *autosave.Saver {
	if a.fixed.SnapshotDir == "" {
		return nil
	}
	return &autosave.Saver{
		Dir:      a.fixed.SnapshotDir,
		Every:    a.fixed.SnapshotEvery,
		Keep:     a.fixed.SnapshotKeep,
		Group:    a.fixed.SnapshotGroup,
		Source:   snapshotSource{node: a.node, service: a.service},
		Logger:   a.log,
		Warnings: a.warnings,
	}
}

// openAPI opens the admin socket.
func (a *agent) openAPI(serverConfig server.Config) error {
	a.certificate = a.fixed.APICertificate
	if !a.fixed.HasAPICertificate() {
		a.certificate = apicert.SelfSigned(a.fixed.Node.DataDir)
	}
	a.proxyLogin = a.fixed.ProxyLogin()
	serverConfig.Proxy = a.proxyLogin
	serverConfig.SocketPath = filepath.Join(a.fixed.RunDir, api.AdminSocket)
	apiServer, err := server.Listen(serverConfig)
	if err != nil {
		return owner.DirectoryError(a.fixed.RunDir, err)
	}
	a.apiServer = apiServer
	return nil
}

// openHandoff opens the socket on which the front ends pass their listening sockets to the agent.
func (a *agent) openHandoff() error {
	a.frontEnds = &master.FrontEnds{
		Logger: a.log,
		Ready:  a.features.canEndStandby,
		Serve: func(ctx context.Context, frontEnd *master.FrontEnd) {
			a.postfix.AddFrontEnd(frontEnd)
			a.features.prepareFrontEnd(ctx, frontEnd)
			a.proxy.ServeFrontEnd(ctx, frontEnd)
		},
	}

	// Every user may connect, because a front end that has dropped its privileges waits here for
	// the agent. Listening sockets are only accepted from root.
	handoff, err := fsutil.ListenUnix(filepath.Join(a.fixed.RunDir, frontend.HandoffSocket), 0o666)
	if err != nil {
		return config.Errorf("listen for front ends: %v", err)
	}
	a.handoff = handoff
	return nil
}

// prepareForLookups waits until the node has caught up, and the features are ready for the agent's own sockets. It gives up after
// catchUpTimeout.
func (a *agent) prepareForLookups(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := a.node.WaitReady(ctx); err != nil {
		a.logWaiting()
	}
	if len(a.fixed.ProxymapSockets) > 0 {
		a.features.prepareOwnSockets(ctx)
	}
}

func (a *agent) logWaiting() {
	status := a.node.Status()
	if status.Waiting.Text == "" || status.Rejoins {
		a.log.Info("waiting to catch up with the cluster")
		return
	}
	a.log.Info("waiting for a cluster", "reason", status.Waiting.Text, "advice", status.Waiting.Advice)
}

// startEssential runs a task whose failure stops the agent.
func (a *agent) startEssential(run func() error) {
	a.tasks.Go(func() {
		if err := run(); err != nil {
			a.fail(err)
		}
	})
}

// proxyTables gives the proxymap server access to the tables of a node.
type proxyTables struct {
	node tables.Node
}

// Table implements proxy.Tables.
func (t proxyTables) Table(name string) proxy.Table {
	return t.node.ProxymapTable(name)
}
