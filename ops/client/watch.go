package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/api/stepstream"
	"postraft/ops/tables"
)

// Watch calls emit for each change of a table after the raft index from, or after the current index
// if from is nil. When the connection is lost, it calls onLost, reconnects, and resumes without
// missing or repeating a change.
//
// Once the watch has started, it returns nil when ctx ends, and the error of emit if that fails. If
// the agent does not return within the client's timeout, the error says where to resume.
func (c *Client) Watch(ctx context.Context, table string, from *uint64, emit func(tables.Event) error, onLost func(error)) error {
	w := &watcher{client: c, table: table, emit: emit}
	if from != nil {
		w.position = watchPosition{known: true, complete: *from}
	}

	connected, err := w.watchOnce(ctx)
	if !connected {
		return err
	}
	for ctx.Err() == nil {
		if !isTransient(err) {
			return err
		}
		onLost(err)
		connected, err = w.resume(ctx)
		if !connected && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// isTransient reports whether an error may go away when the agent has restarted or caught up.
func isTransient(err error) bool {
	failure, ok := errors.AsType[*api.Error](err)
	return ok && (failure.Kind == api.Retry || failure.Kind == api.NoAgent)
}

// A watchPosition records how far a watch has come. Many changes can share one raft index, so a
// connection can end in the middle of an index.
type watchPosition struct {
	known    bool   // false until the agent has reported where a watch without a start index begins
	complete uint64 // all changes up to this index have been emitted
	partial  int    // the number of emitted changes with the index complete+1
}

// completeUpTo records that all changes up to an index have been emitted. An index that is already
// complete changes nothing.
func (p *watchPosition) completeUpTo(index uint64) {
	if p.known && index <= p.complete {
		return
	}
	p.known = true
	p.complete = index
	p.partial = 0
}

// countChange records that a change has been emitted. Changes arrive in the order of their indexes,
// so all earlier indexes are complete.
func (p *watchPosition) countChange(index uint64) {
	p.completeUpTo(index - 1)
	p.partial++
}

// A watcher holds the state of a watch across connections.
type watcher struct {
	client   *Client
	table    string
	emit     func(tables.Event) error
	position watchPosition
}

// resume is like watchOnce, but keeps trying to connect until the client's timeout has passed.
func (w *watcher) resume(ctx context.Context) (connected bool, err error) {
	deadline := time.Now().Add(w.client.timeout)
	for {
		wait.Sleep(ctx, retryInterval)
		connected, err = w.watchOnce(ctx)
		if connected || ctx.Err() != nil || !isTransient(err) {
			return connected, err
		}
		if time.Now().After(deadline) {
			// A new watch repeats the changes of a partial index rather than miss the rest of them.
			return false, api.Errorf(api.Retry, "%s", api.Classify(err).Text).
				Advise("to resume, repeat the command with --from %d", w.position.complete)
		}
	}
}

// watchOnce follows the table over one connection until that ends, so err is never nil. connected
// reports whether the agent had started the watch.
func (w *watcher) watchOnce(ctx context.Context) (connected bool, err error) {
	req := request{path: apiPath("tables", w.table, "watch"), noTimeout: true}
	if w.position.known {
		req.query = url.Values{"from": {formatUint(w.position.complete)}}
	}
	// The agent sends the interrupted index again from its beginning.
	repeatedIndex := w.position.complete + 1
	repeated := w.position.partial

	err = w.client.stream(ctx, req, func(body io.Reader) error {
		decoder := json.NewDecoder(body)
		for {
			var line api.WatchLine
			if err := decoder.Decode(&line); err != nil {
				return api.Errorf(api.Retry, "the agent closed the connection")
			}
			switch {
			case line.Error != nil:
				return line.Error
			case line.Event == nil:
				w.position.completeUpTo(line.At)
			case repeated > 0 && line.Event.Index == repeatedIndex:
				repeated--
			default:
				if err := w.emit(*line.Event); err != nil {
					return err
				}
				w.position.countChange(line.Event.Index)
			}
			connected = true
		}
	})
	return connected, err
}

// Steps is StepsFor a tables.FlatCopy.
func (c *Client) Steps(ctx context.Context, table, signature string, from uint64, apply func(tables.Step) bool) error {
	return c.StepsFor(ctx, tables.FlatCopy, table, signature, from, apply)
}

// StepsFor calls apply with each step that keeps a replica of a table up to date, until apply returns
// false or the connection ends. See tables.Node.NewStepperFor for signature and from. The first step
// includes every change that any node had applied before the call.
func (c *Client) StepsFor(ctx context.Context, form tables.CopyForm, table, signature string, from uint64,
	apply func(tables.Step) bool) error {
	req := request{
		path: apiPath("tables", table, "steps"),
		query: url.Values{
			"consistent": {""},
			"have":       {signature},
			"from":       {formatUint(from)},
		},
		noTimeout: true,
		noRetry:   true,
	}
	if form == tables.LayeredCopy {
		req.query.Set("temporary", "true")
	}
	return c.stream(ctx, req, func(body io.Reader) error {
		steps := stepstream.NewStepReader(body)
		steps.Budget = c.Budget
		for {
			step, err := steps.Next()
			if err != nil {
				return err
			}
			if !apply(step) {
				return nil
			}
		}
	})
}
