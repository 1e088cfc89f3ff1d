package tables

import (
	"context"
	"fmt"
	"iter"
	"slices"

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
}

// IsEmpty reports whether the step only confirms that the copy is still current.
func (s Step) IsEmpty() bool {
	return !s.Whole && s.Put.Len() == 0 && s.Removed.Len() == 0
}

// Signature returns a string that is equal for tables that give equal answers. It is empty for nil.
// For a cidr table with single networks, pass its listing.
func Signature(t *fsm.Table) string {
	if t == nil {
		return ""
	}
	return signatureOf(t, t.Digest())
}

// CopySignature returns the Signature of what a table has received from another cluster, which excludes its own temporary values.
func CopySignature(t *fsm.Table) string {
	return signatureOf(t, t.Permanent().Digest())
}

// partSignature returns the Signature of the own entries of a table.
func (n Node) partSignature(name string, t *fsm.Table) string {
	if t == nil {
		return ""
	}
	return signatureOf(t, n.PartDigest(name, t.Listing()))
}

func signatureOf(t *fsm.Table, digest packed.Digest) string {
	return fmt.Sprintf("%s,%t,%s", t.Type, t.Settings.NoUTF8, digest)
}

// A Stepper produces the steps for one copy of a table. They contain only keys of Node.Domains.
type Stepper struct {
	node  Node
	name  string
	last  *fsm.Table // the listing that the copy has, with the keys of all domains; nil if unknown
	index uint64     // the raft index at which the table was equal to last
}

// NewStepper returns the Stepper for a copy with the given Signature. from is the index of the
// copy's last step, or 0. If the table had this signature neither then nor now, the first step
// contains the whole table.
func (n Node) NewStepper(name, signature string, from uint64) *Stepper {
	state := n.FSM().State()
	if from > 0 && from < state.Index {
		previous, known := n.FSM().History().At(state, name, from)
		if known && n.partSignature(name, previous) == signature {
			return &Stepper{node: n, name: name, last: previous.Listing(), index: from}
		}
	}
	current, exists := state.Table(name)
	if exists && signature != "" && n.partSignature(name, current) == signature {
		return &Stepper{node: n, name: name, last: current.Listing(), index: state.Index}
	}
	return &Stepper{node: n, name: name}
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
	current, exists := state.Table(s.name)
	if !exists {
		return Step{}, noTableError(s.name)
	}

	if s.last != nil && s.last.Version == current.Version {
		current = s.last // Making a listing can take time.
	}
	current = current.Listing()

	step := Step{
		Index:   state.Index,
		Type:    current.Type,
		NoUTF8:  current.Settings.NoUTF8,
		Put:     &packed.Table{},
		Removed: &packed.Table{},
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

// ApplyStep is the Operation that applies a Step to the local copy of a table. Unless the step is
// Whole, its cost does not depend on the size of the table.
type ApplyStep struct {
	Table   string
	Options ImportOptions
	Step    Step

	whole *ImportTable // imports a Whole step; nil for other steps
}

// Targets implements Operation.
func (op *ApplyStep) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *ApplyStep) validate() error {
	op.Options.Type = op.Step.Type
	op.Options.NoUTF8 = op.Step.NoUTF8
	op.Options.UTF8 = !op.Step.NoUTF8
	op.Options.MayBeEmpty = true
	op.Options.isCopy = true
	if !op.Step.Whole {
		return nil
	}
	op.whole = &ImportTable{Table: op.Table, Options: op.Options, Entries: op.Step.Put.All()}
	return op.whole.validate()
}

func (op *ApplyStep) load(ctx context.Context, n Node) error {
	if op.whole == nil {
		return nil
	}
	return op.whole.load(ctx, n)
}

func (op *ApplyStep) plan(p *Plan) error {
	if op.whole != nil {
		return op.whole.plan(p)
	}
	table := p.Peek(op.Table)
	if table == nil || dict.IsPattern(table.Type) && !op.Step.IsEmpty() {
		return fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}

	p.Forced = op.Options.Force
	p.way = op.Options.Way
	edit := p.addEdit(op.Table, op.changes(table))
	p.readPermanent(op.Table)
	changed := count(edit.changes)
	if changed.total() > 0 {
		edit.limits = newImportLimits(op.Options, table, nil, changed)
	}
	p.result.Import = ImportResult{
		Table:     op.Table,
		Added:     changed.added,
		Changed:   changed.changed,
		Removed:   changed.removed,
		Unchanged: table.Len() - changed.changed - changed.removed,
		Version:   table.Version,
		Was:       table.Version,
	}
	return nil
}

// changes yields what a step that is not Whole changes in a table, ordered by key.
func (op *ApplyStep) changes(table *fsm.Table) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		// No key is in both parts, so their difference has every key, and the value of each that is put.
		for step := range fsm.Diff(op.Step.Removed, op.Step.Put) {
			item := table.Item(step.Key)
			if !yield(fsm.NewChange(step.Key, item, item.WithPermanent(step.New))) {
				return
			}
		}
	}
}
