package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// An Event is one change of one entry of a table. With Whole, it is part of a change of the whole table.
type Event = fsm.Record

// Watch calls yield for each change of a table after index from, or after the current index if from is nil, as this node
// applies it. It returns when ctx ends or yield fails.
//
// Changes with the same index come in the order in which they were made. Those of an import are ordered by key. If the
// node restores a raft snapshot meanwhile, Watch yields the difference to the table before, with the index of the
// snapshot. Changes in between are lost.
//
// Watch calls idle at the start, and about once a second. All changes up to index at have then been yielded.
//
// If the history of this node lacks changes after from, the error is ErrForgotten.
func (n Node) Watch(ctx context.Context, table string, from *uint64, yield func(Event) error, idle func(at uint64) error) error {
	s, err := n.State()
	if err != nil {
		return err
	}
	last, ok := s.Table(table)
	if !ok {
		return fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	}
	at := s.Index
	if from != nil && *from < at {
		at = *from
		last, ok = n.FSM().History().At(s, table, at)
		_, begin := n.FSM().History().Records(s, table)
		if !ok || begin > at { // A version can be known although some of the changes since are not.
			return fmt.Errorf("changes of table %s after index %d: %w", table, at, n.forgotten(table))
		}
	}
	if err := idle(at); err != nil {
		return err
	}
	for due := time.Now().Add(time.Second); ; {
		owns := n.Owner(table)
		yieldOwn := func(e Event) error {
			if !owns(e.Key) {
				return nil
			}
			return yield(e)
		}
		now := n.FSM().State()
		next, _ := now.Table(table)
		records, begin := n.FSM().History().Since(now, table, at)
		renamed := last == nil && slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Way == fsm.WayRename })
		if begin > at || renamed { // another table has got this name, and brought its history along
			err = yieldDiff(Event{Index: now.Index}, last, next, yieldOwn)
		} else {
			err = yieldRecords(records, next, yieldOwn)
		}
		if err != nil {
			return err
		}
		at, last = now.Index, next
		waiting, cancel := context.WithDeadline(ctx, due)
		err = n.FSM().WaitIndex(waiting, at+1)
		cancel()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, context.DeadlineExceeded), err == nil && time.Now().After(due):
			err, due = idle(at), time.Now().Add(time.Second)
		}
		if err != nil {
			return err
		}
	}
}

// yieldRecords yields the changes in records. now is the table after the last of them.
func yieldRecords(records []fsm.Record, now *fsm.Table, yield func(Event) error) (err error) {
	for i, r := range records {
		if r.Whole {
			err = yieldDiff(r, r.Before, fsm.Undo(records[i+1:], now), yield)
		} else {
			err = yield(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// yieldDiff yields the differences between two versions of a table. e has the other fields of the events.
func yieldDiff(e Event, from, to *fsm.Table, yield func(Event) error) error {
	e.Whole = true
	for c := range fsm.Diff(entriesOf(from), entriesOf(to)) {
		e.Change = c
		if err := yield(e); err != nil {
			return err
		}
	}
	return nil
}

func entriesOf(t *fsm.Table) *packed.Table {
	if t == nil {
		return nil
	}
	return t.Table
}
