package agent

import (
	"context"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/server"
	"postraft/ops/internal/service"
	"postraft/proxy"
	"postraft/proxy/master"
)

// An extension is all that the core of the agent knows of the features; see features.go. Its methods are listed in the order of their
// first calls.
type extension interface {
	// extendProxy and extendNode complete the configurations of the proxymap server and of the node, neither of which exists yet.
	extendProxy(config *proxy.Config)
	extendNode(config *cluster.Config)

	// openService completes the configuration of the service, and builds it. The result also has the routes of the features.
	openService(config service.Config) server.Config

	// configure acts on agent.currentSettings, at the start and after each reload. It completes the settings for reading Postfix's files.
	configure(postfix *mta.Settings)

	// jobs returns the background jobs, each of which runs until its context ends.
	jobs() []func(context.Context)

	// prepareOwnSockets and prepareFrontEnd return when the agent may answer the lookups that arrive that way.
	prepareOwnSockets(ctx context.Context)
	prepareFrontEnd(ctx context.Context, frontEnd *master.FrontEnd)

	// canEndStandby reports whether the agent should take the sockets from a front end that answers by itself.
	canEndStandby() bool

	// These describe the features, and are called concurrently. The warnings follow those of the jobs, and addStatus comes last.
	featureWarnings() []api.Warning
	addStatus(status *api.Status)
	tableUses(node, table string) []api.TableUse

	// finish is called after the jobs have ended and the node has been closed.
	finish()
}
