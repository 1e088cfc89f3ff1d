// Package agent is the long-running process on each mail host. It starts the parts of that process, connects them, and stops them. Their
// logic is in other packages.
//
// The core of an agent is the cluster node, the proxymap server that answers Postfix, and the service behind the HTTP API. Everything
// else, such as mirrors and databases, is a feature. Read the files in this order:
//
//	process.go    Run, and what outlives a restart of the node
//	agent.go      one run of the node: open, serve, wait, stop
//	start.go      the order of the start
//	stop.go       the order of the shutdown
//	features.go   the features, which the core calls through the interface in extension.go
//	reload.go     how changed settings take effect
//
// A new setting gets a field and a flag in internal/config: in fixed.go if it needs a restart, and otherwise in reloadable.go. Pass a fixed
// setting to its part where that is created, and a reloadable one in agent.applyReloadable or features.configure. If it names a file or
// an address, check that in internal/preflight.
package agent
