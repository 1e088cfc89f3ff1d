package api

import (
	"fmt"
	"time"
)

// A StaleTable is a table that may lack recent changes.
type StaleTable struct {
	Table  string    `json:"table"`
	Reason string    `json:"reason"` // a clause such as "its source fails on mx1"; it has no keys, values or secrets
	Since  time.Time `json:"since"`

	// Transient says that the cause is recent and usually passes by itself, as after a restart. The status has no warning about it yet.
	Transient bool `json:"transient,omitempty"`

	// IsImporterDown says that the node which reads the source or watches the file is unreachable.
	IsImporterDown bool `json:"-"`
}

// String describes the state in one line.
func (s StaleTable) String() string {
	return fmt.Sprintf("table %s is stale since %s: %s", s.Table, s.Since.Local().Format(time.DateTime), s.Reason)
}
