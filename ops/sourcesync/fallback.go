package sourcesync

import (
	"maps"
	"slices"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// This file turns what a round has read of a fallback copy into the entries to import. A copy stays behind, with its last good answers:
//
//   - if its query fails, or waits for its next attempt;
//   - if it would lose more answers than a source may, or any while another table of the database is refused for a large loss;
//   - if it would lose answers that the present reader or host has never delivered, because that may be a replica which lags;
//   - while its successor for a new query is being filled.
//
// Such a copy gives no answer for the keys that have changed since, in any table of the database.

// minTellingLoss is the size from which the refused loss of one copy casts doubt on the others. A small table is often emptied on purpose.
const minTellingLoss = 20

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

// baseOf returns the entries that a round continues: those of the successor that is being filled, or else of the table. It may be nil.
func (r *round) baseOf(t *tableSync) *packed.Table {
	if successor := t.own.copy.currentSuccessor(); successor != nil {
		return successor
	}
	if table, exists := r.state.Table(t.name()); exists {
		return table.Permanent()
	}
	return nil
}

// prepareCopies guards the copies that have been read, and sets their entries. The sources must have been prepared.
func (r *round) prepareCopies() {
	isForced := slices.ContainsFunc(r.tables, func(t *tableSync) bool { return t.options.Force })
	var copies []*tableSync
	for _, t := range r.tables {
		if t.isCopy() && t.err == nil {
			t.options.Force = isForced // The operator has confirmed that the database is right.
			t.err = r.guardLoss(t)
			copies = append(copies, t)
		}
	}

	refused := r.tableWithRefusedLoss()
	for _, t := range copies {
		update := t.read.Update
		if t.err == nil && refused != "" && !isForced && update != nil && len(update.Removed) > 0 {
			t.err = api.Errorf(api.BadData, "the fallback copy keeps its answers, because the database has lost too much of table %s", refused).
				Because(api.ReasonRemovalLimit).
				Advise("restore the database; if it is correct, run: postraft source sync %s --force", refused)
		}
		if update != nil && update.WasFinished {
			t.keys = slices.Concat(update.Added, update.Changed)
		}
		if t.err == nil {
			r.prepareCopy(t)
		}
	}
}

// guardLoss refuses an update that loses more answers than the table's max-removal allows.
func (r *round) guardLoss(t *tableSync) error {
	update := t.read.Update
	table, exists := r.state.Table(t.name())
	if update == nil || !exists || t.options.Force {
		return nil
	}
	excess := isTooMuch(table.Settings, min(update.Lost, update.Found), update.Found)
	if excess == "" {
		return nil
	}
	t.isLossRefused = update.Lost >= minTellingLoss
	return api.Errorf(api.BadData, "the fallback copy keeps its answers, because it would lose %s", excess).
		Because(api.ReasonRemovalLimit).
		Advise("restore the database; if it is correct, run: postraft source sync %s --force", t.name())
}

// tableWithRefusedLoss returns a table of the database that is refused for a large loss, or "".
func (r *round) tableWithRefusedLoss() string {
	for _, t := range r.tables {
		if t.isLossRefused {
			return t.name()
		}
	}
	for _, own := range r.resting {
		if own.hasRefusedLoss() {
			return own.table.Table
		}
	}
	return ""
}

// prepareCopy sets the entries of a copy that has passed the guards against a loss.
func (r *round) prepareCopy(t *tableSync) {
	table, exists := r.state.Table(t.name())
	if exists {
		t.result.Import = resultWithoutChange(t.name(), table, t.options)
	}
	update := t.read.Update
	if !t.options.DryRun && r.lacksHeldAnswers(t, table) {
		t.isBehind = true
		return
	}
	if update == nil {
		return
	}

	base := r.baseOf(t)
	if update.StartsAfresh {
		base = &packed.Table{}
	}
	wanted := withEdits(base, update.Edits)
	hasPredecessor := exists && (update.ReplacesFinishedCopy || t.own.copy.currentSuccessor() != nil)
	t.isBehind = hasPredecessor && !update.IsFinished && !update.HasSecretValues
	if !t.options.DryRun {
		t.own.copy.recordUpdate(wanted)
	}
	if t.isBehind && !t.options.DryRun {
		t.own.copy.setSuccessor(wanted)
		return
	}
	if !exists || t.options.NewVersion || wanted.Digest() != table.Permanent().Digest() {
		t.entries = wanted.All()
	}
}

// lacksHeldAnswers revises the lineage of a copy, and reports whether its origin lacks answers that it may not have received.
func (r *round) lacksHeldAnswers(t *tableSync, table *fsm.Table) bool {
	before := r.openLineage(t, table)
	if !t.mayLag {
		return false
	}
	var added, removed []string
	if update := t.read.Update; update != nil && !update.StartsAfresh {
		added = update.Added
		removed = update.Removed
	}
	t.lineage = new(before.holdAll(r.origin(t), added, removed))
	return t.lineage.Held > 0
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

// withdrawals gives each copy that stays behind the entries without an answer for the keys that have changed. It returns the imports for
// those that are resting, which are no tables of the round.
func (r *round) withdrawals() []*tableSync {
	changed := map[string]string{}
	for _, t := range r.tables {
		if t.options.DryRun {
			return nil
		}
		for _, key := range t.keys {
			changed[key] = fallback.NoAnswer
		}
	}
	if len(changed) == 0 {
		return nil
	}

	var resting []*tableSync
	for _, own := range r.resting {
		t := newTableSync(own, tables.ImportOptions{})
		t.isBehind = true
		resting = append(resting, t)
	}
	for _, t := range slices.Concat(r.tables, resting) {
		table, exists := r.state.Table(t.name())
		if !exists || !t.isCopy() || t.err == nil && !t.isBehind {
			continue
		}
		if wanted := withEdits(table.Permanent(), changed); wanted.Digest() != table.Permanent().Digest() {
			t.entries = wanted.All()
		}
	}
	return resting
}

// concludeCopy records how the sync of a copy has ended.
func (r *round) concludeCopy(t *tableSync) {
	switch {
	case t.err != nil || t.options.DryRun:
		t.own.copy.recordFailure(t.reported)
	case t.lineage != nil && t.lineage.Held > 0:
		t.own.copy.recordFailure(nil)
	default:
		if !t.isBehind {
			t.own.copy.setSuccessor(nil)
		}
		t.own.copy.recordRound(t.read.OldestAnswer, r.result.Busy/time.Duration(len(r.tables)))
	}
}
