package api

import (
	"fmt"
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
	Behind     bool   `json:"behind,omitempty"`     // it is not used, because its syncs had stopped while the server was up
	Refilling  bool   `json:"refilling,omitempty"`  // it lacks some answers until they have been looked up again

	// MaxAgeSeconds is how old an answer can be while the reader works. It is zero if the reader watches all that the answers depend on.
	MaxAgeSeconds int64 `json:"max_age_seconds,omitempty"`

	FailingSince time.Time `json:"failing_since,omitzero"` // zero unless the copy answers in place of the server
	Answered     uint64    `json:"answered"`               // lookups since the agent has started
	Deferred     uint64    `json:"deferred"`               // lookups for which the copy had no answer
}

// The values of Dependency.Without that are not databases.
const (
	WithoutQuorum = "the quorum"
	WithoutAgent  = "the agent"
)

// A Dependency says whether a Postfix instance handles mail to existing recipients without one thing that it uses.
type Dependency struct {
	Instance  string     `json:"instance"` // its configuration directory
	Without   string     `json:"without"`  // WithoutQuorum, WithoutAgent, or the description of a database
	Obstacles []Obstacle `json:"obstacles,omitempty"`

	// Tables counts the tables of a database whose lookups go to its server. NeedsRepair says that the lookups in some others do not,
	// because the instance's proxy_read_maps lacks their originals.
	Tables      int  `json:"tables,omitempty"`
	NeedsRepair bool `json:"needs_repair,omitempty"`

	// LoginRefused says that a database has refused Postfix's login, so that postraft's copies do not answer for it.
	LoginRefused bool `json:"login_refused,omitempty"`

	// Rehearsal is set for a database. Its obstacles are among the others.
	Rehearsal *Rehearsal `json:"rehearsal,omitempty"`
}

// String returns a clause such as "without the agent, mail to existing recipients is accepted".
func (d Dependency) String() string {
	var deferring, unknown, delaying []string
	for _, obstacle := range d.Obstacles {
		text := obstacle.Table + " (" + obstacle.Reason + ")"
		switch {
		case obstacle.Unknown:
			unknown = append(unknown, text)
		case obstacle.DelaysOnly:
			delaying = append(delaying, text)
		default:
			deferring = append(deferring, text)
		}
	}
	text := "without " + d.Without + ", "
	switch {
	case len(deferring) > 0:
		return text + "mail is deferred because of " + strings.Join(slices.Concat(deferring, unknown, delaying), ", ")
	case d.LoginRefused:
		return text + "mail is deferred as long as the last attempt to log in was refused"
	case len(unknown) > 0:
		return text + "the result is not known because of " + strings.Join(slices.Concat(unknown, delaying), ", ")
	case d.Rehearsal != nil && !d.Rehearsal.hasPassed():
		return text + "the result is not known: " + d.Rehearsal.String()
	case len(delaying) > 0:
		return text + "mail to existing recipients may wait in the queue because of " + strings.Join(delaying, ", ")
	default:
		return text + "mail to existing recipients is accepted"
	}
}

// Remedies returns a clause such as "mysql:/etc/postfix/alias.cf: run ..." for each obstacle that has a remedy.
func (d Dependency) Remedies() []string {
	var remedies []string
	for _, obstacle := range d.Obstacles {
		if obstacle.Remedy != "" {
			remedies = append(remedies, obstacle.Table+": "+obstacle.Remedy)
		}
	}
	return remedies
}

// RehearsalResult returns a clause with the counts of the rehearsal, or "" if that has tested no message.
func (d Dependency) RehearsalResult() string {
	if d.Rehearsal == nil || d.Rehearsal.Messages == 0 {
		return ""
	}
	// A table without a fallback copy supplies no addresses for the sample, so the counts alone could contradict the obstacles.
	mayStopMail := slices.ContainsFunc(d.Obstacles, func(obstacle Obstacle) bool { return !obstacle.DelaysOnly })
	if mayStopMail && d.Rehearsal.hasPassed() {
		return d.Rehearsal.String() + ", but the sample may lack the mail that needs the tables in the way"
	}
	return d.Rehearsal.String()
}

// A Rehearsal is a test of an outage. It traces sample messages for the site's addresses, once as things are and once without a database.
type Rehearsal struct {
	Pending  bool `json:"pending,omitempty"` // the test has not been made for the present configuration
	Messages int  `json:"messages"`          // the sample messages that Postfix accepts today
	Accepted int  `json:"accepted"`          // how many of those it accepts without the database
}

func (r Rehearsal) hasPassed() bool {
	return r.Messages > 0 && r.Accepted == r.Messages
}

// String returns a clause with the counts.
func (r Rehearsal) String() string {
	switch {
	case r.Pending:
		return "the rehearsal has not finished yet"
	case r.Messages == 0:
		return "the rehearsal has found no message to test"
	default:
		return fmt.Sprintf("in a rehearsal of that outage, %d of %d sample messages were accepted", r.Accepted, r.Messages)
	}
}

// An Obstacle is a table that fails without a Dependency.
type Obstacle struct {
	Table  string `json:"table"`
	Reason string `json:"reason"`

	// Remedy says what to do about it. It is empty if the obstacle ends without help, or if the reason says enough.
	Remedy string `json:"remedy,omitempty"`

	// DelaysOnly says that mail is still accepted, and waits in the queue.
	DelaysOnly bool `json:"delays_only,omitempty"`

	// Unknown says that the table may or may not fail, because postraft cannot see what it depends on.
	Unknown bool `json:"unknown,omitempty"`
}
