package tables

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A Step brings the copy of a table in another cluster up to date as of an index.
type Step struct {
	Index  uint64 `json:"index"`
	Type   string `json:"type"`
	NoUTF8 bool   `json:"no_utf8"`
	Whole  bool   `json:"whole"` // Put contains all entries

	Put     *packed.Table `json:"-"` // new and changed entries
	Removed *packed.Table `json:"-"` // only the keys are used

	// Temporary has all temporary values of the table, as results of dict.Item.Encode. Put and Removed then concern only the
	// permanent ones. If it is nil, they concern the values that lookups see, which is all that earlier releases send and read.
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
// For a cidr table with single networks, pass its listing.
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

// A CopyForm says how a copy holds the temporary values of its original.
type CopyForm int

const (
	// FlatCopy holds the values that lookups see, all as permanent ones. To such a copy, an expiry looks like a deletion.
	FlatCopy CopyForm = iota

	// LayeredCopy holds permanent values as permanent ones and temporary values as temporary ones; see Step.Temporary.
	LayeredCopy
)

// entriesOf returns what a copy has as its permanent entries when it equals a table.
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

// A Stepper produces the steps for one copy of a table. They contain only keys of Node.Domains.
type Stepper struct {
	node  Node
	name  string
	form  CopyForm
	last  *fsm.Table // the entries that the copy has, with the keys of all domains; nil if unknown
	index uint64     // the raft index at which the table was equal to last

	temporary *packed.Table // Step.Temporary for the version of last; nil before the first step
}

// NewStepper is NewStepperFor a FlatCopy.
func (n Node) NewStepper(name, signature string, from uint64) *Stepper {
	return n.NewStepperFor(FlatCopy, name, signature, from)
}

// NewStepperFor returns the Stepper for a copy with the given CopySignature. from is the index of the
// copy's last step, or 0. If the table had this signature neither then nor now, the first step
// contains the whole table.
func (n Node) NewStepperFor(form CopyForm, name, signature string, from uint64) *Stepper {
	s := &Stepper{node: n, name: name, form: form}
	state := n.FSM().State()
	if from > 0 && from < state.Index {
		previous, known := n.FSM().History().At(state, name, from)
		if known && s.resume(previous, from, signature) {
			return s
		}
	}
	current, _ := state.Table(name)
	s.resume(current, state.Index, signature)
	return s
}

// resume makes the steps start from the table as it was at an index, if the copy has that content. table may be nil.
func (s *Stepper) resume(table *fsm.Table, index uint64, signature string) (matches bool) {
	if table == nil || signature == "" {
		return false
	}
	entries := s.form.entriesOf(table)
	if signatureOf(entries, s.node.PartDigest(s.name, entries)) != signature {
		return false
	}
	s.last = entries
	s.index = index
	return true
}

// Next returns the step from the previous call to the current content of the table.
func (s *Stepper) Next() (Step, error) {
	return s.NextWithin(nil)
}

// NextWithin is Next, subject to a memory budget.
func (s *Stepper) NextWithin(memory *budget.Reservation) (Step, error) {
	node := s.node
	node.Memory = memory
	state, err := node.State()
	if err != nil {
		return Step{}, err
	}
	table, exists := state.Table(s.name)
	if !exists {
		return Step{}, noTableError(s.name)
	}

	// Both the entries and the temporary values take time to derive, so they are kept while the table has the same version.
	current, temporary := s.last, s.temporary
	if current == nil || current.Version != table.Version {
		current = s.form.entriesOf(table)
		temporary = nil
	}
	if s.form == LayeredCopy && temporary == nil {
		temporary, err = node.temporaryToCopy(s.name, table)
		if err != nil {
			return Step{}, err
		}
	}

	step := Step{
		Index:   state.Index,
		Type:    current.Type,
		NoUTF8:  current.Settings.NoUTF8,
		Put:     &packed.Table{},
		Removed: &packed.Table{},
	}
	if s.form == LayeredCopy {
		step.Temporary = temporary
		step.Time = node.Now()
	}
	switch {
	case Signature(s.last) == Signature(current):
		// Nothing has changed.
	case s.last == nil || dict.IsPattern(current.Type) || s.last.Type != current.Type || s.last.Settings.NoUTF8 != step.NoUTF8:
		step.Whole = true
		part, err := node.partWithin(s.name, current)
		if err != nil {
			return Step{}, err
		}
		step.Put = part.Table
	default:
		step.Put, step.Removed, err = node.packChanges(s.ownChanges(state, current))
		if err != nil {
			return Step{}, err
		}
	}
	s.last = current
	s.temporary = temporary
	s.index = state.Index
	return step, nil
}

// ownChanges yields the changes of the caller's keys since the last step, ordered by key.
func (s *Stepper) ownChanges(state *fsm.State, current *fsm.Table) iter.Seq[fsm.Change] {
	// A diff reads both tables completely, so the history is preferred.
	changes := fsm.Diff(s.last.Table, current.Table)
	if recorded, complete := s.recordedChanges(state, current); complete {
		changes = slices.Values(recorded)
	}
	owns := s.node.Owner(s.name)
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			if owns(change.Key) && !yield(change) {
				return
			}
		}
	}
}

// recordedChanges returns the single changes that the history has recorded since the last step,
// ordered by key. complete is false if the table has also changed in other ways.
func (s *Stepper) recordedChanges(state *fsm.State, current *fsm.Table) (changes []fsm.Change, complete bool) {
	records, _ := s.node.FSM().History().Since(state, s.name, s.index)
	var keys []string
	for _, record := range records {
		if record.Whole {
			return nil, false
		}
		keys = append(keys, string(record.Key))
	}
	slices.Sort(keys)

	replay := s.last.Edit()
	for _, key := range slices.Compact(keys) {
		change := fsm.Change{Key: []byte(key), New: current.Item([]byte(key)).Current().Value}
		if change.New != nil {
			replay.Put(change.Key, change.New)
		} else if !replay.Delete(change.Key) {
			continue
		}
		changes = append(changes, change)
	}
	return changes, replay.Table().Digest() == current.Digest()
}
