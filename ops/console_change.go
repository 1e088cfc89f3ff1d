package ops

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
)

// recordsAt returns what the caller may see of the step with an index.
func (c *call) recordsAt(index uint64) (list []fsm.TableRecord, err error) {
	state, history := c.node.FSM().State(), c.node.FSM().History()
	for _, name := range history.Names() {
		records, _ := history.Records(state, name)
		for i := len(records) - 1; i >= 0 && records[i].Index >= index; i-- {
			if r := &records[i]; r.Index == index && !r.ByCache() && (r.Whole && c.token.sees(name) || c.token.seesKey(name, r.Key)) {
				list = append(list, r.In(name))
			}
		}
	}
	if len(list) == 0 {
		err = Errorf(NotFound, "this relay remembers no such change")
	}
	return list, err
}

// showChange shows one step with more of its entries.
func (s *Server) showChange(c *call) (any, error) {
	records, err := c.recordsAt(c.number("index"))
	if err != nil {
		return nil, err
	}
	step := s.newStep(c, records, maxShown)
	for _, r := range records {
		if !r.Whole {
			continue
		}
		for change := range wholeChanges(c.node.FSM(), r) {
			if !c.token.seesKey(r.Table, change.Key) {
				continue
			}
			if step.Difference.Cut = len(step.Difference.Rows) == maxShown; step.Difference.Cut {
				break
			}
			step.Difference.add(c.node, r.Table, change, maxShown)
		}
	}
	slices.SortStableFunc(step.Difference.Rows, func(a, b differenceRow) int { return cmp.Compare(a.Key, b.Key) })
	return page{"change", "One change", step}, nil
}

// justDone returns the caller's own step with the index in the parameter done, or nil. The message about the step comes from the
// history, so a link cannot make one up.
func (s *Server) justDone(c *call) *changeStep {
	if index := c.number("done"); index > 0 {
		if records, err := c.recordsAt(index); err == nil && records[0].Token == c.token.Name {
			return s.newStep(c, records, 0)
		}
	}
	return nil
}

// wholeChanges yields what the change of a whole table did to its entries, or nothing if the history has forgotten that. It does
// not rebuild the table of that time, which takes 0.3 s after 100,000 later changes. The next change of a key knows its value.
func wholeChanges(f *fsm.FSM, r fsm.TableRecord) iter.Seq[fsm.Change] {
	entries := func(t *fsm.Table) *packed.Table { return cmp.Or(t, &fsm.Table{Table: &packed.Table{}}).Table }
	return func(yield func(fsm.Change) bool) {
		state, before, told, index := f.State(), entries(r.Before), map[string]bool{}, r.Index
		later, completeSince := f.History().Since(state, r.Table, r.Index)
		for _, next := range later {
			if next.Whole || completeSince > r.Index {
				break
			}
			old, _ := before.Get(next.Key)
			if !told[string(next.Key)] && !bytes.Equal(old, next.Old) && !yield(fsm.Change{Key: next.Key, Old: old, New: next.Old}) {
				return
			}
			told[string(next.Key)], index = true, next.Index
		}
		if after, known := f.History().At(state, r.Table, index); known {
			fsm.Diff(before, entries(after))(func(c fsm.Change) bool { return told[string(c.Key)] || yield(c) })
		}
	}
}
