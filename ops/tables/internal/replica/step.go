// Package replica keeps the replica of a table in another cluster up to date.
//
// In the cluster that has the original, a Stepper turns each new version of the table into a Step: the whole table at first, and then
// only what has changed. The other cluster turns each Step into changes of its replica (receive.go). Neither side stores anything about the
// other: after an interruption, the Signature of the replica tells the Stepper where to resume.
package replica

import (
	"fmt"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
)

// A Step brings the replica of a table in another cluster up to date as of an index. A step for a LayeredCopy has a Temporary, and a step
// for a FlatCopy has none.
type Step struct {
	Index  uint64 `json:"index"`
	Type   string `json:"type"`
	NoUTF8 bool   `json:"no_utf8"`
	Whole  bool   `json:"whole"` // Put contains all entries

	// Stale says that the original may itself lack recent changes, for example because its source fails. Then so does the replica.
	Stale bool `json:"stale,omitempty"`

	// Put and Removed concern the permanent values for a LayeredCopy, and the values that lookups see for a FlatCopy.
	Put     *packed.Table `json:"-"` // new and changed entries
	Removed *packed.Table `json:"-"` // only the keys are used

	// Temporary has all temporary values of the table, as results of dict.Item.Encode.
	Temporary *packed.Table `json:"-"`

	// Time is when the step was made, by the clock that ends the values in Temporary. It is zero without Temporary.
	Time time.Time `json:"time,omitzero"`

	// ClockOffset is added to each expiry. The receiver sets it to how far its own clock is ahead of the sender's.
	ClockOffset time.Duration `json:"-"`
}

// IsEmpty reports whether the step changes nothing, apart from what Temporary may change.
func (s Step) IsEmpty() bool {
	return !s.Whole && s.Put.Len() == 0 && s.Removed.Len() == 0
}

// KeepsTemporary reports whether the step has the same temporary values as an earlier one, whose Temporary is previous.
func (s Step) KeepsTemporary(previous *packed.Table) bool {
	if s.Temporary == nil || previous == nil {
		return s.Temporary == previous
	}
	return s.Temporary.Digest() == previous.Digest()
}

// Signature returns a string that is equal for tables that give equal answers. It is empty for nil.
// The digest of a cidr table covers only its text, so pass t.Listing() if single networks matter.
func Signature(t *fsm.Table) string {
	if t == nil {
		return ""
	}
	return signatureOf(t, t.Digest())
}

// CopySignature returns the Signature of what a table has received from another cluster, apart from temporary values.
func CopySignature(t *fsm.Table) string {
	return signatureOf(t, t.Permanent().Digest())
}

func signatureOf(t *fsm.Table, digest packed.Digest) string {
	return fmt.Sprintf("%s,%t,%s", t.Type, t.Settings.NoUTF8, digest)
}

// A CopyForm says how a replica holds the temporary values of its original.
type CopyForm int

const (
	// FlatCopy holds the values that lookups see, all as permanent ones. To such a replica, an expiry looks like a deletion.
	FlatCopy CopyForm = iota

	// LayeredCopy holds permanent values as permanent ones and temporary values as temporary ones; see Step.Temporary.
	LayeredCopy
)

// entriesOf returns what a replica has as its permanent entries when it equals a table.
func (f CopyForm) entriesOf(t *fsm.Table) *fsm.Table {
	if f == FlatCopy {
		return t.Listing()
	}
	return &fsm.Table{
		Table:    t.Permanent(),
		Type:     t.Type,
		Version:  t.Version,
		Settings: t.Settings,
	}
}
