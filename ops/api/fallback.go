package api

import (
	"slices"
	"strings"
	"time"
)

// A FallbackState describes the fallback copy of one Postfix table, as one relay sees it.
type FallbackState struct {
	Table string `json:"table"` // as main.cf names it, without "proxy:"
	Copy  string `json:"copy"`  // the raft table

	Ready      bool   `json:"ready"`                // the copy has been filled for this relay's query
	Incomplete string `json:"incomplete,omitempty"` // why it answers only the keys that it has asked
	Distrusted bool   `json:"distrusted,omitempty"` // it is not used, because it differs from this relay's server

	FailingSince time.Time `json:"failing_since,omitzero"` // zero unless the copy answers in place of the server
	Answered     uint64    `json:"answered"`               // lookups since the agent has started
	Deferred     uint64    `json:"deferred"`               // lookups for which the copy had no answer
}

// The values of Dependency.Without that are not databases.
const (
	WithoutQuorum = "the quorum"
	WithoutAgent  = "the agent"
)

// A Dependency says whether a Postfix instance handles known mail without one thing that it uses.
type Dependency struct {
	Instance  string     `json:"instance"` // its configuration directory
	Without   string     `json:"without"`  // WithoutQuorum, WithoutAgent, or the description of a database
	Obstacles []Obstacle `json:"obstacles,omitempty"`
}

// String returns a clause such as "without the agent, known mail flows".
func (d Dependency) String() string {
	var deferring, delaying []string
	for _, obstacle := range d.Obstacles {
		text := obstacle.Table + " (" + obstacle.Reason + ")"
		if obstacle.DelaysOnly {
			delaying = append(delaying, text)
		} else {
			deferring = append(deferring, text)
		}
	}
	text := "without " + d.Without + ", "
	switch {
	case len(deferring) > 0:
		return text + "mail is deferred because of " + strings.Join(slices.Concat(deferring, delaying), ", ")
	case len(delaying) > 0:
		return text + "known mail is accepted, but may wait in the queue because of " + strings.Join(delaying, ", ")
	default:
		return text + "known mail flows"
	}
}

// An Obstacle is a table that fails without a Dependency.
type Obstacle struct {
	Table  string `json:"table"`
	Reason string `json:"reason"`

	// DelaysOnly says that mail is still accepted, and waits in the queue.
	DelaysOnly bool `json:"delays_only,omitempty"`
}
