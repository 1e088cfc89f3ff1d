package sourcesync

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/auth"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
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

// Sync implements service.Sources. It works on every node.
func (s *Syncer) Sync(ctx context.Context, svc *service.Service, name string, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	index := slices.IndexFunc(s.config.Tables, func(table Table) bool { return table.Table == name })
	if index < 0 {
		return service.Result{}, api.Errorf(api.NotFound, "the postraft.cf of this node names no source of table %s", name).
			Advise("see: postraft source list")
	}

	for range maxSyncAttempts {
		result, err := s.syncOnce(ctx, svc, s.config.Tables[index], opts, rows)
		if !errors.Is(err, tables.ErrChanged) {
			return result, err
		}
	}
	return service.Result{}, api.Errorf(api.Retry, "the table was modified concurrently during each of %d sync attempts", maxSyncAttempts).
		Advise("to see by whom, run: postraft history %s", name)
}

// syncOnce reads the source once and imports its content. The error is tables.ErrChanged if another sync has
// finished since the read started, because that may have read newer content.
func (s *Syncer) syncOnce(ctx context.Context, svc *service.Service, table Table, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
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
	content, err := s.read(ctx, table, opts.Type, rows)
	if err != nil {
		return service.Result{}, ClassifyError(err)
	}
	s.reportNotices(table, content.Notices)

	entries := content.All()
	if exists && table.Source.IsServer() {
		entries, err = s.orders[table.Table].settle(ctx, orderCheck{
			table:    current.Permanent(),
			reading:  content,
			readTime: time.Since(start),
			reread:   func() (dict.Content, error) { return s.read(ctx, table, opts.Type, new(atomic.Int64)) },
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
func (s *Syncer) read(ctx context.Context, table Table, typ string, rows *atomic.Int64) (*source.Reading, error) {
	finder := PostmapFinder(proxy.Commands(s.config.PostfixConfigDir))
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

// reportNotices sets or clears the warning about settings of a source that could not be honoured. Only the
// leader sets it, because on another node no later sync would clear it.
func (s *Syncer) reportNotices(table Table, notices []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if len(notices) > 0 && s.states != nil {
		err = api.Errorf(api.Config, "%s", strings.Join(notices, "; ")).Advise("fix that, or remove the setting from the source's file")
	}
	effect := "table " + table.Table + " is synchronized from " + table.Source.String() + ", but not with all of its settings"
	s.config.Warnings.Report(task.Failure{Effect: effect}, err)
}
