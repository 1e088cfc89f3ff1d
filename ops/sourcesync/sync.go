package sourcesync

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/auth"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
	"postraft/proxy"
)

const (
	// minSyncTimeout limits one sync. A table with a longer interval gets that interval instead.
	minSyncTimeout = 2 * time.Minute

	// maxSyncAttempts is how often a source is read if other syncs of its table keep finishing during the read.
	maxSyncAttempts = 3
)

// syncTimeout returns how long one sync of the table may take.
func (t Table) syncTimeout() time.Duration {
	return max(minSyncTimeout, t.Every)
}

// syncHere reads a source on this node, and imports its content.
func (s *Syncer) syncHere(ctx context.Context, svc *service.Service, own *ownSource, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	for range maxSyncAttempts {
		result, err := s.syncOnce(ctx, svc, own, opts, rows)
		if !errors.Is(err, tables.ErrChanged) {
			return result, err
		}
	}
	return service.Result{}, api.Errorf(api.Retry, "the table was modified concurrently during each of %d sync attempts", maxSyncAttempts).
		Advise("to see by whom, run: postraft history %s", own.table.Table)
}

// syncOnce reads the source once and imports its content. The error is tables.ErrChanged if another sync has
// finished since the read started, because that may have read newer content.
func (s *Syncer) syncOnce(ctx context.Context, svc *service.Service, own *ownSource, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	table := own.table
	timeout := table.syncTimeout()
	tooSlow := api.Errorf(api.Retry, "timed out after %v", timeout).Advise("increase source_interval to allow more time")
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, tooSlow)
	defer cancel()
	if table.Source.IsRemote() {
		copier := &remoteCopier{syncer: s, service: svc, table: table}
		return copier.copyOnce(ctx, opts)
	}

	// A write that follows this state is not undone, because the source may have been read before it got the same change.
	node := svc.Node()
	if opts.NewVersion {
		if err := node.Barrier(ctx); err != nil {
			return service.Result{}, err
		}
	}
	state, err := node.State()
	if err != nil {
		return service.Result{}, err
	}
	current, exists := state.Table(table.Table)

	opts.Type = node.TypeOf(table.Table, table.Type)
	start := time.Now()
	content, err := s.read(ctx, own, opts.Type, rows)
	if err != nil {
		return service.Result{}, ClassifyError(err)
	}
	own.recordRead(time.Since(start), content.Notices)

	entries := content.All()
	if exists && table.Source.IsServer() {
		entries, err = own.order.settle(ctx, orderCheck{
			table:    current.Permanent(),
			reading:  content,
			readTime: time.Since(start),
			reread:   func() (dict.Content, error) { return s.read(ctx, own, opts.Type, new(atomic.Int64)) },
			thorough: opts.NewVersion,
		})
		if err != nil {
			return service.Result{}, ClassifyError(err)
		}
	}

	opts.Way = fsm.WayServer
	opts.MayBeEmpty = !content.IsBlank()
	opts.UTF8 = true // a source folds its keys as Unicode
	if !opts.NewVersion {
		opts.Digest = packed.DigestOf(entries).String()
		if result, ok := unchangedResult(node, table.Table, opts); ok {
			return result, nil
		}
	}

	request := service.NewImportRequest(table.Table, opts)
	request.OverrideSource = true
	request.ReadAt = state
	request.If = tables.IfNoChangeSince(table.Table, state.Index, isSync)
	result, err := svc.Session(auth.Job()).ImportEntries(ctx, request, entries)
	if err == nil && !opts.DryRun && !opts.Force {
		s.losses.record(result.Import)
	}
	return result, explainImportError(table.Table, err)
}

// isSync reports whether a change has come from a source.
func isSync(event tables.Event) bool {
	return event.Way == fsm.WayServer
}

// read reads the whole source of a table.
func (s *Syncer) read(ctx context.Context, own *ownSource, typ string, rows *atomic.Int64) (*source.Reading, error) {
	table := own.table
	finder := PostmapFinder(proxy.Commands(own.postfixConfigDir))
	memory := s.config.Budget.NewReservation("")
	defer memory.Release()
	table.Source.Memory = memory

	reading, err := runAbandonable(ctx, &s.reads, table.Table, func() (*source.Reading, error) {
		return table.Source.Read(ctx, typ, rows, finder)
	})
	if refusal := memory.Err(); refusal != nil {
		return nil, api.Classify(refusal)
	}
	return reading, err
}

// unchangedResult returns the result of a sync if the table already has opts.Digest and nothing needs
// to be written. This shortcut keeps an idle source from adding a barrier to the raft log at every sync.
func unchangedResult(node tables.Node, name string, opts tables.ImportOptions) (service.Result, bool) {
	table, exists := node.FSM().State().Table(name)
	if !exists {
		return service.Result{}, false
	}
	permanent := table.Permanent()
	if permanent.Digest().String() != opts.Digest {
		return service.Result{}, false
	}
	// Entries that expire must be refreshed, and NoUTF8 must be turned off.
	if table.Settings.ExpireAfter > 0 || table.Settings.NoUTF8 {
		return service.Result{}, false
	}

	var result service.Result
	result.Import = tables.ImportResult{
		Table:     name,
		Unchanged: permanent.Len(),
		Version:   table.Version,
		Was:       table.Version,
		DryRun:    opts.DryRun,
	}
	return result, true
}

// explainImportError adds the advice for a sync to the error of its import, which may be nil.
func explainImportError(table string, err error) error {
	if errors.Is(err, fsm.ErrTooMuch) {
		// The usual advice, to force an import, would not last beyond the next sync.
		refusal := api.Classify(err)
		return refusal.Advise("nothing was changed; if the source is correct, run: postraft source sync %s --force, or raise the limit: %s",
			table, api.RaiseRemovalLimit(refusal.Subject))
	}
	return err
}

// ClassifyError gives a kind to a non-nil error of package source. Anything but a bad configuration or
// bad data is assumed to be temporary.
func ClassifyError(err error) error {
	if classified, ok := errors.AsType[*api.Error](err); ok {
		return classified
	}
	switch {
	case errors.Is(err, source.ErrConfig):
		return api.Errorf(api.Config, "%v", err)
	case errors.Is(err, source.ErrData), errors.Is(err, dict.ErrBadSource):
		return api.Errorf(api.BadData, "%v", err)
	default:
		return api.Errorf(api.Retry, "%v", err)
	}
}
