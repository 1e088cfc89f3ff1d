package history

import "slices"

// A kind says what a Record has done. The rules of the history, such as what can be undone and what is evicted first, are stated in
// terms of kinds.
//
// A kind is not stored. It follows from the fields of the record, which snapshots and the JSON of the API already carry.
type kind int

const (
	// The kinds of the records of one entry.
	entryEdited      kind = iota // a person, a script or an import has changed it
	entryRewritten               // a put has repeated what it already had
	entryRefreshed               // an import has repeated what it already had, which delays its expiry in a cache
	entryCached                  // Postfix has written it, or expire-after or max-entries has removed it
	temporaryExpired             // its temporary value has ended on time

	// The kinds of the records of a whole table. A rename leaves one record under each of the two names.
	tableCreated
	tableReplaced // by a large import or a restore
	tableDropped
	tableRenamedAway // under the old name
	tableRenamedHere // under the new name
)

func (r *Record) kind() kind {
	if r.Whole {
		return r.tableKind()
	}
	return r.entryKind()
}

func (r *Record) entryKind() kind {
	switch {
	case r.EndsTemporary():
		return temporaryExpired
	case r.Way == WayProxywrite, r.Way == WayExpiry:
		return entryCached
	case !r.IsEmpty():
		return entryEdited
	case slices.Contains(imports, r.Way):
		return entryRefreshed
	default:
		return entryRewritten
	}
}

func (r *Record) tableKind() kind {
	switch {
	case r.Way == WayRename && r.Before == nil:
		return tableRenamedAway
	case r.Way == WayRename:
		return tableRenamedHere
	case r.Dropped:
		return tableDropped
	case r.Before == nil:
		return tableCreated
	default:
		return tableReplaced
	}
}

// ByCache reports whether Postfix changed the entry, or expire-after or max-entries removed it.
func (r *Record) ByCache() bool {
	return r.kind() == entryCached
}

// EndsTemporary reports whether the record is the expiry of a temporary value.
func (r *Record) EndsTemporary() bool {
	return r.Way == WayExpiry && r.Items != nil && r.Items.Old.IsTemporary()
}

// changesEntry reports whether the record is of one entry and has changed it, whoever the writer was.
func (r *Record) changesEntry() bool {
	return !r.Whole && !r.IsEmpty()
}

// holdsOldTable reports whether the record keeps a replaced or dropped table in memory. That of a rename does not, because it shares
// all entries with the renamed table.
func (r *Record) holdsOldTable() bool {
	return r.Before != nil && r.kind() != tableRenamedHere
}

// isUndoable reports whether "postraft undo" can revert the record.
func (r *Record) isUndoable() bool {
	return r.kind() == entryEdited || r.holdsOldTable()
}
