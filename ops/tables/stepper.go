package tables

import (
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A Stepper produces the steps for one copy of a table. They contain only keys of Node.Domains.
//
// The Stepper remembers what the copy has, and assumes that each step is applied. After a lost step, make a new Stepper.
type Stepper struct {
	node Node
	name string
	form CopyForm

	copied *fsm.Table // the entries that the copy has, with the keys of all domains; nil if unknown
	index  uint64     // the raft index at which the table was equal to copied

	temporary *packed.Table // Step.Temporary for the version of copied; nil before the first step
}

// NewStepper returns the Stepper for a FlatCopy; see NewStepperFor.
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
	s.copied = entries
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

	current, temporary, err := s.contentOf(node, table)
	if err != nil {
		return Step{}, err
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
	case Signature(s.copied) == Signature(current):
		// Nothing has changed.
	case s.needsWholeTable(current):
		step.Whole = true
		part, err := node.partWithin(s.name, current)
		if err != nil {
			return Step{}, err
		}
		step.Put = part.Table
	default:
		step.Put, step.Removed, err = node.packChanges(s.changesInDomains(state, current))
		if err != nil {
			return Step{}, err
		}
	}
	s.copied = current
	s.temporary = temporary
	s.index = state.Index
	return step, nil
}

// contentOf returns the entries and the temporary values that the copy has when it equals a table. Both take time to derive, so those
// of the last step are reused while the table has the same version.
func (s *Stepper) contentOf(node Node, table *fsm.Table) (entries *fsm.Table, temporary *packed.Table, err error) {
	if s.copied != nil && s.copied.Version == table.Version {
		entries = s.copied
		temporary = s.temporary
	} else {
		entries = s.form.entriesOf(table)
	}
	if s.form == LayeredCopy && temporary == nil {
		temporary, err = node.temporaryToCopy(s.name, table)
	}
	return entries, temporary, err
}

// needsWholeTable reports whether changes of single keys cannot turn the copy into current.
func (s *Stepper) needsWholeTable(current *fsm.Table) bool {
	if s.copied == nil || dict.IsPattern(current.Type) {
		return true
	}
	return s.copied.Type != current.Type || s.copied.Settings.NoUTF8 != current.Settings.NoUTF8
}

// changesInDomains yields the changes of the caller's keys since the last step, ordered by key. Only their Key and New are valid.
func (s *Stepper) changesInDomains(state *fsm.State, current *fsm.Table) iter.Seq[fsm.Change] {
	// A diff reads both tables completely, so the history is preferred.
	changes := fsm.Diff(s.copied.Table, current.Table)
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

	// The history may have evicted records. If replaying these keys on the copy gives the current digest, none that matters is missing.
	replay := s.copied.Edit()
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
