package sourcesync

import (
	"maps"
	"slices"
	"time"

	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file turns what a round has read of a fallback copy into the entries to import. A copy keeps its last good answers instead:
//
//   - if it would lose too many of them, because the database may be in the middle of a restore (fallbackguards.go);
//   - if it would lose some to a replica that lags (origin.go);
//   - while its successor, the copy for a new query, is being filled in the reader's memory.
//
// The first case is an error. The other two are a holdReason. In all three, withdraw.go keeps the copy from answering for changed keys.

// A holdReason says why a copy keeps its answers although its sync has succeeded.
type holdReason int

const (
	notHeld holdReason = iota
	heldForLag
	heldForSuccessor
)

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

// baseOf returns the entries that the update of a copy builds on: those of its successor, or else of its table. It may return nil.
func (r *round) baseOf(t *tableSync) *packed.Table {
	if successor := t.own.fallback.currentSuccessor(); successor != nil {
		return successor
	}
	if table, exists := r.state.Table(t.name()); exists {
		return table.Permanent()
	}
	return nil
}

// prepareFallbacks guards the copies that have been read, and sets their entries. The sources must have been prepared.
func (r *round) prepareFallbacks() {
	fallbacks := slices.DeleteFunc(slices.Clone(r.tables), func(t *tableSync) bool { return !t.isFallback() || t.err != nil })
	r.guardFallbacks(fallbacks)

	for _, t := range fallbacks {
		update := t.outcome.Update
		if update != nil && update.WasFinished { // During the first fill, an added key is no change of the database.
			t.changedKeys = slices.Concat(update.Added, update.Changed)
		}
		if t.err != nil {
			continue
		}
		table, _ := r.state.Table(t.name())
		if table != nil {
			t.result.Import = resultWithoutChange(t.name(), table, t.options)
		}
		if t.options.DryRun {
			r.previewFallback(t)
		} else {
			r.advanceFallback(t, table)
		}
	}
}

// previewFallback sets the entries of a copy for a dry run, which remembers nothing.
func (r *round) previewFallback(t *tableSync) {
	if t.outcome.Update != nil {
		t.entries = r.updatedEntries(t).All()
	}
}

// advanceFallback sets the entries of a copy, or the reason to hold it. table is nil if the copy does not exist yet.
func (r *round) advanceFallback(t *tableSync, table *fsm.Table) {
	before := r.openLineage(t, table)
	if t.mayLag {
		t.lineage = new(lineageAfterUpdate(before, r.origin(t), t.outcome.Update))
	}
	if t.lineage.Held > 0 {
		t.hold = heldForLag
		return
	}
	update := t.outcome.Update
	if update == nil {
		return
	}

	wanted := r.updatedEntries(t)
	t.own.fallback.recordUpdate(wanted)
	hasWorkingCopy := table != nil && (update.ReplacesFinishedCopy || t.own.fallback.currentSuccessor() != nil)
	if hasWorkingCopy && !update.IsFinished && !update.HasSecretValues { // The working copy may have secrets, which must go at once.
		t.hold = heldForSuccessor
		t.own.fallback.setSuccessor(wanted)
		return
	}
	if table == nil || t.options.NewVersion || wanted.Digest() != table.Permanent().Digest() {
		t.entries = wanted.All()
	}
}

// lineageAfterUpdate returns the lineage of a copy after an update, which may be nil. Its Held counts the answers that the origin lacks, and
// may never have received.
func lineageAfterUpdate(before lineage, from origin, update *source.FallbackUpdate) lineage {
	if update == nil || update.StartsAfresh {
		return before.holdAll(from, nil, nil)
	}
	return before.holdAll(from, update.Added, update.Removed)
}

// updatedEntries returns the entries of a copy after the update that the round has read.
func (r *round) updatedEntries(t *tableSync) *packed.Table {
	if t.outcome.Update.StartsAfresh {
		return withEdits(&packed.Table{}, t.outcome.Update.Edits)
	}
	return withEdits(r.baseOf(t), t.outcome.Update.Edits)
}

// withEdits returns a table with some entries changed. An empty value deletes its entry.
func withEdits(table *packed.Table, edits map[string]string) *packed.Table {
	editor := table.Edit()
	for _, key := range slices.Sorted(maps.Keys(edits)) {
		if value := edits[key]; value == "" {
			editor.Delete([]byte(key))
		} else {
			editor.Put([]byte(key), []byte(value))
		}
	}
	return editor.Table()
}

// concludeFallback records how the sync of a copy has ended.
func (r *round) concludeFallback(t *tableSync) {
	if t.err != nil || t.options.DryRun || t.hold == heldForLag {
		t.own.fallback.discardUpdate(t.reported)
		return
	}
	if t.hold == notHeld {
		t.own.fallback.setSuccessor(nil)
	}
	shareOfTime := r.readResult.Busy / time.Duration(len(r.tables))
	t.own.fallback.recordRound(t.outcome.OldestAnswer, shareOfTime)
}
