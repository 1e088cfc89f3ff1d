package sourcesync

import (
	"context"
	"errors"
	"iter"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
	"postraft/proxy"
)

// This file synchronizes fallback copies, the raft tables that answer while the server of an SQL or LDAP table is down. As with any other
// source, one node is the reader, which queries the server, and standbys can take over. A copy differs in three ways:
//
//   - A sync does only a part of the work, which the next one continues; see source.Prober. The first pass is the series of syncs that
//     fills the copy.
//   - The copy must say what the server says, so no guard holds a change back. Postfix already gets the new answers from the server.
//   - A site has many copies on one server. So the copies of a node share one time budget: the more there are, the longer each pauses.
//
// The Syncer does the reading, an ownSource keeps the pace of one copy, and the Coordinator passes reports from relays to the reader.

const (
	// fallbackCostFactor keeps the copies below a tenth of one connection's time, with a margin for early syncs and for a busy server,
	// on which the faster of two syncs understates the cost.
	fallbackCostFactor = 20

	// maxFallbackInterval limits the pause after a sync that was slow for a passing reason.
	maxFallbackInterval = 5 * time.Minute
)

// A fallbackReport has keys for which a relay has got another answer from the server than from the copy.
type fallbackReport struct {
	Table string   `json:"table"`
	Keys  []string `json:"keys"`
}

// FallbackSources returns the sources of this node that fill fallback copies, by table.
func (s *Syncer) FallbackSources() map[string]source.Source {
	sources := map[string]source.Source{}
	for table, own := range s.ownSources() {
		if own.table.Source.IsFallback() {
			sources[table] = own.table.Source
		}
	}
	return sources
}

// syncFallback is syncOnce for a fallback copy. state is the state before the read.
func (s *Syncer) syncFallback(ctx context.Context, svc *service.Service, own *ownSource, opts tables.ImportOptions,
	state *fsm.State) (service.Result, error) {
	name := own.table.Table
	var stored iter.Seq2[[]byte, []byte]
	if current, exists := state.Table(name); exists {
		stored = current.Permanent().All()
	}
	input := own.table.Source
	input.HasSecretValues = svc.HasSecretValues(ctx, input.FallbackFor())
	input.Pool = &own.pool
	input.Memory = s.config.Budget.NewReservation("")
	defer input.Memory.Release()
	reading, err := runAbandonable(ctx, &s.reads, name, func() (*source.Reading, error) {
		return own.prober.Read(ctx, input, stored, PostmapFinder(proxy.Commands(own.postfixConfigDir)))
	})
	if refusal := input.Memory.Err(); refusal != nil {
		return service.Result{}, api.Classify(refusal)
	}
	if err != nil {
		return service.Result{}, ClassifyError(err)
	}
	own.recordRound(len(s.FallbackSources()))

	opts.Way = fsm.WayServer
	opts.UTF8 = true
	opts.Force = true // Even a large removal is only what the server says.
	request := service.NewImportRequest(name, opts)
	request.OverrideSource = true // The table is closed to other writers.
	request.ReadAt = state
	// The read has built on the stored entries, so its result is void if another sync has changed them meanwhile.
	request.If = tables.IfNoChangeSince(name, state.Index, isSync)
	return s.importEntries(ctx, svc, request, reading.All())
}

// A fallbackPace has what decides the interval of a copy.
type fallbackPace struct {
	copies     int // the number of copies that share the time
	isFinished bool

	// These are the times for which the last two syncs have used the connection. They are zero for a sync of the first pass.
	busy, busyBefore time.Duration
}

// recordRound records that the prober has read the server.
func (o *ownSource) recordRound(copies int) {
	progress := o.prober.Progress()
	o.mu.Lock()
	defer o.mu.Unlock()
	next := fallbackPace{copies: copies, isFinished: progress.IsFinished, busyBefore: o.pace.busy}
	if o.pace.isFinished {
		next.busy = progress.Busy
	}
	o.pace = next
}

// fallbackInterval returns the time from the start of a successful sync of a copy to the start of the next. The first pass has no pauses,
// and a single slow sync does not delay the next.
func (o *ownSource) fallbackInterval() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case !o.pace.isFinished:
		return 0
	case !o.table.IsAdaptive:
		return o.table.Every
	}
	interval := fallbackCostFactor * time.Duration(o.pace.copies) * min(o.pace.busy, o.pace.busyBefore)
	return min(max(interval.Round(time.Second/10), minAdaptiveInterval), maxFallbackInterval)
}

// ReportToReader makes the reader of a copy look at some keys in its next sync. It returns the number of syncs that the reader has made.
func (c *Coordinator) ReportToReader(ctx context.Context, table string, keys []string) (syncs uint64, err error) {
	reader, isAssigned := c.site.Load().sources[table].reader()
	if !isAssigned {
		return 0, errors.New("the copy has no reader")
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answered, err := c.ask(ctx, reader.ID, question{Report: &fallbackReport{Table: table, Keys: keys}})
	if err != nil {
		return 0, err
	}
	return answered.Syncs, nil
}

// WithholdAnswers makes a copy give no answer for some keys on all relays, until its next sync. It needs neither the server nor the reader.
func (c *Coordinator) WithholdAnswers(ctx context.Context, table string, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	entries, err := dict.LoadRows(func(store func(key, value []byte) error) error {
		for _, key := range keys {
			if err := store([]byte(key), []byte(fallback.NoAnswer)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	// The change counts as a sync, so that a sync which has read the server earlier cannot undo it.
	request := service.NewImportRequest(table, tables.ImportOptions{Merge: true, Force: true, UTF8: true, Way: fsm.WayServer})
	request.OverrideSource = true
	_, err = c.syncer.submit(ctx, c.service, request, entries.All())
	return err
}

// takeReport answers a question with a fallbackReport.
func (c *Coordinator) takeReport(report fallbackReport) answer {
	own := c.syncer.ownSources()[report.Table]
	if own == nil {
		return answer{}
	}
	own.prober.Report(report.Keys)
	return answer{Syncs: own.prober.Progress().Rounds}
}

// IsReaderFailing reports whether the reader of a table cannot read its source, or hangs. It does not block.
func (c *Coordinator) IsReaderFailing(table string) bool {
	reader, isAssigned := c.site.Load().sources[table].reader()
	return isAssigned && (reader.IsOverdue || reader.cannotRead())
}
