package tables

import (
	"bytes"
	"fmt"
	"iter"
	"slices"

	"postraft/cluster/nodestatus"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// The settings max-entries and expire-after make the state machine delete entries. That is the purpose of a cache, but in a table of
// recipients it rejects mail. This file puts those deletions into the plan, where previews, guards and undo see them like any others.
//
// How much care a tighter limit gets depends on the table:
//
//	table                            previewed   can be undone   subject to max-removal
//	protected (see isProtected)      yes         yes             yes
//	not protected, not yet a cache   yes         yes             no
//	not protected, already a cache   yes         no              no

// sortedKeyBytes is the memory of an ordinary key in a growing list.
const sortedKeyBytes = 80

// isProtected reports whether evictions from a table need the same care as deletions. Without a known use, that is so if the operator
// has asked for guards, or deploys the table from a file.
func (p *Plan) isProtected(name string) bool {
	if use := p.tableUse(name); use != UnknownUse {
		return use == MailUse
	}
	table := p.Peek(name)
	return table.Settings.MaxRemoval != 0 || table.Settings.OnProblem == dict.RefuseProblems || table.Base() != nil
}

// addSettings adds the change that gives a table other settings, with the entries that those delete.
func (p *Plan) addSettings(name string, settings dict.Settings) error {
	current := p.Peek(name)
	table := p.addReplacement(name, fsm.ActionRestore, current)
	isProtected := tightensLimits(settings, current.Settings) && p.isProtected(name)
	if current.Settings.IsCache() && !isProtected {
		table.changes = evictions(current, surplusOf(current.Len(), settings), nil)
		return nil
	}

	lost := countLostEntries(current, settings)
	table.changes = evictions(current, lost, nil)
	if isProtected {
		p.Read(name) // The verdict of the guards holds only for this version of the table.
	}
	if lost == 0 {
		return nil
	}
	if isProtected {
		table.limits = &importLimits{subject: "new limit for", settings: settings, entries: current.Len(), removed: lost}
	}
	return p.makeEvictionsUndoable(table, lost)
}

// countLostEntries returns how many entries new settings delete, now or later, from a table that is no cache. Nobody writes its entries
// again, so a shorter expire-after deletes all of them.
func countLostEntries(table *fsm.Table, settings dict.Settings) int {
	if isTighter(settings.ExpireAfter, table.Settings.ExpireAfter) {
		return table.Len()
	}
	return surplusOf(table.Len(), settings)
}

// makeEvictionsUndoable labels a change that evicts count entries for planLimitUndo, and builds the table that remains.
func (p *Plan) makeEvictionsUndoable(table *TableChange, count int) error {
	current := table.payload.Before
	remaining := int64(current.Len() - count)
	if err := p.memory.Reserve(current.Size() / int64(current.Len()) * remaining); err != nil {
		return err
	}
	// A table that is no cache yet evicts in the order of its keys, which is the order that the editor needs.
	keys := evictedKeys(current, count)
	if current.Settings.IsCache() {
		if err := p.memory.Reserve(int64(count) * sortedKeyBytes); err != nil {
			return err
		}
		keys = slices.Values(slices.SortedFunc(keys, bytes.Compare))
	}
	editor := current.EditSorted()
	for key := range keys {
		editor.Set(key, dict.Item{})
	}
	table.payload.After = editor.Table()
	p.way = fsm.WayLimit
	return nil
}

// evictedKeys yields copies of the count least recently written keys.
func evictedKeys(table *fsm.Table, count int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for eviction := range evictions(table, count, nil) {
			if !yield(eviction.Key) {
				return
			}
		}
	}
}

// cacheTooLargeError explains why a limit can make a table grow, even though it deletes entries.
func cacheTooLargeError(memory nodestatus.TableMemory) error {
	return fmt.Errorf("%w: %v, and the remaining entries would need more, because a table with a limit also stores the order of its writes; "+
		"nothing was changed; set a lower --max-entries, or raise --max-table-bytes on every node", dict.ErrFull, memory)
}

func tightensLimits(settings, previous dict.Settings) bool {
	return isTighter(settings.ExpireAfter, previous.ExpireAfter) || isTighter(settings.MaxEntries, previous.MaxEntries)
}

// isTighter reports whether a limit is lower than the previous one. Zero stands for no limit.
func isTighter[T ~int64](limit, previous T) bool {
	return limit > 0 && (previous == 0 || limit < previous)
}

// surplusOf returns by how many a number of entries exceeds max-entries.
func surplusOf(entries int, settings dict.Settings) int {
	if settings.MaxEntries == 0 {
		return 0
	}
	return int(max(0, int64(entries)-settings.MaxEntries))
}

// evictions yields the deletions of the count least recently written keys that are not spared.
func evictions(table *fsm.Table, count int, spared map[string]bool) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		left := count
		for key := range table.EvictionOrder() {
			if spared[string(key)] {
				continue
			}
			if left == 0 || !yield(fsm.NewChange(bytes.Clone(key), table.Item(key), dict.Item{})) {
				return
			}
			left--
		}
	}
}

// addEvictions makes an edit of a full, protected table delete the entries that it would otherwise evict unseen. An import is refused
// instead; see CheckMaxEntries.
func (t *TableChange) addEvictions() {
	current := t.payload.Before
	isPlainEdit := t.payload.Action == fsm.ActionEdit && !t.hasImportLimits()
	if !isPlainEdit || current.Settings.MaxEntries == 0 || !t.plan.isProtected(t.Name) {
		return
	}
	var writes []fsm.Change
	isWritten := map[string]bool{}
	growth := 0
	for write := range t.payload.Writes {
		write.Key = bytes.Clone(write.Key)
		writes = append(writes, write)
		isWritten[string(write.Key)] = true
		if write.Old == nil {
			growth++
		} else if write.New == nil {
			growth--
		}
	}
	// A surplus that the table already has is being evicted by the leader.
	surplus := min(growth, surplusOf(current.Len()+growth, current.Settings))
	if surplus <= 0 {
		return
	}
	t.plan.result.Full = append(t.plan.result.Full, t.Name)
	writes = slices.AppendSeq(writes, evictions(current, surplus, isWritten))
	slices.SortFunc(writes, compareKeys)
	t.payload.Writes = slices.Values(writes)
	t.payload.IsBlind = false
	t.changes = changeset.Filter(t.payload.Writes, changeset.IsEffective)
}

func compareKeys(a, b fsm.Change) int {
	return bytes.Compare(a.Key, b.Key)
}
