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
//	features.go   when each feature is created; featurehooks.go has their jobs, and extension.go their interface to the core
//	reload.go     how changed settings take effect
//
// # The start
//
// The agent creates all parts before it answers anybody, so that no lookup meets a safeguard that does not exist yet.
//
//  1. It becomes the owner of the data directory, so that root leaves no files there, and begins to answer health checks.
//  2. open checks the configuration, and opens the node, which loads its tables and contacts the cluster. It then builds the proxymap
//     server and the service on that node. The syncs and the watched files come last, because they write through the service.
//  3. serve accepts Postfix's connections once the node has caught up, or after one second, because a relay without a quorum must still
//     answer. The API follows, because scripts start Postfix as soon as "postraft status" succeeds.
//
// A stop first transfers the leadership, while lookups are still answered. It releases the front ends last, because they then look for
// the next agent. A node that has to restart, for example at a new address, stops all parts and repeats steps 2 and 3.
//
// # Adding a setting
//
// Give it a field and a flag in ops/agent/config, and a section in ops/docs/settings.md. If it names a file or an address, check that in
// ops/agent/preflight.
//
//   - If a change needs a restart, it belongs in fixed.go. Pass it to its part where that is created, as in featureconfig.go.
//   - Otherwise it belongs in reloadable.go. A part that must act on a change gets it in agent.applyReloadable or features.configure. A
//     part that only consults it gets a function that calls process.reloadable.
package agent
