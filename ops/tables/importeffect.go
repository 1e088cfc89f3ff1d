package tables

import (
	"iter"
	"slices"
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// An importEffect is what an import does to one version of a table.
type importEffect struct {
	changes iter.Seq[fsm.Change]
	draft   func() *fsm.Table // returns the table after the import

	// setsItems is true if the state machine cannot derive the notes and the temporary values from the table that it has. They
	// are then sent along, and the commit is conditional on the version that they were computed from.
	setsItems bool
}

// effectOn returns the effect of the import. current is nil if the table does not exist.
func (op *ImportTable) effectOn(current *fsm.Table) importEffect {
	hasExceptions := len(op.Options.Annotations) > 0 || len(op.Options.Keep) > 0
	if !current.HasMetadata() && !op.exact.HasMetadata() && !hasExceptions {
		return importEffect{
			changes: op.plainChanges(current),
			draft:   func() *fsm.Table { return op.draft(current) },
		}
	}
	draft := sync.OnceValue(func() *fsm.Table { return op.annotatedDraft(current) })
	setsItems := op.exact != nil || hasExceptions || len(ruleNotes(current)) > 0
	return importEffect{
		changes:   fsm.DiffItems(current, draft()),
		draft:     draft,
		setsItems: setsItems || op.Options.changesFolding(current),
	}
}

// plainChanges yields what the import changes if no metadata is involved. It refers to op.next only while it is iterated, so that
// a plan does not keep a large table in memory.
func (op *ImportTable) plainChanges(current *fsm.Table) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range fsm.Diff(entriesOf(current), op.next) {
			if change.New == nil && op.Options.Merge {
				continue
			}
			if !yield(change) {
				return
			}
		}
	}
}

// draft returns the table as the state machine leaves it after an import of op.next. current may be nil.
func (op *ImportTable) draft(current *fsm.Table) *fsm.Table {
	var next *fsm.Table
	switch {
	case current == nil:
		next = fsm.DraftTable(op.next, op.Options.Type, op.Options.settings)
	case op.Options.Merge:
		next = current.DraftMerge(op.next)
	case op.exact != nil:
		next = fsm.DraftTable(op.next, current.Type, current.Settings)
	default:
		next = current.Reimported(op.next)
	}
	next.Settings.NoUTF8 = !dict.IsPattern(next.Type) && op.Options.TakesBytes(next.Settings)
	return next
}

// annotatedDraft is draft with the items that the import sets.
func (op *ImportTable) annotatedDraft(current *fsm.Table) *fsm.Table {
	if op.exact != nil {
		return withItemsOf(op.draft(current), op.exact, op.owns)
	}
	if current != nil && current.Type == dict.TypeCIDR {
		if current.Permanent().Digest() == op.next.Digest() {
			return current // The text is the table's own export.
		}
		return withRuleNotes(op.draft(current), ruleNotes(current))
	}

	now := time.Now()
	editor := op.draft(current).EditItems()
	// If a file repeats a key, its first line counts.
	for _, annotation := range slices.Backward(op.Options.Annotations) {
		if annotation.Value == nil || annotation.Expires.After(now) {
			editor.Set(annotation.Key, annotation.Apply(editor.Item(annotation.Key)))
		}
	}
	for _, key := range op.Options.Keep {
		editor.Set(key, current.Item(key))
	}
	return editor.Table()
}

// importCounts summarizes the difference between a table and an import. A permanent and a temporary value of one key count as
// two entries, as they are two rows of a file.
type importCounts struct {
	added     int
	changed   int
	removed   int
	unchanged int
	empty     int   // added or changed entries that dict.CheckUseful refuses
	bytes     int64 // size of the changed keys and their new values
}

// countChanges summarizes the changes of an import that has the given number of entries.
func countChanges(changes iter.Seq[fsm.Change], entries int) importCounts {
	var counts importCounts
	for change := range fsm.ByLayer(changes) {
		switch {
		case change.New == nil:
			counts.removed++
		case change.Old == nil:
			counts.added++
		default:
			counts.changed++
		}
		if change.New != nil && !sameValue(change.Old, change.New) && dict.CheckUseful(change.Key, change.New) != nil {
			counts.empty++
		}
		counts.bytes += int64(len(change.Key) + len(change.New))
	}
	counts.unchanged = max(0, entries-counts.added-counts.changed)
	return counts
}

// rows returns the number of values in the import.
func (op *ImportTable) rows() int {
	rows := op.next.Len()
	for _, annotation := range op.Options.Annotations {
		if annotation.Value != nil {
			rows++
		}
	}
	return rows
}
