package service

// This file builds the preview that --dry-run prints: the first entries that a change would add, alter or delete.
//
// A key can have a permanent value and a temporary one, such as an alias and its holiday forward. Lookups get the temporary value
// until it ends. If a change alters both values, tables.Plan.Preview yields two entries in a row, with the permanent value first.

import (
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

const maxPreviewEntries = 20

// newPreview lists the first changes of a dry run.
func newPreview(changes iter.Seq2[string, fsm.Change]) *api.Preview {
	preview := &api.Preview{Entries: []api.PreviewEntry{}, Routes: []api.PreviewRoute{}}
	for table, change := range changes {
		AddToPreview(preview, table, change)
	}
	return preview
}

// AddToPreview lists a change of a dry run, or only counts it if the list is full.
func AddToPreview(preview *api.Preview, table string, change fsm.Change) {
	switch {
	case change.IsEmpty() || dict.IsReserved(table):
		// A reserved table holds postraft's own data, such as the tokens, which a preview must not reveal.
	case len(preview.Entries) >= maxPreviewEntries:
		addUnlisted(preview, table, change)
	default:
		preview.Entries = append(preview.Entries, api.PreviewEntry{Table: table, EntryChange: api.NewEntryChange(change)})
	}
}

// addUnlisted counts a change for which the list has no room. It keeps the first deletions, because a person must see those first.
func addUnlisted(preview *api.Preview, table string, change fsm.Change) {
	preview.MoreEntries++
	if change.New == nil && len(preview.MoreDeletions) < maxPreviewEntries {
		preview.MoreDeletions = append(preview.MoreDeletions, api.PreviewEntry{Table: table, EntryChange: api.NewEntryChange(change)})
	}
}

// fillInPermanentValues completes a preview once all its entries are listed. An entry that ends a temporary value has no new value so far,
// and looks like the deletion of its key. If the key has a permanent value, this function makes that the entry's new value:
//
//	before   sales@example.com   deputy@example.com -> (deleted)
//	after    sales@example.com   deputy@example.com -> ann@example.com
func fillInPermanentValues(preview *api.Preview, plan *tables.Plan) {
	plannedTables := map[string]*fsm.Table{} // Building a table is costly, so it is done on demand, and only once.
	fillInList(preview.Entries, plan, plannedTables)
	fillInList(preview.MoreDeletions, plan, plannedTables)
	preview.MoreDeletions = slices.DeleteFunc(preview.MoreDeletions, func(entry api.PreviewEntry) bool { return entry.New != nil })
}

// fillInList is fillInPermanentValues for one list of entries. It adds the tables that it builds to plannedTables.
func fillInList(entries []api.PreviewEntry, plan *tables.Plan, plannedTables map[string]*fsm.Table) {
	for i := range entries {
		entry := &entries[i]
		if !endsTemporaryValue(*entry) {
			continue
		}
		if i > 0 && haveSameKey(entries[i-1], *entry) {
			continue // The preceding entry changes the permanent value, and shows it already.
		}

		table, isBuilt := plannedTables[entry.Table]
		if !isBuilt {
			table = buildPlannedTable(plan, entry.Table)
			plannedTables[entry.Table] = table
		}
		setNewValue(entry, table)
	}
}

func endsTemporaryValue(entry api.PreviewEntry) bool {
	return !entry.OldExpires.IsZero() && entry.New == nil
}

// setNewValue gives an entry the value and the note that a table has for its key.
func setNewValue(entry *api.PreviewEntry, table *fsm.Table) {
	// An entry is sent as JSON, so a key or a value that is not UTF-8 has a second field in base64.
	key := fsm.ToBytes(entry.Key, entry.KeyBase64)
	item := changeset.ItemOfKey(table, key)
	encoded := api.NewEntryChange(fsm.NewChange(key, dict.Item{}, item))
	entry.New = encoded.New
	entry.NewBase64 = encoded.NewBase64
	entry.NewNote = encoded.NewNote
}

// buildPlannedTable returns a table as the plan would leave it. The result is nil if the plan drops the table, or does not write to it.
// The plan must come from a dry run, because a commit consumes imported entries.
func buildPlannedTable(plan *tables.Plan, name string) *fsm.Table {
	for _, table := range plan.Tables {
		if table.Name == name {
			return table.After()
		}
	}
	return nil
}

func haveSameKey(a, b api.PreviewEntry) bool {
	return a.Table == b.Table && a.Key == b.Key && a.KeyBase64 == b.KeyBase64
}
