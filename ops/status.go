package ops

import (
	"postraft/cluster"
	"postraft/ops/tables"
	"postraft/proxy"
)

// Status is what a node reports about itself and its agent.
type Status struct {
	cluster.Status
	LastContactMS int64         `json:"last_contact_ms"` // Staleness in milliseconds
	Aliases       []Alias       `json:"aliases"`
	Mirrors       []MirrorState `json:"mirrors"`

	APIFingerprint string            `json:"api_fingerprint,omitempty"` // for --api-fingerprint; see OwnCertificate
	APICertificate *CertificateState `json:"api_certificate,omitempty"` // nil unless the agent has made it

	// For programs that were written against the versions before 1.0.
	LastContactSeconds float64 `json:"last_contact_seconds"` // Staleness
	TablesIndex        uint64  `json:"tables_index"`         // AppliedIndex

	// The rest is for metrics.
	Proxymap  proxy.Counts   `json:"-"`
	Missing   []string       `json:"-"` // tables that Postfix asks for and that do not exist; see AddProxymap
	Snapshots *SnapshotState `json:"-"` // nil if automatic snapshots are off
	Sources   []SourceState  `json:"-"` // nil if this node does not lead
}

// An Alias is the name of a Postfix table for which the agent answers from a raft table.
type Alias struct {
	Name  string `json:"name"`  // maptype:mapname
	Table string `json:"table"` // the raft table
}

// NewStatus returns the status of a node, without the fields that depend on the rest of its agent.
func NewStatus(n tables.Node) Status {
	s := Status{Status: n.Status(), Aliases: []Alias{}, Mirrors: []MirrorState{}}
	s.LastContactMS = s.Staleness.Milliseconds()
	s.LastContactSeconds, s.TablesIndex = s.Staleness.Seconds(), s.AppliedIndex
	for i := range s.Tables {
		s.Tables[i].Earliest = n.Earliest(s.Tables[i].Name)
	}
	s.Warnings = append(nodeWarnings(s.Status), s.Warnings...)
	return s
}
