package apiv1

import (
	"context"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/base/wait"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/api/stepstream"
	"postraft/ops/host/task"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// The endpoints in this file keep their reply open. The status is sent with the first line, so a later error
// is reported inside the stream, or by ending it.

const (
	// keepaliveInterval is the longest silence in a stream of steps.
	keepaliveInterval = time.Second

	// syncProgressInterval is the time between two progress reports of a sync.
	syncProgressInterval = 200 * time.Millisecond
)

// watchTable streams the changes of a table as lines of JSON.
func watchTable(r *gate.Request) error {
	ctx, release := r.StreamContext()
	defer release()
	r.Writer.Header().Set("Content-Type", jsonMediaType)

	started := false
	send := func(line api.WatchLine) error {
		started = true
		return gate.WriteLine(r, line)
	}
	request := service.WatchRequest{
		Table:      r.Table,
		OnEvent:    func(event tables.Event) error { return send(api.WatchLine{Event: &event}) },
		OnProgress: func(index uint64) error { return send(api.WatchLine{At: index}) },
	}
	if from, err := strconv.ParseUint(r.Query("from"), 10, 64); err == nil {
		request.From = &from
	}

	err := r.Session.Watch(ctx, request)
	if !started {
		return err
	}
	send(api.WatchLine{Error: api.ForOperator(err)})
	return nil
}

// streamSteps streams the steps with which another cluster copies a table; see stepstream.WriteStepAfter. The stream ends
// without an explanation when this node is stale or the token is no longer valid. The client learns the reason
// from its next request.
func streamSteps(r *gate.Request) error {
	// "from" only saves work, so an invalid value is as good as none.
	from, _ := strconv.ParseUint(r.Query("from"), 10, 64)
	feed, err := r.Session.OpenFeed(r.Table, r.Query("have"), from)
	if err != nil {
		return err
	}
	defer feed.Close()
	if r.Flag("temporary") {
		feed.Form = tables.LayeredCopy
	}
	ctx, release := r.StreamContext()
	defer release()
	r.Writer.Header().Set("Content-Type", "application/octet-stream")

	var lastSent time.Time
	var sentTemporary *packed.Table
	var sentStale bool
	for {
		step, err := NextStep(r, feed)
		if err != nil {
			return nil
		}
		// An empty step confirms that the copy is still current.
		hasNews := !step.IsEmpty() || !step.KeepsTemporary(sentTemporary) || step.Stale != sentStale
		if hasNews || time.Since(lastSent) >= keepaliveInterval {
			if err := WriteStep(r, step, sentTemporary); err != nil {
				return nil
			}
			sentTemporary = step.Temporary
			sentStale = step.Stale
			lastSent = time.Now()
		}
		wait.Sleep(ctx, stepstream.StepInterval)
		if ctx.Err() != nil {
			return nil
		}
	}
}

// A StepSource produces steps, possibly slowly.
type StepSource interface {
	Next() (tables.Step, error)
}

// NextStep returns the next step, and sends keepalives while it is being computed. On a busy host, comparing
// or filtering a large table can take longer than the client waits.
func NextStep(r *gate.Request, source StepSource) (tables.Step, error) {
	return runWithTicks(source.Next, keepaliveInterval, func() {
		io.WriteString(r.Writer, "\n")
		r.Flush()
	})
}

// WriteStep sends a step, without the temporary entries that the client has already.
func WriteStep(r *gate.Request, step tables.Step, sentTemporary *packed.Table) error {
	if err := stepstream.WriteStepAfter(r.Writer, step, sentTemporary); err != nil {
		return err
	}
	return r.Flush()
}

// syncSource synchronizes a table from its source, and streams the progress as lines of JSON.
func syncSource(r *gate.Request) error {
	ctx, release := r.StreamContext()
	defer release()
	opts := importOptions(r)

	var rows atomic.Int64
	sync := func() (service.Result, error) {
		return r.Session.SyncSource(ctx, r.Table, opts, &rows)
	}
	result, err := runWithTicks(sync, syncProgressInterval, func() {
		gate.WriteLine(r, api.SyncLine{Rows: rows.Load()})
	})
	if err != nil {
		gate.WriteLine(r, api.SyncLine{Error: api.ForOperator(err)})
		return nil
	}
	gate.WriteLine(r, api.SyncLine{Result: new(result.ImportReport()), Review: &result.Review})
	return nil
}

// runWithTicks calls work and returns its result. While work runs, another goroutine calls tick once per
// interval. That goroutine has finished when runWithTicks returns.
func runWithTicks[T any](work func() (T, error), interval time.Duration, tick func()) (T, error) {
	ctx, cancel := context.WithCancel(context.Background())
	var ticker sync.WaitGroup
	ticker.Go(func() {
		wait.Sleep(ctx, interval)
		task.Every(ctx, interval, tick)
	})

	result, err := work()
	cancel()
	ticker.Wait()
	return result, err
}
