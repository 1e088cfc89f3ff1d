package api

import (
	"fmt"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/proxy/proxystats"
)

// Status is what an agent reports about itself and its node.
type Status struct {
	nodestatus.Status
	LastContactMS int64         `json:"last_contact_ms"` // Staleness in milliseconds
	Aliases       []Alias       `json:"aliases"`
	Mirrors       []MirrorState `json:"mirrors"`

	// Incidents is set only in the status for a caller. It has one element for each cause of the warnings.
	Incidents []Incident `json:"incidents,omitempty"`

	// Postfix has the instances of the agent's host.
	Postfix []PostfixState `json:"postfix,omitzero"`

	// Killed is a remark about a previous agent that was killed or has crashed. It is empty once this agent has run for a day.
	Killed string `json:"killed,omitempty"`

	ConsoleURL string `json:"console_url,omitempty"` // empty if the HTTPS listener is off

	StaleTables []StaleTable `json:"stale_tables,omitempty"`

	// StaleRulePending says that the rule for stale tables does not reflect the latest configuration yet. That lasts a few seconds at most.
	StaleRulePending bool `json:"stale_rule_pending,omitempty"`

	Fallbacks    []FallbackState `json:"fallbacks,omitempty"`
	Dependencies []Dependency    `json:"dependencies,omitempty"`

	Snapshots *SnapshotState `json:"snapshots,omitempty"` // nil if automatic snapshots are off

	// NoSnapshots says that automatic snapshots are known to be off on every node. That is no fault, because a script may save them.
	NoSnapshots bool `json:"no_snapshots,omitempty"`

	// APIFingerprint is the fingerprint that remote clients can pin. APICertificate is nil unless
	// the agent uses a self-signed certificate. Both are empty if the HTTPS listener is off.
	APIFingerprint string            `json:"api_fingerprint,omitempty"`
	APICertificate *CertificateState `json:"api_certificate,omitempty"`

	// TablesMemoryBytes and MaxTableBytes repeat TableMemory for clients.
	TablesMemoryBytes int64 `json:"tables_memory_bytes,omitzero"`
	MaxTableBytes     int64 `json:"max_table_bytes,omitzero"`

	// These two repeat Staleness and AppliedIndex under other names, which scripts may use.
	LastContactSeconds float64 `json:"last_contact_seconds"`
	TablesIndex        uint64  `json:"tables_index"`

	// The remaining fields are available only inside the agent, for metrics and the console.
	TypedWarnings []Warning         `json:"-"` // what Warnings was rendered from; see AddWarning
	ServesStale   bool              `json:"-"` // the node is not Ready, but Postfix still gets answers
	Proxymap      proxystats.Counts `json:"-"`
	Missing       []string          `json:"-"` // tables that Postfix looks up but that do not exist
	Sources       []SourceState     `json:"-"` // nil unless this node is the leader
}

// A StatusSource is a node with its tables. tables.Node implements it.
type StatusSource interface {
	// ClusterStatus returns the status without the warnings about the tables.
	ClusterStatus() nodestatus.Status

	// TableConditions returns what is wrong with the tables of a node with the given status.
	TableConditions(status nodestatus.Status) []nodestatus.Condition

	// Earliest returns the earliest version of a table that can be restored.
	Earliest(table string) uint64
}

// NewStatus returns the status of a node. The agent fills in the fields that describe its other
// components.
func NewStatus(n StatusSource) Status {
	node := n.ClusterStatus()
	status := Status{
		Status:             node,
		LastContactMS:      node.Staleness.Milliseconds(),
		LastContactSeconds: node.Staleness.Seconds(),
		TablesIndex:        node.AppliedIndex,
		TablesMemoryBytes:  node.TableMemory.Taken,
		MaxTableBytes:      node.TableMemory.Limit,
		Aliases:            []Alias{},
		Mirrors:            []MirrorState{},
	}
	for i := range status.Tables {
		status.Tables[i].Earliest = n.Earliest(status.Tables[i].Name)
	}

	status.SetWarnings(nodeWarnings(node))
	for _, condition := range n.TableConditions(node) {
		status.AddWarning(conditionWarning(WarnTables, condition))
	}
	return status
}

// AddWarning adds a warning to both TypedWarnings and Warnings.
func (s *Status) AddWarning(warning Warning) {
	s.TypedWarnings = append(s.TypedWarnings, warning)
	s.Warnings = append(s.Warnings, warning.String())
}

