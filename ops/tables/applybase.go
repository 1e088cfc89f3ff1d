package tables

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// An apply must tell the edits of its file from those that others have made in the table. So it compares both with a base, as a merge in
// git does. This file finds that base: normally the fsm.Base that the previous apply has stored, and otherwise a version from the history.
//
// A dated row is a line of the file with an expiry. It becomes a temporary value, which ends early if the line is deleted.

// An appliedFile is the content of a file that an apply deploys. The last one is the base of its table.
type appliedFile struct {
	table *fsm.Table           // for its permanent values and notes; nil if those are unknown
	dated map[string]dict.Item // by key: the temporary values that came from the file
}

func (f appliedFile) isKnown() bool {
	return f.table != nil
}

func (f appliedFile) item(key []byte) dict.Item {
	item := f.dated[string(key)]
	item.Permanent = f.table.Item(key).Permanent
	return item
}

// baseOf returns the base for the file of an existing table. Each apply stores one with the table. Until then, the history has to tell.
func (op *ApplyDirectory) baseOf(p *Plan, file *ImportTable) appliedFile {
	current := p.Peek(file.Table)
	stored := current.Base()
	if stored == nil {
		return baseFromHistory(p, file, op.Marks[file.Table])
	}
	base := storedBase(current)

	// A new export of a watched table differs from the base, although nobody has edited it.
	if op.isWatched(file.Table) && (base.table == nil || base.table.Permanent().Digest() != file.loaded.Digest()) {
		records, _ := p.node.FSM().History().Records(p.state, file.Table)
		applied, _ := lastDeployments(records)
		since := max(applied, stored.Stamp()) // An apply that has changed only the base has no record.
		base.table = cmp.Or(p.findVersionWithEntries(file.Table, file.loaded, since), base.table)
	}
	return base
}

// storedBase returns the base that is stored with a table. It is unknown if no apply has stored one.
func storedBase(table *fsm.Table) appliedFile {
	if !table.Base().IsKnown() {
		return appliedFile{}
	}
	return appliedFile{table: table.Deployed(), dated: storedDatedRows(table.Base())}
}

// storedDatedRows returns the dated rows of a stored base, by key.
func storedDatedRows(base *fsm.Base) map[string]dict.Item {
	rows := map[string]dict.Item{}
	for key, item := range base.Dated() {
		rows[string(key)] = item
	}
	return rows
}

// A Mark says when a table has last equalled its file. Stored data may have a mark instead of a base. Marks are only read, so that the next
// apply continues from them.
type Mark struct {
	Index     uint64 `json:"index"`
	Signature string `json:"signature"` // see fsm.Table.PermanentSignature
}

// baseFromHistory returns the base of a table that was last deployed by an import, or by an apply that has stored no base.
func baseFromHistory(p *Plan, file *ImportTable, mark Mark) appliedFile {
	history := p.node.FSM().History()
	records, _ := history.Records(p.state, file.Table)
	if mark.Index > p.state.Index {
		mark.Index = 0 // The mark refers to the log of another cluster.
	}
	base := appliedFile{dated: map[string]dict.Item{}}
	applied, imported := lastDeployments(records)
	applied = max(applied, mark.Index)
	if applied > 0 && p.wasRecreatedDifferently(file.Table, records, applied) {
		return base
	}
	base.table = p.findVersionWithEntries(file.Table, file.loaded, applied)
	if base.table == nil {
		base.table, _ = history.At(p.state, file.Table, cmp.Or(applied, imported))
	}
	current := p.Peek(file.Table)
	if base.table == nil && current.PermanentSignature() == mark.Signature {
		base.table = current // The history has lost that version, but nobody has changed the table since.
	}
	if base.table == nil || base.table.Type != dict.TypeHash || base.table.TemporaryLen() == 0 {
		return base
	}

	// A temporary value came from the file if an apply has written it, or if the file still has a dated row for its key.
	base.dated = p.appliedTemporaryValues(file.Table, records)
	for key := range file.datedKeys(p.now) {
		base.dated[string(key)] = base.table.Item(key)
	}
	return base
}

// wasRecreatedDifferently reports whether a table was dropped after a Raft index, and then restored with other entries. Its base was dropped
// with it, so nothing tells what the restore has reverted of the applied files from what others have changed.
func (p *Plan) wasRecreatedDifferently(name string, records []fsm.Record, since uint64) bool {
	var dropped *fsm.Table
	for i := range records {
		record := &records[i]
		if record.Index > since && record.Dropped {
			dropped = record.Before
		}
		isRestore := record.Way == fsm.WayRestore || record.Way == fsm.WaySnapshot
		if dropped == nil || !isRestore || !record.Whole || record.Before != nil {
			continue
		}
		restored, _ := p.node.FSM().History().At(p.state, name, record.Index)
		if restored == nil || restored.Permanent().Digest() != dropped.Permanent().Digest() {
			return true
		}
	}
	return false
}

