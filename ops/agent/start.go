package agent

import (
	"context"
	"path/filepath"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/access/apicert"
	"postraft/ops/internal/autosave"
	"postraft/ops/internal/board"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/internal/server"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/proxy"
	"postraft/proxy/master"
)

const (
	// catchUpTimeout is how long the agent lets Postfix wait for a node that is catching up. After
	// that it accepts connections, and answers from stale tables until the node is ready.
	catchUpTimeout = time.Second

	// handoffSocket is the socket in the run directory to which the front ends connect.
	handoffSocket = "handoff.sock"

	// boardFile in the data directory has what the nodes have published about themselves.
	boardFile = "board.json"
)

// open starts the node and opens the sockets in the run directory. It accepts no connections yet.
// The caller must call close, even after an error.
func (a *agent) open(ctx context.Context) error {
	if errs := a.settings.startErrors(a.options.Version); len(errs) > 0 {
		return errs[0]
	}
	if err := makeRunDir(a.settings.runDir); err != nil {
		return err
	}

	// The node asks the proxymap server for its counts, so the server must exist first.
	proxyConfig := proxy.Config{
		Tables:       proxyTables{agent: a},
		NoSharing:    a.settings.noSharedAnswers,
		Logger:       a.log,
		PatternsFile: filepath.Join(a.settings.runDir, proxy.PatternsFile),
	}
	a.features.extendProxy(&proxyConfig)
	a.proxy = proxy.New(proxyConfig)
	if err := a.openNode(ctx); err != nil {
		return err
	}
	a.board = board.Open(a.node.Node, filepath.Join(a.settings.Node.DataDir, boardFile), a.log)
	a.relays = site.New(site.Config{Node: a.node.Node, Board: a.board, Postfix: &a.postfix, Mirrors: a.mirroredTables})
	serverConfig := a.features.openService(service.Config{
		Node:   a.node.Node,
		Relays: a.relays,
		Logger: a.log,
		Status: a.Status,
		Budget: a.budget,
		Board:  a.board,
	})
	a.service = serverConfig.Service
	close(a.serviceReadyCh)

	a.reportReload()
	a.autosave = a.newAutosave()
	if err := a.openAPI(serverConfig); err != nil {
		return err
	}
	return a.openProxymap(ctx)
}

// newAutosave returns the job for automatic snapshots, or nil if they are off.
func (a *agent) newAutosave() *autosave.Saver {
	if a.settings.snapshotDir == "" {
		return nil
	}
	return &autosave.Saver{
		Dir:      a.settings.snapshotDir,
		Every:    a.settings.snapshotEvery,
		Keep:     a.settings.snapshotKeep,
		Group:    a.settings.snapshotGroup,
		Source:   snapshotSource{node: a.node, service: a.service},
		Logger:   a.log,
		Warnings: a.warnings,
	}
}

// openAPI opens the admin socket.
func (a *agent) openAPI(config server.Config) error {
	a.certificate = a.settings.apiCertificate
	if !a.settings.hasAPICertificate() {
		a.certificate = apicert.SelfSigned(a.settings.Node.DataDir)
	}
	a.proxyLogin = a.settings.proxyLogin()
	config.Proxy = a.proxyLogin
	config.SocketPath = filepath.Join(a.settings.runDir, api.AdminSocket)
	apiServer, err := server.Listen(config)
	if err != nil {
		return directoryError(a.settings.runDir, err)
	}
	a.apiServer = apiServer
	return nil
}

// openProxymap opens the socket for the front ends, and configures the proxymap server.
func (a *agent) openProxymap(ctx context.Context) error {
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
	handoff, err := fsutil.ListenUnix(filepath.Join(a.settings.runDir, handoffSocket), 0o666)
	if err != nil {
		return configError("listen for front ends: %v", err)
	}
	a.handoff = handoff

	instance, err := a.settings.postfixInstance(ctx, a.settings.newPostfixHost())
	if err != nil {
		return err
	}
	for _, sockets := range a.settings.socketSettings() {
		a.sockets = append(a.sockets, newSocketService(sockets, instance, a.settings.mailVersion))
	}
	a.applyReloadable(a.settings, instance)
	return nil
}

// serve starts all tasks of an open agent. They end with ctx, except for the board.
func (a *agent) serve(ctx context.Context) {
	boardCtx, stopBoard := context.WithCancel(context.WithoutCancel(ctx))
	a.stopBoard = stopBoard
	a.tasks.Go(func() { a.board.Run(boardCtx) })

	a.tasks.Go(func() { a.postfix.Run(ctx, a.warnings) })
	a.tasks.Go(func() { a.relays.Run(ctx) })
	if a.autosave != nil {
		a.tasks.Go(func() { a.autosave.Run(ctx) })
	}
	for _, job := range a.features.jobs() {
		a.tasks.Go(func() { job(ctx) })
	}

	caughtUpCh := a.waitForCatchUp(ctx)
	a.startEssential(func() error {
		<-caughtUpCh
		return a.frontEnds.Run(ctx, a.handoff)
	})
	a.serveSockets(ctx, caughtUpCh)
	// Scripts start Postfix as soon as the status is good, so Postfix's sockets must exist before the API answers.
	a.startEssential(a.apiServer.Serve)

	a.serveRemoteAPI(ctx)
	a.maintainVersionFile(ctx)
	a.loadNodeCertificate(ctx)
	a.watchAddress(ctx)
	if a.logging.syslog != nil {
		a.retryLoop(ctx, task.Failure{Setting: "syslog", Effect: "logging to standard error"}, a.logging.syslog.open)
	}
}

// waitForCatchUp returns a channel that is closed when the node is ready, or after catchUpTimeout.
func (a *agent) waitForCatchUp(ctx context.Context) <-chan struct{} {
	doneCh := make(chan struct{})
	a.tasks.Go(func() {
		defer close(doneCh)
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		if err := a.node.WaitReady(ctx); err != nil {
			a.logWaiting()
		}
		if len(a.settings.proxymapSockets) > 0 {
			a.features.prepareOwnSockets(ctx)
		}
	})
	return doneCh
}

// logWaiting logs what a node that is not ready is waiting for.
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

// proxyTables gives the proxymap server access to the tables of a node. The node must be open
// before the server accepts its first connection.
type proxyTables struct {
	agent *agent
}

// Table implements proxy.Tables.
func (t proxyTables) Table(name string) proxy.Table {
	return t.agent.node.ProxymapTable(name)
}
