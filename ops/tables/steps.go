package tables

// This file exports the sending side of package replica, which copies a table to another cluster. ApplyStep is the receiving side.

import (
	"postraft/fsm"
	"postraft/ops/tables/internal/replica"
)

// This file exports the sending side of package replica, which copies a table to another cluster, and has ApplyStep, the receiving side.

type (
	// A Step brings the replica of a table in another cluster up to date as of an index.
	Step = replica.Step

	// A Stepper produces the steps for one replica of a table. It assumes that each is applied; after a lost step, make a new Stepper.
	Stepper = replica.Stepper

	// A CopyForm says how a replica holds the temporary values of its original.
	CopyForm = replica.CopyForm
)

// The forms of a replica.
const (
	FlatCopy    = replica.FlatCopy    // as permanent ones
	LayeredCopy = replica.LayeredCopy // as temporary ones
)

// CopySignature returns a string that identifies what a table has received from another cluster, apart from temporary values.
func CopySignature(t *fsm.Table) string { return replica.CopySignature(t) }

// NewStepperFor returns the Stepper for a replica with the given CopySignature, whose last step had the index from. Its steps contain only
// keys of Node.Domains.
func (n Node) NewStepperFor(form CopyForm, name, signature string, from uint64) *Stepper {
	original := replica.Original{Node: n.Node, Table: name}
	if n.hasDomains() {
		original.Owner = func() func(key []byte) bool { return n.Owner(name) }
	}
	return replica.NewStepper(original, form, signature, from)
}
