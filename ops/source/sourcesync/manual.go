package sourcesync

import (
	"context"
	"errors"
	"sync/atomic"

	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// Sync implements service.Sources. The reader of the source does the work, so the result does not depend on this node. If no reader can be
// reached, this node does it, provided that it has the definition in effect.
func (s *Syncer) Sync(ctx context.Context, svc *service.Service, name string, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	c := s.coordinator.Load()
	if c == nil {
		return s.syncOnRequest(ctx, svc, name, opts, rows)
	}
	shared := c.site.Load().sources[name]
	reader, isAssigned := shared.reader()
	if !isAssigned || c.isSelf(reader) {
		return s.syncOnRequest(ctx, svc, name, opts, rows)
	}

	if shared.assignment.Trouble != readerDown {
		result, err := c.forward(ctx, reader.Server, newSyncRequest(name, opts), rows)
		if !errors.Is(err, errNotForwarded) {
			return result, err
		}
	}
	if self, isDefiner := shared.definer(c.node.ID()); !isDefiner || !shared.assignment.allows(self.Digest) {
		return service.Result{}, api.Errorf(api.Retry, "%s, which reads the source of table %s, does not answer", reader.Name, name).
			Advise("nothing was changed; start that agent, or define the same source on this node")
	}
	return s.syncOnRequest(ctx, svc, name, opts, rows)
}

// syncOnRequest synchronizes a table on this node, outside of its schedule.
func (s *Syncer) syncOnRequest(ctx context.Context, svc *service.Service, name string, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	src := s.trackedSources()[name]
	if src == nil {
		return service.Result{}, s.notDefinedError(name)
	}
	began := src.begin(svc.Node().FSM().State().Index)
	requested := s.syncHere(ctx, svc, src, opts, rows)
	if opts.DryRun {
		if requested.err != nil {
			return requested.result, requested.err
		}
		return service.Explain(requested.result, nil, func(refusal error) error { return explainImportError(name, refusal) })
	}
	if requested.err != nil {
		src.recordManualFailure()
	} else if opts.Force {
		s.losses.accept(name)
	}

	// The caller may look at the status next, and should find a loss there, and no failure that this sync has ended.
	if c := s.coordinator.Load(); c != nil {
		if requested.err == nil {
			src.recordSync(began, requested.result.Import, nil)
		}
		c.update()
	}
	return requested.result, requested.err
}

// syncHere synchronizes a table on this node.
func (s *Syncer) syncHere(
	ctx context.Context, svc *service.Service, src *trackedSource, opts tables.ImportOptions, rows *atomic.Int64,
) *tableSync {
	if src.table.Source.IsRemote() {
		return s.syncRemoteTable(ctx, svc, src, opts)
	}
	requested := newTableSync(src, opts)
	requested.rows = rows
	s.runRequestedBatch(ctx, svc, requested)
	if requested.isTooSlow {
		s.runRequestedBatch(ctx, svc, requested) // The table is in the slow lane now, which gives it more time.
	}
	return requested
}

// runRequestedBatch synchronizes a table. Unless that is a dry run, those other tables of its database follow that belong with it.
func (s *Syncer) runRequestedBatch(ctx context.Context, svc *service.Service, requested *tableSync) {
	s.refreshLogin(ctx, requested.src)
	b := &batch{
		syncer:   s,
		service:  svc,
		database: s.databases.of(requested.src),
		effort:   source.OnRequest,
		tables:   []*tableSync{requested},
	}

	starts := map[*trackedSource]syncStart{}
	if c := s.coordinator.Load(); c != nil && b.database != nil && !requested.options.DryRun {
		for _, other := range c.tablesOf(ctx, b.database, reading) {
			switch {
			case other == requested.src:
			case b.takesAlong(requested.src, other):
				b.tables = append(b.tables, newTableSync(other, tables.ImportOptions{}))
				starts[other] = other.begin(c.node.FSM().State().Index)
			default:
				b.skipped = append(b.skipped, other)
			}
		}
	}
	b.run(ctx)
	isByOperator := requested.options.NewVersion && !requested.options.DryRun // The agent's own requests need no new version.
	if isByOperator && isEveryHostDown(b.readResult) {
		s.fence(b.database)
	}

	for _, t := range b.tables[1:] {
		if t.err == nil {
			t.src.recordSync(starts[t.src], t.result.Import, nil)
		} else if !t.src.hasFailed() {
			t.src.recordManualFailure()
		}
	}
}

// takesAlong reports whether the requested sync of one table includes another. A source with its own source_interval keeps that. A fallback
// copy does not, because one forced sync must release all copies of the database.
func (b *batch) takesAlong(requested, other *trackedSource) bool {
	isQuick := b.database.lane == quickLane && other.readerKey().lane == quickLane
	hasExpiringEntries := b.service.Node().SettingsOf(other.table.Table).ExpireAfter > 0
	return isQuick && !hasExpiringEntries && (other.table.Source.IsFallback() || other.table.hasIntervalOf(requested.table))
}

// syncRemoteTable is syncHere for a table of another cluster.
func (s *Syncer) syncRemoteTable(ctx context.Context, svc *service.Service, src *trackedSource, opts tables.ImportOptions) *tableSync {
	ctx, cancel := src.table.withSyncTimeout(ctx)
	defer cancel()
	replicator := &replicator{syncer: s, service: svc, table: src.table}
	requested := newTableSync(src, opts)
	for range maxSyncAttempts {
		requested.result, requested.err = replicator.syncOnce(ctx, opts)
		if !errors.Is(requested.err, opresult.ErrChanged) {
			break
		}
	}
	return requested
}

func (s *Syncer) notDefinedError(table string) error {
	if _, isDefined := s.SourceOf(table); !isDefined {
		return noSourceError(table)
	}
	return api.Errorf(api.Retry, "the source of table %s has no reader yet", table).Advise("see: postraft status")
}

func noSourceError(table string) error {
	return api.Errorf(api.NotFound, "there is no source of table %s", table).Advise("see: postraft source list")
}
