package sourcesync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"postraft/dict/base/wait"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/api/stepstream"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// Pauses between two connections to another cluster.
const (
	minReconnectPause       = 50 * time.Millisecond
	maxPauseAfterRetry      = time.Second      // the error is transient
	maxPauseAfterOtherError = 15 * time.Second // somebody must fix the error
)

// maxBacklog is how far the replicator may fall behind the stream before it reconnects. A new connection
// delivers all pending changes as a single step.
const maxBacklog = 3 * stepstream.StepInterval

// clockTolerance is how far the clocks of two clusters may seem to differ before expiries are corrected for it. The time that a step
// takes to arrive looks like such a difference.
const clockTolerance = 5 * time.Second

// A replicator keeps a table equal to a table of another cluster. It is not safe for concurrent use.
//
// The replica never goes back in time, even if another node has synchronized it in between: the first step
// of a connection is at least as new as anything read before, and a step is applied only if nobody else
// has changed a permanent value since the previous one.
type replicator struct {
	syncer  *Syncer
	service *service.Service
	table   Table

	nextRelay int    // counts failed relays; selects the one to try first
	lastURL   string // of the relay that has sent the last step
	lastIndex uint64 // in the other cluster, of the last step that was applied
	isStale   bool   // Step.Stale of that step
}

// A stepHandler is called after each applied step, with the time it took to apply. It returns whether the
// connection should continue.
type stepHandler func(result service.Result, took time.Duration) bool

// A stepOutcome is the outcome of one step, or of a connection that has failed.
type stepOutcome struct {
	start   time.Time
	result  tables.ImportResult
	isStale bool // see tables.Step.Stale
	err     error
}

// A stepReporter receives the outcomes of one connection. It returns whether the connection may continue.
type stepReporter func(outcome stepOutcome) (mayContinue bool)

// run follows the other cluster until ctx ends. It calls newReporter before each connection. It reports each step, and each failure
// that no other relay has made up for.
func (c *replicator) run(ctx context.Context, newReporter func() stepReporter) {
	pause := minReconnectPause
	for ctx.Err() == nil {
		report := newReporter()
		start := time.Now()
		err := c.connect(ctx, tables.ImportOptions{}, c.newFollowHandler(report))
		switch {
		case ctx.Err() != nil:
			return
		case err == nil || errors.Is(err, opresult.ErrChanged):
			pause = minReconnectPause
		case api.HasKind(err, api.Retry):
			pause = min(2*pause, maxPauseAfterRetry)
			report(stepOutcome{start: start, err: err})
		default:
			pause = min(2*pause, maxPauseAfterOtherError, c.table.Every)
			report(stepOutcome{start: start, err: err})
		}
		wait.Sleep(ctx, pause)
	}
}

// newFollowHandler returns the stepHandler for one connection of run.
func (c *replicator) newFollowHandler(report stepReporter) stepHandler {
	connectedAt := time.Now()
	isFirstStep := true
	var backlog time.Duration
	return func(result service.Result, took time.Duration) bool {
		if !report(stepOutcome{start: time.Now(), result: result.Import, isStale: c.isStale}) {
			return false
		}

		// The first step may be a whole table, so its duration says nothing about keeping up.
		if !isFirstStep {
			backlog = max(0, backlog+took-stepstream.StepInterval)
		}
		isFirstStep = false
		if backlog > maxBacklog {
			return false
		}

		// Entries that expire are only refreshed by the whole table, which a new connection sends.
		expires := c.service.Node().SettingsOf(c.table.Table).ExpireAfter > 0
		return !expires || time.Since(connectedAt) < c.table.Every
	}
}

// syncOnce brings the table up to date with a single step.
func (c *replicator) syncOnce(ctx context.Context, opts tables.ImportOptions) (service.Result, error) {
	var first service.Result
	err := c.connect(ctx, opts, func(result service.Result, _ time.Duration) bool {
		first = result
		return false
	})
	return first, err
}

// connect applies the steps of the first relay that sends any, until handle returns false or the connection
// ends. The error is opresult.ErrChanged if somebody else has changed the table meanwhile.
func (c *replicator) connect(ctx context.Context, opts tables.ImportOptions, handle stepHandler) error {
	remote, err := runAbandonable(ctx, &c.syncer.reads, c.table.Table, c.table.Source.Remote)
	if err != nil {
		return ClassifyError(err)
	}
	state, err := c.service.Node().State()
	if err != nil {
		return err
	}
	stream := &stepStream{replicator: c, remote: remote, opts: opts, handle: handle}
	if local, exists := state.Table(c.table.Table); exists {
		stream.version = local.Version
		// Without a signature, the relay sends the whole table, which counts as written again.
		if !opts.NewVersion && local.Settings.ExpireAfter == 0 {
			stream.signature = tables.CopySignature(local)
		}
	}

	kind := api.Retry
	var failures []string
	for range remote.URLs {
		url := remote.URLs[c.nextRelay%len(remote.URLs)]
		connErr := stream.readFrom(ctx, url)
		if connErr != nil {
			c.nextRelay++
		}
		if errors.Is(connErr, budget.ErrExhausted) {
			return connErr // every relay would send the same table
		}
		if stream.received {
			return stream.applyErr
		}
		failure := explainRemoteError(connErr)
		failures = append(failures, url+": "+failure.Error())
		if failure.Kind != api.Retry {
			kind = failure.Kind
		}
	}
	// The order is fixed so that the warning does not change with every attempt.
	slices.Sort(failures)
	return api.Errorf(kind, "%s", strings.Join(failures, "; "))
}

