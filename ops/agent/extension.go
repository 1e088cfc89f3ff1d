package agent

import (
	"context"
	"time"

	"postraft/cluster"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/server"
	"postraft/ops/service"
	"postraft/proxy"
	"postraft/proxy/master"
)

// An extension is the interface through which the core of the agent calls the features, such as mirrors and bans; see features.go.
type extension interface {
	startHooks
	servingHooks
	statusHooks
}

// startHooks are called in this order while the agent starts. Each may use what the core has built from the previous ones.
type startHooks interface {
	// extendNode completes the configuration of the node. Other nodes may call the handlers in it before attachService has run.
	extendNode(nodeConfig *cluster.Config)

	// attachNode creates the features that need the open node.
	attachNode()

	// extendProxy completes the configuration of the proxymap server.
	extendProxy(proxyConfig *proxy.Config)

	// newService builds the service on the open node. It returns the configuration of an HTTP server for it, with the features' routes.
	newService(serviceConfig service.Config) server.Config

	// attachService creates the features that need the service or the proxymap server.
	attachService()

	// configure puts the reloadable settings into effect, and completes the settings with which the core then reads Postfix's files. It is
	// the only one of these hooks that is called again, after each reload.
	configure(settings *config.Reloadable, postfix *mta.Settings)

	// jobs returns the background jobs. The core runs each in a goroutine, and ends its context to stop it.
	jobs() []func(context.Context)
}

// servingHooks decide when the agent begins to answer lookups, and may be called concurrently. Postfix connects either to a socket of the
// agent, or to a front end, which is the process that master(8) starts in place of proxymap(8) and that passes its sockets to the agent.
type servingHooks interface {
	// prepareOwnSockets blocks until the agent may answer on its own sockets.
	prepareOwnSockets(ctx context.Context)

	// prepareFrontEnd blocks until the agent may answer on the sockets of a front end that has just connected.
	prepareFrontEnd(ctx context.Context, frontEnd *master.FrontEnd)

	// canEndStandby reports whether the agent is ready to take over from a front end in standby, which answers from a copy of the tables.
	canEndStandby() bool
}

// statusHooks describe the features, and are called concurrently.
type statusHooks interface {
	// featureWarnings returns warnings for the status, in addition to those that the jobs have reported.
	featureWarnings() []api.Warning

	// addStatus completes a status that already has all warnings of the core and of featureWarnings.
	addStatus(status *api.Status)

	// hasRestartedSMTPD reports whether every smtpd(8) of the Postfix in configDir has been made to exit after a time.
	hasRestartedSMTPD(configDir string, after time.Time) bool

	// tableUses returns the uses of a raft table on this relay that only the features know of. node is the name of this node.
	tableUses(node, table string) []api.TableUse
}
