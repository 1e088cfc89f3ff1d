package tables

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables/hold"
)

// This file applies the notes and the dated rows of an import. A file can have one for every entry, so they are sorted once, and each pass
// then reads them side by side with the table.

// annotationCopies is how often a changed annotation is in memory after the plan has let go of it: in the stage, and in the new table.
const annotationCopies = 2

// sortAnnotations sets op.annotations. Those of one key keep the order of their lines.
func (op *ImportTable) sortAnnotations() {
	// The first eight bytes of the keys decide most comparisons, which then need not fetch the annotations.
	type sortKey struct {
		prefix   uint64
		position int
	}
	given := op.Options.Annotations
	order := make([]sortKey, len(given))
	for i := range given {
		var prefix [8]byte
		copy(prefix[:], given[i].Key)
		order[i] = sortKey{prefix: binary.BigEndian.Uint64(prefix[:]), position: i}
	}
	slices.SortFunc(order, func(a, b sortKey) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		return cmp.Or(bytes.Compare(given[a.position].Key, given[b.position].Key), a.position-b.position)
	})
	op.annotations = make([]*dict.Annotation, len(given))
	for i, key := range order {
		op.annotations[i] = &given[key.position]
	}
}

// annotationsByKey yields each annotated key with its annotations, in ascending order.
func (op *ImportTable) annotationsByKey() iter.Seq2[[]byte, []*dict.Annotation] {
	return func(yield func([]byte, []*dict.Annotation) bool) {
		for rest := op.annotations; len(rest) > 0; {
			count := 1
			for count < len(rest) && bytes.Equal(rest[count].Key, rest[0].Key) {
				count++
			}
			if !yield(rest[0].Key, rest[:count]) {
				return
			}
			rest = rest[count:]
		}
	}
}

// datedKeys yields the keys that have a dated row which has not expired, in ascending order.
func (op *ImportTable) datedKeys(now time.Time) iter.Seq[[]byte] {
	isDated := func(annotation *dict.Annotation) bool {
		return annotation.Value != nil && annotation.Expires.After(now)
	}
	return func(yield func([]byte) bool) {
		for key, annotations := range op.annotationsByKey() {
			if slices.ContainsFunc(annotations, isDated) && !yield(key) {
				return
			}
		}
	}
}

// withoutOtherNotes returns a hash table without the notes of the permanent values that the import has no note for.
func (op *ImportTable) withoutOtherNotes(table *fsm.Table) *fsm.Table {
	editor := table.EditSorted()
	rest := op.annotations
	everything := func(_, _, _ []byte) bool { return true }
	for key, stored := range table.SearchMetadata(nil, everything) {
		for len(rest) > 0 && (rest[0].Value != nil || bytes.Compare(rest[0].Key, key) < 0) {
			rest = rest[1:]
		}
		isNoted := len(rest) > 0 && bytes.Equal(rest[0].Key, key)
		if stored.Permanent.Note != "" && !isNoted {
			item := editor.Item(key)
			item.Permanent.Note = ""
			editor.Set(key, item)
		}
	}
	return editor.Table()
}

// annotate returns a table with the annotations, except for values that have already expired. It reserves the memory for committing them,
// because the state machine cannot refuse.
func (op *ImportTable) annotate(table *fsm.Table, now time.Time, memory *budget.Reservation) (*fsm.Table, error) {
	editor := table.EditSorted()
	for key, annotations := range op.annotationsByKey() {
		item := editor.Item(key)
		annotated := item
		size := 0
		// The first line of a repeated key counts, so it is applied last.
		for _, annotation := range slices.Backward(annotations) {
			if annotation.Value == nil || annotation.Expires.After(now) {
				annotated = annotation.Apply(annotated)
				size += len(key) + len(annotation.Note) + len(annotation.Value)
			}
		}
		annotated = hold.KeepHolders(item, annotated)
		if annotated.Equal(item) {
			continue
		}
		if err := memory.Reserve(annotationCopies * int64(size)); err != nil {
			return nil, err
		}
		editor.Set(key, annotated)
	}
	return editor.Table(), nil
}