// A stepStream applies the steps of one connection.
type stepStream struct {
	replicator *replicator
	remote     *source.Remote
	opts       tables.ImportOptions
	handle     stepHandler
	signature  string // of the local table at the start

	version  uint64 // of the local table after the previous step
	received bool   // at least one step has arrived
	applyErr error  // why the last step could not be applied

	clockOffset time.Duration // see tables.Step

	// settled has the temporary values of the previous step if that has found nothing to change, and is otherwise nil.
	settled *packed.Table
}

// readFrom applies the steps from one relay. It returns only errors of the connection.
func (s *stepStream) readFrom(ctx context.Context, url string) error {
	remoteTable := cmp.Or(s.remote.Table, s.replicator.table.Table)
	relay := newRemoteClient(s.remote, url)
	relay.Budget = s.replicator.syncer.config.Budget
	return relay.StepsFor(ctx, tables.LayeredCopy, remoteTable, s.signature, s.replicator.lastIndex, func(step tables.Step) bool {
		s.received = true
		s.replicator.logNewRelay(url)
		start := time.Now()
		result, err := s.apply(ctx, step)
		if err != nil {
			s.applyErr = err
			return false
		}
		return s.handle(result, time.Since(start))
	})
}

// apply submits one step to the write path.
func (s *stepStream) apply(ctx context.Context, step tables.Step) (service.Result, error) {
	replicator := s.replicator
	ctx, cancel := context.WithTimeout(ctx, replicator.table.syncTimeout())
	defer cancel()

	request := service.NewImportRequest(replicator.table.Table, s.opts)
	request.Options.Way = fsm.WayServer
	request.OverrideSource = true
	request.If = tables.IfNoChangeSince(request.Table, s.version, concernsReplica)
	if step.Temporary == nil {
		// An older relay sends its temporary values as permanent ones. They replace those that a newer relay has sent.
		step.Temporary = &packed.Table{}
	} else {
		s.measureClockOffset(step.Time)
	}
	step.ClockOffset = s.clockOffset
	temporary := step.Temporary
	if s.isSettled(step) {
		step.Temporary = nil
	}

	result, err := replicator.service.Session(auth.Job()).ApplyStep(ctx, request, step)
	if err != nil {
		return result, explainImportError(replicator.table.Table, err)
	}
	isUnchanged := result.Import.Version == s.version
	s.settled = nil
	if isUnchanged {
		s.settled = temporary
	}
	s.version = result.Import.Version
	replicator.lastIndex = step.Index
	replicator.isStale = step.Stale

	// In a stream of single changes, removing one entry from a small table is no loss.
	if result.Lost > 1 && !s.opts.DryRun && !s.opts.Force {
		loss := result.Import
		loss.Removed = result.Lost
		replicator.syncer.losses.record(loss)
	}
	return result, nil
}

// measureClockOffset keeps a wrong clock in either cluster from ending copied values early or late. sentAt is the time of a step.
func (s *stepStream) measureClockOffset(sentAt time.Time) {
	offset := s.replicator.service.Node().Now().Sub(sentAt)
	if (offset - s.clockOffset).Abs() > clockTolerance {
		s.clockOffset = offset.Round(time.Second)
		s.settled = nil
	}
}

// isSettled reports whether the local table is known to have the temporary values of a step. An idle stream then need not compare
// them all every second.
func (s *stepStream) isSettled(step tables.Step) bool {
	local, exists := s.replicator.service.Node().FSM().State().Table(s.replicator.table.Table)
	return exists && local.Version == s.version && step.IsEmpty() && step.KeepsTemporary(s.settled)
}

// concernsReplica reports whether a local change makes the table differ from what the other cluster believes it has sent. A note or a
// temporary value does not.
func concernsReplica(event tables.Event) bool {
	return event.Whole || isSync(event) || !bytes.Equal(event.OldItem().Permanent.Value, event.NewItem().Permanent.Value)
}

// logNewRelay logs the relay that has sent a step, unless it also sent the previous one.
func (c *replicator) logNewRelay(url string) {
	if url == c.lastURL {
		return
	}
	c.lastURL = url
	c.syncer.config.Logger.Info("source connected", "table", c.table.Table, "url", url)
}
