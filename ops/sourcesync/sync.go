package sourcesync

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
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

	if table.Source.IsFallback() && !opts.DryRun {
		if err := svc.EndTemporaryValues(ctx, table.Table); err != nil {
			return service.Result{}, err
		}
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
	if table.Source.IsFallback() {
		return s.syncFallback(ctx, svc, own, opts, state)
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
	request := service.NewImportRequest(table.Table, opts)
	request.OverrideSource = true
	request.ReadAt = state
	request.If = tables.IfNoChangeSince(table.Table, state.Index, isSync)
	return s.importDelivery(ctx, svc, request, delivery{
		origin:     origin{Reader: node.ID(), Host: content.Host},
		definition: own.report().Digest,
		entries:    entries,
	})
}

// A delivery is what one read of a source has returned.
type delivery struct {
	origin     origin
	definition string // its digest; empty in the first moment after a start
	entries    iter.Seq2[[]byte, []byte]
}

// importDelivery imports a delivery, but holds the entries that its origin may not have received; see origin.go. A dry run holds nothing.
// It thus shows which entries are missing, and a standby with a nearly empty database does not qualify as the reader.
func (s *Syncer) importDelivery(ctx context.Context, svc *service.Service, request service.ImportRequest,
	delivered delivery) (service.Result, error) {
	if request.DryRun {
		return s.importEntries(ctx, svc, request, delivered.entries)
	}
	before := s.lineageOf(request.Table).withHostOf(delivered.origin)
	table, exists := request.ReadAt.Table(request.Table)
	isForced := request.Options.Force
	mayLag := exists && !isForced && before.covers(delivered.definition) && !before.isSettledAt(delivered.origin)

	entries := delivered.entries
	after := before.restartAt(delivered.origin, cmp.Or(delivered.definition, before.Definition))
	if mayLag && !dict.IsPattern(table.Type) {
		completed, revised, err := before.hold(delivered.origin, table.Permanent(), entries)
		if err != nil {
			return service.Result{}, err
		}
		entries = completed.All()
		after = revised
	}
	result, err := s.importEntries(ctx, svc, request, entries)
	if err != nil {
		return result, err
	}

	s.lineages.store(request.Table, after)
	if mayLag && dict.IsPattern(table.Type) && result.Import.Removed > 0 {
		s.losses.add(result.Import) // Rules depend on their order, so single ones cannot be held.
	} else if !isForced {
		s.losses.record(result.Import)
	}
	return result, nil
}

func (s *Syncer) lineageOf(table string) lineage {
	var posted provenance
	if c := s.coordinator.Load(); c != nil {
		posted = c.site.Load().provenances[table]
	}
	return s.lineages.newest(table, posted)
}

// importEntries makes a table equal to the entries, and logs the outcome.
func (s *Syncer) importEntries(ctx context.Context, svc *service.Service, request service.ImportRequest,
	entries iter.Seq2[[]byte, []byte]) (service.Result, error) {
	if !request.Options.NewVersion {
		request.Options.Digest = packed.DigestOf(entries).String()
		if result, ok := unchangedResult(svc.Node(), request.Table, request.Options); ok {
			s.proposals.withdraw(request.Table)
			return result, nil
		}
	}
	result, err := s.submit(ctx, svc, request, entries)
	svc.LogImport(request, result.Import, err)
	return result, explainImportError(request.Table, err)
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
	table.Source.Pool = &own.pool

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
