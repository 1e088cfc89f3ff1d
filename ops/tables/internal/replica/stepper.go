package replica

import (
	"fmt"
	"iter"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// An Original is the table that is copied, as far as the receiver may see it.
type Original struct {
	Node  *cluster.Node
	Table string

	// Owner returns a test for the keys that the receiver may see. It is called for each step, because the test depends on how the table
	// folds its keys. Nil stands for all keys.
	Owner func() func(key []byte) bool
}

func (o Original) owner() func(key []byte) bool {
	if o.Owner == nil {
		return func([]byte) bool { return true }
	}
	return o.Owner()
}

// visible yields the entries of a version of the table that the receiver may see.
func (o Original) visible(table *fsm.Table) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		owns := o.owner()
		for key, value := range table.After(nil) {
			if owns(key) && !yield(key, value) {
				return
			}
		}
	}
}

func (o Original) visibleDigest(table *fsm.Table) packed.Digest {
	if o.Owner == nil {
		return table.ContentDigest()
	}
	return packed.DigestOf(o.visible(table))
}

func (o Original) visibleEntries(memory *budget.Reservation, table *fsm.Table) (*packed.Table, error) {
	if o.Owner == nil {
		return table.Table, nil
	}
	return changeset.Pack(memory, o.visible(table))
}

// A Stepper produces the steps for one replica of a table.
//
// The Stepper remembers what the replica has, and assumes that each step is applied. After a lost step, make a new Stepper.
type Stepper struct {
	original Original
	form     CopyForm

	copied *fsm.Table // the entries that the replica has, with the keys of all domains; nil if unknown
	index  uint64     // the raft index at which the table was equal to copied

	temporary *packed.Table // Step.Temporary for the version of copied; nil before the first step
}

// NewStepper returns the Stepper for a replica with the given CopySignature. from is the index of the
// copy's last step, or 0. If the table had this signature neither then nor now, the first step
// contains the whole table.
func NewStepper(original Original, form CopyForm, signature string, from uint64) *Stepper {
	s := &Stepper{original: original, form: form}
	state := original.Node.FSM().State()
	if from > 0 && from < state.Index {
		previous, known := original.Node.FSM().History().At(state, original.Table, from)
		if known && s.resume(previous, from, signature) {
			return s
		}
	}
	current, _ := state.Table(original.Table)
	s.resume(current, state.Index, signature)
	return s
}

// resume makes the steps start from the table as it was at an index, if the replica has that content. table may be nil.
func (s *Stepper) resume(table *fsm.Table, index uint64, signature string) (matches bool) {
	if table == nil || signature == "" {
		return false
	}
	entries := s.form.entriesOf(table)
	if signatureOf(entries, s.original.visibleDigest(entries)) != signature {
		return false
	}
	s.copied = entries
	s.index = index
	return true
}

// Next returns the step from the previous call to the current content of the table. Nil memory means no limit.
func (s *Stepper) Next(memory *budget.Reservation) (Step, error) {
	node := s.original.Node
	state, err := node.State()
	if err != nil {
		return Step{}, err
	}
	table, exists := state.Table(s.original.Table)
	if !exists {
		return Step{}, fmt.Errorf("table %s: %w", s.original.Table, dict.ErrNoTable)
	}

	current, temporary, err := s.contentOf(memory, table)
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
		step.Put, err = s.original.visibleEntries(memory, current)
		if err != nil {
			return Step{}, err
		}
	default:
		step.Put, step.Removed, err = changeset.PackChanges(memory, s.changesInDomains(state, current))
		if err != nil {
			return Step{}, err
		}
	}
	s.copied = current
	s.temporary = temporary
	s.index = state.Index
	return step, nil
}

// contentOf returns the entries and the temporary values that the replica has when it equals a table. Both take time to derive, so those
// of the last step are reused while the table has the same version.
func (s *Stepper) contentOf(memory *budget.Reservation, table *fsm.Table) (entries *fsm.Table, temporary *packed.Table, err error) {
	if s.copied != nil && s.copied.Version == table.Version {
		entries = s.copied
		temporary = s.temporary
	} else {
		entries = s.form.entriesOf(table)
	}
	if s.form == LayeredCopy && temporary == nil {
		temporary, err = s.original.temporaryToCopy(memory, table)
	}
	return entries, temporary, err
}

// needsWholeTable reports whether changes of single keys cannot turn the replica into current.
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
	owns := s.original.owner()
	return changeset.Filter(changes, func(change fsm.Change) bool { return owns(change.Key) })
}

// recordedChanges returns the single changes that the history has recorded since the last step,
// ordered by key. complete is false if the table has also changed in other ways.
func (s *Stepper) recordedChanges(state *fsm.State, current *fsm.Table) (changes []fsm.Change, complete bool) {
	records, _ := s.original.Node.FSM().History().Since(state, s.original.Table, s.index)
	var keys []string
	for _, record := range records {
		if record.Whole {
			return nil, false
		}
		keys = append(keys, string(record.Key))
	}
	slices.Sort(keys)

	// The history may have evicted records. If replaying these keys on the replica gives the current digest, none that matters is missing.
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
