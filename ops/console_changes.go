package ops

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strings"
	"time"

	"postraft/fsm"
	"postraft/ops/tables"
)

// A changeStep is what somebody has changed at once, as far as the caller may see it.
type changeStep struct {
	*fsm.Record        // the first one
	What        string // as in "changed 3 entries of virtual"
	Difference  difference
	Undo        string // where the button leads; empty if there is no button
	Overtaken   bool   // an entry has changed again
}

// stepsOf yields the records of each step. Separate writes can share an index.
func stepsOf(list []fsm.TableRecord) iter.Seq[[]fsm.TableRecord] {
	return func(yield func([]fsm.TableRecord) bool) {
		for len(list) > 0 {
			first, n := list[0], 1
			separate := first.ByCache() || first.Way == fsm.WayCommand && first.Together == 0
			for !separate && n < len(list) && list[n].Index == first.Index {
				n++
			}
			if !yield(list[:n]) {
				return
			}
			list = list[n:]
		}
	}
}

var (
	tableVerbs = map[string]string{"create": "created", "replace": "changed", "drop": "deleted", "rename": "renamed"}
	wayWords   = map[fsm.Way]string{fsm.WayImport: " by an import", fsm.WayRestore: " from an earlier version",
		fsm.WayWatchFile: " from its file", fsm.WayServer: " from its source", fsm.WayProxywrite: " for Postfix",
		fsm.WayExpiry: " because of its age"}
)

// newStep describes the records of one step, with up to limit entries.
func (s *Server) newStep(c *call, records []fsm.TableRecord, limit int) *changeStep {
	first := records[0]
	step := &changeStep{Record: first.Record, Undo: fmt.Sprint("/undo?index=", first.Index)}
	var names []string
	for _, r := range slices.Backward(records) {
		if !slices.Contains(names, r.Table) {
			names = append(names, r.Table)
		}
		if r.Old != nil || r.New != nil {
			step.Difference.add(c.node, r.Table, r.Change, limit)
			step.Overtaken = step.Overtaken || step.Difference.More < maxShown && !bytes.Equal(r.New, c.valueNow(r.Table, r.Key))
		}
	}
	switch {
	case first.Whole && first.Key == nil:
		step.What = tableVerbs[first.Op] + " the table "
		if first.Before == nil || first.Way == fsm.WayRename {
			step.Undo = ""
		}
	case len(records) > 1:
		step.What = "changed " + groupDigits(len(records)) + " entries of "
	case first.Old != nil && first.New != nil && bytes.Equal(first.Old, first.New):
		step.What, step.Undo = "saved an unchanged entry of ", ""
	default:
		if step.What = "changed an entry of "; first.Old == nil {
			step.What = "added an entry to "
		} else if first.New == nil {
			step.What = "deleted an entry of "
		}
		step.Undo = fmt.Sprintf("/tables/%s/undo?exact&key=%s&index=%d", first.Table, url.QueryEscape(string(first.Key)), first.Index)
	}
	step.What += strings.Join(names, ", ") + wayWords[first.Way]
	if step.Overtaken || slices.ContainsFunc(names, func(name string) bool { return s.checkEditable(c, name) != nil }) {
		step.Undo = ""
	}
	return step
}

// pageOfSteps returns the steps before the index in the query, and the link to older ones if there are any.
func (s *Server) pageOfSteps(c *call, list []fsm.TableRecord) (steps []*changeStep, older string) {
	before := c.number("before")
	for records := range stepsOf(list) {
		index := records[0].Index
		if len(steps) >= pageSize/2 && steps[len(steps)-1].Index != index {
			return steps, c.linkWith("before", index+1)
		}
		if before == 0 || index < before {
			steps = append(steps, s.newStep(c, records, 3))
		}
	}
	return steps, ""
}

// showChanges lists the changes of all tables. The parameter week is the day on which seven days begin.
func (s *Server) showChanges(c *call) (any, error) {
	list, err := c.node.Changes(tables.Filter{NoCaches: true}, c.token.sees)
	if err != nil {
		return nil, err
	}
	by, table := c.field("by"), c.field("table")
	week, _ := time.ParseInLocation(time.DateOnly, c.field("week"), time.Local)
	from, until := week, week.AddDate(0, 0, 7)
	if c.field("week") == "last" {
		from, until = time.Now().AddDate(0, 0, -7), time.Now().AddDate(1, 0, 0) // the leader's clock may be ahead
	}
	people, names, weeks := map[string]bool{by: true}, map[string]bool{table: true}, []time.Time{}
	list = slices.DeleteFunc(list, func(r fsm.TableRecord) bool {
		who := cmp.Or(r.Token, r.Node)
		people[who], names[r.Table] = true, true
		if !r.Time.IsZero() && (len(weeks) == 0 || r.Time.Before(weeks[len(weeks)-1])) {
			t := r.Time.Local()
			weeks = append(weeks, time.Date(t.Year(), t.Month(), t.Day()-int(t.Weekday()+6)%7, 0, 0, 0, 0, time.Local))
		}
		return by != "" && by != who || !from.IsZero() && (r.Time.Before(from) || !r.Time.Before(until))
	})
	if table != "" { // a step stays whole, since its Undo is for all its tables
		inTable := map[uint64]bool{}
		for _, r := range list {
			inTable[r.Index] = inTable[r.Index] || r.Table == table
		}
		list = slices.DeleteFunc(list, func(r fsm.TableRecord) bool {
			return r.Table != table && (r.Together == 0 || !inTable[r.Index])
		})
	}
	steps, older := s.pageOfSteps(c, list)
	return page{"changes", "Changes", map[string]any{"Steps": steps, "Older": older, "People": people, "Tables": names,
		"Weeks": weeks}}, nil
}

func (s *Server) undoChange(c *call) (any, error) {
	var undone tables.Undone
	err := s.withMajority(c, func() (err error) {
		undone, err = s.undoIndex(c, c.number("index"))
		return err
	})
	return redirect(fmt.Sprint("/changes?undone&done=", undone.Index)), err
}
