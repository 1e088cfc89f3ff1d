package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/fsm"
)

// idleInterval is the time between two progress reports of Watch.
const idleInterval = time.Second

// An Event is one change of one entry. If Whole is set, it is part of a change of the whole table.
type Event = fsm.Record

// Watch calls yield for each change of a table as this node applies it, until ctx ends or a
// callback fails. It starts after the index from, or after the current index if from is nil. If
// the history lacks changes after from, the error is ErrForgotten.
//
// Changes with the same index arrive in the order in which they were made, and those of an import
// in the order of their keys. If the node restores a raft snapshot, Watch yields the net
// difference with the index of the snapshot.
//
// Watch calls idle at the start and about once a second, with the index up to which all changes
// have been yielded.
func (n Node) Watch(ctx context.Context, table string, from *uint64, yield func(Event) error, idle func(at uint64) error) error {
	w, err := n.newWatcher(table, from, yield)
	if err != nil {
		return err
	}
	var idleDue time.Time
	for {
		if !time.Now().Before(idleDue) {
			if err := idle(w.index); err != nil {
				return err
			}
			idleDue = time.Now().Add(idleInterval)
		}
		if err := w.catchUp(); err != nil {
			return err
		}
		if err := w.wait(ctx, idleDue); err != nil {
			return err
		}
	}
}

// A watcher is the position of one call of Watch.
type watcher struct {
	node  Node
	name  string
	yield func(Event) error

	index uint64     // all changes up to this index have been yielded
	table *fsm.Table // the table as of index; nil if it did not exist
}

func (n Node) newWatcher(name string, from *uint64, yield func(Event) error) (*watcher, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	table, exists := state.Table(name)
	if !exists {
		return nil, noTableError(name)
	}
	index := state.Index
	if from != nil && *from < index {
		index = *from
		if n.HidesPast(name, index+1) { // That is the first change that the watcher would yield.
			return nil, hiddenPastError(index)
		}
		previous, known := n.FSM().History().At(state, name, index)
		// A version can be known although some of the later changes have been evicted.
		_, completeAfter := n.FSM().History().Records(state, name)
		if !known || completeAfter > index {
			return nil, fmt.Errorf("changes of table %s after index %d: %w", name, index, n.forgotten(name))
		}
		table = previous
	}
	return &watcher{
		node:  n,
		name:  name,
		yield: yield,
		index: index,
		table: table,
	}, nil
}

// catchUp yields the changes that the node has applied since the last call.
func (w *watcher) catchUp() error {
	owns := w.node.Owner(w.name)
	yieldOwn := func(event Event) error {
		if !owns(event.Key) {
			return nil
		}
		return w.yield(event)
	}

	state := w.node.FSM().State()
	current, _ := state.Table(w.name)
	records, completeAfter := w.node.FSM().History().Since(state, w.name, w.index)

	// A table that is renamed to the watched name brings its own history, which does not apply.
	renamed := w.table == nil && slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Way == fsm.WayRename })
	var err error
	if renamed || completeAfter > w.index {
		err = yieldDiff(Event{Index: state.Index}, w.table, current, yieldOwn)
	} else {
		err = yieldRecords(records, current, yieldOwn)
	}
	if err != nil {
		return err
	}
	w.index = state.Index
	w.table = current
	return nil
}

// wait returns when the node has applied another log entry, or at the deadline.
func (w *watcher) wait(ctx context.Context, deadline time.Time) error {
	waitCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := w.node.FSM().WaitIndex(waitCtx, w.index+1)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// yieldRecords yields the changes in records. current is the table after the last of them.
func yieldRecords(records []fsm.Record, current *fsm.Table, yield func(Event) error) error {
	for i, record := range records {
		var err error
		if record.Whole {
			after := fsm.Undo(records[i+1:], current)
			err = yieldDiff(record, record.Before, after, yield)
		} else {
			err = yield(record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// yieldDiff yields the differences between two versions of a table, as copies of template.
func yieldDiff(template Event, from, to *fsm.Table, yield func(Event) error) error {
	for change := range fsm.DiffItems(from, to) {
		event := template
		event.Whole = true
		event.Change = change
		if err := yield(event); err != nil {
			return err
		}
	}
	return nil
}
