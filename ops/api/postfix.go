package api

import (
	"strings"

	"postraft/dict/base/plural"
)

// A PostfixState says whether a Postfix instance on the agent's host gets its lookups answered by that agent.
type PostfixState struct {
	ConfigDir  string     `json:"config_dir"`
	Connection Connection `json:"connection"`
	Detail     string     `json:"detail,omitempty"` // a clause that explains Connection; it names no table
	Lookups    uint64     `json:"lookups"`          // that the instance has made since the agent started

	// Attached is true while Postfix runs a front end that has handed its socket to this agent. Another service may still be disconnected.
	Attached bool `json:"attached"`
}

// A Connection is what an agent has observed of a Postfix instance.
type Connection string

// The connections. Their values are part of the API.
const (
	PostfixConnected    Connection = "connected"
	PostfixConfigured   Connection = "configured"   // its files lead to the agent, but Postfix connects only for a lookup
	PostfixUntilReload  Connection = "until_reload" // it is connected, but its files no longer lead to the agent
	PostfixDisconnected Connection = "disconnected"
	PostfixUnused       Connection = "unused" // it uses no raft table
	PostfixStopped      Connection = "stopped"
	PostfixOtherAgent   Connection = "other_agent"
	PostfixNotKnown     Connection = "not_known"
)

// NeedsRepair reports whether the instance cannot reach the agent, or will not after its next reload.
func (s PostfixState) NeedsRepair() bool {
	return s.Connection == PostfixDisconnected || s.Connection == PostfixUntilReload
}

// String describes the state for an operator, as in "connected; 12 lookups since the agent started".
func (s PostfixState) String() string {
	clauses := []string{s.Connection.describe()}
	if s.Detail != "" {
		clauses = append(clauses, s.Detail)
	}
	mayLookUp := s.Connection == PostfixConnected || s.Connection == PostfixConfigured
	if mayLookUp && s.Lookups == 0 {
		clauses = append(clauses, "no lookup yet")
	} else if mayLookUp {
		clauses = append(clauses, plural.Count(int(s.Lookups), "lookup", "lookups")+" since the agent started")
	}
	return strings.Join(clauses, "; ")
}

func (c Connection) describe() string {
	switch c {
	case PostfixConnected:
		return "connected"
	case PostfixConfigured:
		return "configured"
	case PostfixUntilReload:
		return "connected only until its next reload"
	case PostfixDisconnected:
		return "not connected"
	case PostfixUnused:
		return "uses no raft table"
	case PostfixStopped:
		return "not running"
	case PostfixOtherAgent:
		return "served by another agent"
	default:
		return "not known"
	}
}
