package sourcesync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/fallbacks"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// This file turns what a batch has read of a source into the entries to import.

func (b *batch) prepareSource(ctx context.Context, t *tableSync) error {
	reading := t.outcome.Reading
	t.src.recordNotices(reading.Notices)
	t.options.MayBeEmpty = !reading.IsBlank()
	t.entries = reading.All()

	current, exists := b.state.Table(t.name())
	if exists && b.database != nil {
		var err error
		t.entries, err = t.src.order.settle(ctx, orderCheck{
			table:    current.Permanent(),
			reading:  reading,
			readTime: b.readResult.Busy,
			reread: func() (dict.Content, error) {
				return b.readAlone(ctx, t, new(atomic.Int64), &b.database.reader.Pool)
			},
			thorough: t.options.NewVersion,
		})
		if err != nil {
			return ClassifyError(err)
		}
	}
	if err := b.holdMissingEntries(t, current); err != nil {
		return err
	}

	if err := b.holdExcessDeletions(t, current); err != nil {
		return err
	}
	if len(fallbacks.ForcedKeys(b.service.Node().FSM().History(), b.state, t.name())) > 0 {
		t.options.NewVersion = true // Even if the database has the same values, the relays must learn that a sync has seen them.
	}
	t.options.Digest = packed.DigestOf(t.entries).String()
	if unchanged, ok := unchangedResult(b.service.Node(), t.name(), t.options); ok && !t.options.NewVersion {
		b.syncer.proposals.withdraw(t.name())
		t.result.Import = unchanged
		t.entries = nil
		return nil
	}
	if len(b.tables)+len(b.skipped) > 1 {
		t.compareWith(current)
		t.exceedsLimit = b.excessRemoval(t, t.counts.Removed, entriesBefore(t.counts)) != ""
	}
	return nil
}

// compareWith sets the counts for the import into a table, which may be nil. It also lists the new and the changed keys of a source.
func (t *tableSync) compareWith(table *fsm.Table) {
	before := &packed.Table{}
	t.counts = tables.ImportResult{Table: t.name()}
	if table != nil {
		before = table.Permanent()
		t.counts.Was = table.Version
	}
	for key, value := range t.entries {
		old, exists := before.Get(key)
		switch {
		case !exists:
			t.counts.Added++
		case !bytes.Equal(old, value):
			t.counts.Changed++
		default:
			t.counts.Unchanged++
			continue
		}
		if table != nil && !t.isFallback() && !bytes.Contains(key, []byte("{")) { // A fallback copy has no answer for a key with a brace.
			t.changedKeys = append(t.changedKeys, string(key))
		}
	}
	t.counts.Removed = before.Len() - t.counts.Changed - t.counts.Unchanged
	t.counts.Differs = t.counts.Modified() > 0 || table == nil
}

// holdMissingEntries keeps the entries that the origin of a read may not have received; see origin.go. A dry run holds nothing. It thus
// shows which entries are missing, and a standby with a nearly empty database does not qualify as the reader.
func (b *batch) holdMissingEntries(t *tableSync, table *fsm.Table) error {
	check := b.checkOrigin(t, table)
	t.lineage = &check.restarted
	t.mayLag = check.mayLag && !t.options.DryRun
	if !check.mayLag || dict.IsPattern(table.Type) {
		return nil
	}
	completed, revised, err := check.before.hold(b.origin(t), table.Permanent(), t.entries)
	if err != nil {
		return err
	}
	t.lineage = &revised
	if !t.options.DryRun {
		t.entries = completed.All()
	}
	return nil
}

// An originCheck compares the origin of a sync with those of the earlier ones.
type originCheck struct {
	mayLag    bool    // another origin has delivered entries that this one may lack
	before    lineage // before the sync
	restarted lineage // after the sync, if that holds no entry
}

// checkOrigin examines the origin of a sync. table is nil before the first commit.
func (b *batch) checkOrigin(t *tableSync, table *fsm.Table) originCheck {
	from := b.origin(t)
	definition := t.src.report().Digest // It is empty in the first moment after a start.
	before := b.syncer.lineageOf(t.name())
	check := originCheck{
		mayLag:    table != nil && !b.isForced(t) && before.covers(definition) && !before.isSettledAt(from),
		before:    before,
		restarted: before.restartAt(from, cmp.Or(definition, before.Definition)),
	}
	check.before.trial = t.src.lastTrial()
	return check
}

func (s *Syncer) lineageOf(table string) lineage {
	var posted provenance
	if c := s.coordinator.Load(); c != nil {
		posted = c.site.Load().provenances[table]
	}
	return s.lineages.newest(table, posted)
}

// recordLoss remembers a sync of a source that has removed suspiciously much.
func (b *batch) recordLoss(t *tableSync) {
	table, _ := b.state.Table(t.name())
	if t.mayLag && dict.IsPattern(table.Type) && t.result.Import.Removed > 0 {
		b.syncer.losses.add(t.result.Import) // Rules depend on their order, so single ones cannot be held.
	} else if !t.options.Force && t.mayDelete != anything {
		b.syncer.losses.record(t.result.Import)
	}
}

// readAlone reads the whole source of a table, outside of any snapshot. pool is nil for a command.
func (b *batch) readAlone(ctx context.Context, t *tableSync, rows *atomic.Int64, pool *source.Pool) (*source.Reading, error) {
	table := t.src.table
	finder := PostmapFinder(postcmd.Commands(t.src.postfixConfigDir))
	memory := b.newReservation(t)
	defer memory.Release()
	table.Source.Memory = memory
	table.Source.Pool = pool
	table.Source.FoldsUTF8 = table.Source.IsServer() && b.service.AllRelaysFoldUTF8(ctx)
	reading, err := runAbandonable(ctx, &b.syncer.reads, table.Table, func() (*source.Reading, error) {
		return table.Source.Read(ctx, t.options.Type, rows, finder)
	})
	if refusal := memory.Err(); refusal != nil {
		return nil, api.Classify(refusal)
	}
	return reading, err
}

// unchangedResult returns the result of a sync if the table already has opts.Digest and nothing needs
// to be written. This shortcut keeps an idle source from adding a barrier to the raft log at every sync.
func unchangedResult(node tables.Node, name string, opts tables.ImportOptions) (tables.ImportResult, bool) {
	table, exists := node.FSM().State().Table(name)
	if !exists || table.Permanent().Digest().String() != opts.Digest {
		return tables.ImportResult{}, false
	}

	// Entries that expire must be refreshed, and NoUTF8 must be turned off.
	if table.Settings.ExpireAfter > 0 || table.Settings.NoUTF8 {
		return tables.ImportResult{}, false
	}
	return resultWithoutChange(name, table, opts), true
}

func resultWithoutChange(name string, table *fsm.Table, opts tables.ImportOptions) tables.ImportResult {
	return tables.ImportResult{
		Table:     name,
		Unchanged: table.Permanent().Len(),
		Version:   table.Version,
		Was:       table.Version,
		DryRun:    opts.DryRun,
	}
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