// appliedTemporaryValues returns the last temporary value that an apply has given each key, according to the records of a table.
func (p *Plan) appliedTemporaryValues(name string, records []fsm.Record) map[string]dict.Item {
	items := map[string]dict.Item{}
	for _, record := range records {
		if record.Way != fsm.WayApply {
			continue
		}
		for change := range p.layerChanges(name, record) {
			if change.NewItem().IsTemporary() {
				items[string(change.Key)] = change.NewItem()
			}
		}
	}
	return items
}

// layerChanges yields at least the changes of temporary values that a record of a table stands for; see fsm.ByLayer.
func (p *Plan) layerChanges(name string, record fsm.Record) iter.Seq[fsm.Change] {
	if !record.Whole {
		return fsm.ByLayer(slices.Values([]fsm.Change{record.Change}))
	}
	after, isKnown := p.node.FSM().History().At(p.state, name, record.Index)
	if !isKnown {
		return changeset.None
	}
	return fsm.ByLayer(fsm.DiffMetadata(record.Before, after))
}

// lastDeployments returns the index of the last apply of a table, and that of its last complete import or its creation. An index is 0 if it
// is not known.
//
// A merge or a restore does not count, because its result includes whatever people had changed before.
func lastDeployments(records []fsm.Record) (applied, imported uint64) {
	for i := range records {
		switch record := &records[i]; record.Way {
		case fsm.WayApply:
			applied = record.Index
		case fsm.WayImport, fsm.WayWatchFile, fsm.WayServer:
			imported = record.Index
		case fsm.WayCommand, fsm.WayMerge, fsm.WayProxywrite:
			isCreation := record.Whole && record.Before == nil
			if isCreation {
				imported = record.Index
			}
		}
	}
	return applied, imported
}

// withoutDeletedRows ends the dated rows of the base that a file no longer has. dated has those that it has. A temporary value
// that somebody else has written since stays.
func (f appliedFile) withoutDeletedRows(table *fsm.Table, dated map[string]dict.Item) *fsm.Table {
	editor := table.EditSorted()
	for _, key := range slices.Sorted(maps.Keys(f.dated)) {
		if item := editor.Item([]byte(key)); !dated[key].IsTemporary() && f.isDatedRow(key, item) {
			editor.Set([]byte(key), item.WithoutTemporary())
		}
	}
	return editor.Table()
}

// isDatedRow reports whether an item still has the temporary value that the file has given it, perhaps with another note.
func (f appliedFile) isDatedRow(key string, item dict.Item) bool {
	row := f.dated[key]
	return item.IsTemporary() && item.Expires.Equal(row.Expires) && bytes.Equal(item.Temporary.Value, row.Temporary.Value)
}

// countDatedRows returns how many dated rows of the base a table still has.
func (f appliedFile) countDatedRows(table *fsm.Table) int {
	count := 0
	for key := range f.dated {
		if f.isDatedRow(key, table.Item([]byte(key))) {
			count++
		}
	}
	return count
}

// datedRows returns the temporary values that the file gives a table, by key. imported is the table after an import of the file.
func (op *ImportTable) datedRows(imported *fsm.Table, now time.Time) map[string]dict.Item {
	rows := map[string]dict.Item{}
	for key := range op.datedKeys(now) {
		rows[string(key)] = imported.Item(key).WithPermanent(nil)
	}
	return rows
}

// fileDigest returns a text that changes with the entries, the notes and the dated rows of the file.
func (op *ImportTable) fileDigest() string {
	digest := op.loaded.Digest()
	var encoded []byte
	for _, annotation := range op.annotations {
		encoded = binary.AppendVarint(encoded[:0], annotation.Expires.Unix())
		encoded = append(append(encoded, annotation.Key...), 0)
		encoded = append(append(encoded, annotation.Value...), 0)
		encoded = append(encoded, annotation.Note...)
		digest.AddHash(encoded)
	}
	return digest.String()
}

// hasNotes reports whether the file has a note for any permanent value.
func (op *ImportTable) hasNotes() bool {
	return slices.ContainsFunc(op.annotations, func(annotation *dict.Annotation) bool { return annotation.Value == nil })
}
