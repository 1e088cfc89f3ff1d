// Package watch is the previous name of the agent's monitoring server.
//
// Deprecated: The monitoring server is internal to the agent. Run it with package agent.
package watch

import "postraft/ops/internal/server/monitor"

// The types of the monitoring server.
type (
	Agent  = monitor.Agent
	Config = monitor.Config
	Server = monitor.Server
)

// New returns a Server that has no agent yet.
func New(cfg Config) *Server {
	return monitor.New(cfg)
}
