package sourcesync

import (
	"context"
	"errors"
	"sync/atomic"

	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// Sync implements service.Sources. The reader of the source does the work, so the result does not depend on this node. If no reader can be
// reached, this node does it, provided that it has the definition in effect.
func (s *Syncer) Sync(ctx context.Context, svc *service.Service, name string, opts tables.ImportOptions,
	rows *atomic.Int64) (service.Result, error) {
	c := s.coordinator.Load()
	if c == nil || s.earlier.leaderReads(name) {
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
	own := s.ownSources()[name]
	if own == nil {
		return service.Result{}, s.notDefinedError(name)
	}
	began := own.begin(svc.Node().FSM().State().Index)
	result, err := s.syncHere(ctx, svc, own, opts, rows)
	if err != nil && !opts.DryRun {
		own.recordManualFailure()
	}

	// The caller may look at the status next, and should find a loss there, and no failure that this sync has ended.
	if c := s.coordinator.Load(); c != nil && err == nil && !opts.DryRun {
		own.recordSync(began, result.Import, nil)
		c.update()
	}
	return result, err
}

func (s *Syncer) notDefinedError(table string) error {
	state, isDefined := s.SourceOf(table)
	switch {
	case !isDefined:
		return noSourceError(table)
	case s.earlier.leaderReads(table):
		return api.Errorf(api.NotFound, "this node has no source of table %s, and %s runs an earlier release", table, state.Reader).
			Advise("run the command there")
	default:
		return api.Errorf(api.Retry, "the source of table %s has no reader yet", table).Advise("see: postraft status")
	}
}

func noSourceError(table string) error {
	return api.Errorf(api.NotFound, "there is no source of table %s", table).Advise("see: postraft source list")
}