// SetWarnings replaces all warnings.
func (s *Status) SetWarnings(warnings []Warning) {
	s.TypedWarnings = nil
	s.Warnings = []string{} // encodes as [] instead of null
	for _, warning := range warnings {
		s.AddWarning(warning)
	}
}

// An Alias makes the agent answer lookups in a conventional Postfix table from a raft table.
type Alias struct {
	Name  string `json:"name"`  // maptype:mapname, as in main.cf
	Table string `json:"table"` // the raft table
}

// MirrorState describes a local file that is kept equal to a raft table.
type MirrorState struct {
	Table   string `json:"table"`
	Target  string `json:"target"`          // type:path
	Current bool   `json:"current"`         // the files had the newest version at the last check
	Version uint64 `json:"version"`         // version of the table in the files; 0 if unknown
	Error   string `json:"error,omitempty"` // why the last update failed
	Stale   bool   `json:"stale,omitempty"` // the table itself may lack recent changes, so Current is false

	FailedAt time.Time `json:"failed_at,omitzero"` // when the update with that Error began
}

// SourceState describes, from the leader's point of view, a table that is synchronized from a source.
type SourceState struct {
	Table   string    `json:"table"`
	Source  string    `json:"source"`
	Every   string    `json:"every"`          // interval between syncs
	Since   time.Time `json:"since"`          // since when the node follows the state; on the leader, since its election
	Read    time.Time `json:"read,omitzero"`  // start of the reader's last successful sync
	Entries int       `json:"entries"`        // number of entries in that sync
	Error   string    `json:"error,omitzero"` // why later syncs have failed

	// These describe a fallback copy: when its oldest answer was given, if that is known, and how long its reader has used a connection.
	OldestAnswer time.Time `json:"oldest_answer,omitzero"`
	BusySeconds  float64   `json:"busy_seconds,omitzero"`

	// AccountAdvice says why the limits of the database's account are too low for the reader beside Postfix. It is usually empty.
	AccountAdvice string `json:"account_advice,omitempty"`

	Reader     string `json:"reader,omitzero"`     // name of the node that reads the source
	Definition string `json:"definition,omitzero"` // an opaque digest of the definition in effect
	Vanished   bool   `json:"vanished,omitzero"`   // no node defines the source any more
}

// SnapshotState describes the automatic snapshots of a node.
type SnapshotState struct {
	Dir    string        `json:"dir"`
	Saved  uint64        `json:"-"` // number of successful attempts
	Failed uint64        `json:"-"` // number of failed attempts
	Every  time.Duration `json:"-"`

	// Newest is when the newest snapshot in Dir was saved. Both fields are unset if there is none.
	Newest     time.Time `json:"newest,omitzero"`
	AgeSeconds *float64  `json:"age_seconds,omitempty"`

	// Current is the last time at which the newest snapshot was known to contain all changes:
	// when it was saved, or when the tables were last found unchanged.
	Current time.Time `json:"current,omitzero"`
}

// CertificateState describes the newest self-signed certificate of the HTTPS listener.
type CertificateState struct {
	Fingerprint string    `json:"fingerprint"`
	Names       []string  `json:"names"` // host names and IP addresses
	Expires     time.Time `json:"expires"`
	Fetch       string    `json:"fetch"`           // shell command that downloads the certificate
	Renew       string    `json:"renew,omitempty"` // shell command that replaces a ten-year certificate
}

// WatchedFilePrefix precedes the path of a watched file where that is listed as the source of a table, as in a snapshot file.
const WatchedFilePrefix = "watch_file:"

// A StaleTable is a table that may lack recent changes.
type StaleTable struct {
	Table  string    `json:"table"`
	Reason string    `json:"reason"` // a clause such as "its source fails on mx1"; it has no keys, values or secrets
	Since  time.Time `json:"since"`

	// Transient says that the cause is recent and usually passes by itself, as after a restart. The status has no warning about it yet.
	Transient bool `json:"transient,omitempty"`

	// IsImporterDown says that the node which reads the source or watches the file is unreachable.
	IsImporterDown bool `json:"-"`

	// HasOwnWarning says that the cause lasts, and that another part of the agent reports it. Transient is then set too.
	HasOwnWarning bool `json:"-"`

	// IsEdited says that the table lacks an edit of its original file on this node, which plain Postfix would obey.
	IsEdited bool `json:"-"`
}

// String describes the state in one line.
func (s StaleTable) String() string {
	return fmt.Sprintf("table %s is stale since %s: %s", s.Table, s.Since.Local().Format(time.DateTime), s.Reason)
}
