package tables

import (
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A Step makes the copy of a table in another cluster equal to the table as of an index.
type Step struct {
	Index  uint64 `json:"index"`
	Type   string `json:"type"`
	NoUTF8 bool   `json:"no_utf8"`
	Whole  bool   `json:"whole"` // Put has all entries

	Put     *packed.Table `json:"-"` // new and changed entries
	Removed *packed.Table `json:"-"` // only the keys count
}

// IsEmpty reports whether the step only says that the copy is still right.
func (s Step) IsEmpty() bool { return !s.Whole && s.Put.Len()+s.Removed.Len() == 0 }

// Signature returns a text that is equal for tables that give equal answers. It is empty for nil.
func Signature(t *fsm.Table) string {
	if t == nil {
		return ""
	}
	return fmt.Sprintf("%s,%t,%s", t.Type, t.Settings.NoUTF8, t.Digest())
}

// A Stepper makes the steps for one copy of a table. They have only the entries of Node.Domains.
type Stepper struct {
	node  Node
	name  string
	last  *fsm.Table // the version that the copy has, with the entries of all domains; nil if unknown
	index uint64     // at which the table was last
}

// NewStepper returns the Stepper for a copy with a Signature. from is the index of the copy's last step, or 0. If the table has
// had this signature neither then nor now, the first step has the whole table.
func (n Node) NewStepper(name, signature string, from uint64) *Stepper {
	s := n.FSM().State()
	if 0 < from && from < s.Index {
		if then, ok := n.FSM().History().At(s, name, from); ok && Signature(n.Part(name, then)) == signature {
			return &Stepper{n, name, then, from}
		}
	}
	if now, ok := s.Table(name); ok && signature != "" && Signature(n.Part(name, now)) == signature {
		return &Stepper{n, name, now, s.Index}
	}
	return &Stepper{node: n, name: name}
}

// Next returns the step to the table as it is now.
func (p *Stepper) Next() (step Step, err error) {
	s, err := p.node.State()
	if err != nil {
		return step, err
	}
	now, ok := s.Table(p.name)
	if !ok {
		return step, fmt.Errorf("table %s: %w", p.name, dict.ErrNoTable)
	}
	step = Step{Index: s.Index, Type: now.Type, NoUTF8: now.Settings.NoUTF8, Put: &packed.Table{}, Removed: &packed.Table{}}
	switch {
	case Signature(p.last) == Signature(now):
	case p.last == nil || dict.IsPattern(now.Type) || p.last.Type != now.Type || p.last.Settings.NoUTF8 != step.NoUTF8:
		step.Whole, step.Put = true, p.node.Part(p.name, now).Table
	default:
		changes := fsm.Diff(p.last.Table, now.Table) // reads both tables
		if list, complete := p.recorded(s, now); complete {
			changes = slices.Values(list)
		}
		owns := p.node.Owner(p.name)
		pack := func(removed bool) *packed.Table {
			t, _ := packed.Build(func(yield func(key, value []byte) bool) { // cannot fail, as the keys are in order
				changes(func(c fsm.Change) bool { return (c.New == nil) != removed || !owns(c.Key) || yield(c.Key, c.New) })
			})
			return t
		}
		step.Put, step.Removed = pack(false), pack(true)
	}
	p.last, p.index = now, s.Index
	return step, nil
}

// recorded returns the changes since the last step that the history has one by one, ordered by key. complete is false if the
// table has changed in other ways too.
func (p *Stepper) recorded(s *fsm.State, now *fsm.Table) (list []fsm.Change, complete bool) {
	records, _ := p.node.FSM().History().Since(s, p.name, p.index)
	var keys []string
	for _, r := range records {
		if r.Whole {
			return nil, false
		}
		keys = append(keys, string(r.Key))
	}
	slices.Sort(keys)
	trial := p.last.Edit()
	for _, key := range slices.Compact(keys) {
		c := fsm.Change{Key: []byte(key), New: valueIn(now, []byte(key))}
		if c.New != nil {
			trial.Put(c.Key, c.New)
		} else if !trial.Delete(c.Key) {
			continue
		}
		list = append(list, c)
	}
	return list, trial.Table().Digest() == now.Digest()
}

// TakeStep changes a table by a step, at once for all readers and within its max-removal and max-entries. Unless the step is
// Whole, its cost does not depend on the size of the table.
func (n Node) TakeStep(ctx context.Context, name string, opts ImportOptions, step Step) (r ImportResult, err error) {
	opts.Type, opts.NoUTF8, opts.UTF8, opts.MayBeEmpty, opts.isCopy = step.Type, step.NoUTF8, !step.NoUTF8, true, true
	if step.Whole {
		return n.Import(ctx, name, opts, step.Put.All())
	}
	table, exists := n.FSM().State().Table(name)
	if !exists || !opts.accepts(table) || dict.IsPattern(table.Type) && !step.IsEmpty() {
		return r, ErrChanged
	}
	r = ImportResult{Table: name, Removed: step.Removed.Len(), Version: table.Version, Was: table.Version}
	for key := range step.Put.After(nil) {
		if _, had := table.Get(key); had {
			r.Changed++
		} else {
			r.Added++
		}
	}
	r.Unchanged = table.Len() - r.Changed - r.Removed
	if step.IsEmpty() {
		return r, nil
	}
	if err := opts.checkLimits(&r, table, nil, 0); err != nil || opts.DryRun {
		return r, err
	}
	loads := []load{{name: name, typ: table.Type, table: step.Put}}
	if r.Removed > 0 {
		loads = append(loads, load{name: name, typ: table.Type, table: step.Removed})
	}
	done, err := n.stage(ctx, loads, opts.Way, fsm.StageCommit{IfVersion: table.Version})
	r.Version = done.Index
	return r, err
}
