package tables

import (
	"bytes"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/threeway"
)

// This file has the report of "postraft undo --index N": what the undo has reverted, and what it has left as it is.
//
// An undo never overwrites a later change, so the operator must learn what was not reverted. There are four cases, of which the last two
// arise only in the undo of a snapshot restore:
//
//	field          not reverted             example
//	Kept           single entries           an alias that a colleague has edited since
//	KeptTables     a table, of necessity    a regexp table whose rules were edited since, and cannot be merged
//	Skipped        a table, on purpose      the cache of verify(8)
//	KeptSettings   the settings of a table  an expire-after that the restore has changed

// Undone is the result of an UndoChange.
type Undone struct {
	Index   uint64   `json:"index"`   // the log index of the undo, which can be undone in turn
	Tables  []string `json:"tables"`  // the tables that were reverted
	Entries int      `json:"entries"` // the number of entries that were restored or deleted

	// Kept is the number of entries that were left as they are, because they had been modified again; see UndoChange.KeepModified.
	Kept int `json:"kept,omitempty"`

	// KeptSample has the table and the key of some kept entries, at most maxNamedEntries.
	KeptSample []Target `json:"-"`

	// KeptKeys is KeptSample in the form for JSON: the keys, by table.
	KeptKeys map[string][]string `json:"kept_keys,omitempty"`

	// PartlyKeptKeys has those of KeptKeys in which only the permanent or the temporary value is kept, and the other is reverted.
	PartlyKeptKeys map[string][]string `json:"partly_kept_keys,omitempty"`

	// Lost has the values of KeptKeys that the undone change has overwritten or deleted, and that do not return.
	Lost []LostValue `json:"lost,omitempty"`

	// RevertedModified is the number of entries that the undo of a restore has reverted, although a later change had touched them. The
	// history shows no conflict, but cannot prove that there is none. RevertedModifiedKeys names some of them, by table.
	RevertedModified     int                 `json:"reverted_modified,omitempty"`
	RevertedModifiedKeys map[string][]string `json:"reverted_modified_keys,omitempty"`

	// KeptTables lists the tables that the undo of a restore has tried to revert, but whose later changes it cannot merge.
	KeptTables []KeptTable `json:"kept_tables,omitempty"`

	// Sample has the first entries that were reverted.
	Sample []UndoneEntry `json:"sample,omitempty"`

	// RestoredLimits is true if the undone change had set max-entries or expire-after, so that the table now has its previous limits again.
	// Undoing this undo would not set the new limit again.
	RestoredLimits bool `json:"restored_limits,omitempty"`

	// Skipped lists the tables whose entries the undo of a snapshot restore does not try to revert: the caches of Postfix, the tokens, and
	// any table that its source or watched file has imported again.
	Skipped []string `json:"skipped,omitempty"`

	// KeptSettings lists the tables whose settings, after the undo of a snapshot restore, still differ from their settings before it.
	KeptSettings []string `json:"kept_settings,omitempty"`

	// SettingsToRevert has the settings of each table in KeptSettings.
	SettingsToRevert []SettingsDifference `json:"settings_to_revert,omitempty"`

	kept, revertedModified []namedEntry // from which listNamed fills in the exported fields
}

// A LostValue is a value that a kept entry had before the undone change. A temporary one has Expires.
type LostValue struct {
	Table string `json:"table"`
	fsm.Entry
}

// A SettingsDifference compares the settings of a table after the undo of a snapshot restore with those before the restore.
type SettingsDifference struct {
	Table    string            `json:"table"`
	Present  fsm.TableSettings `json:"present"`
	Previous fsm.TableSettings `json:"previous"`
}

// A KeptTable is a table that the undo of a restore could not merge. Its fields say how the operator can revert it by hand.
type KeptTable struct {
	Table string `json:"table"`

	// Existed is true if the table existed before the restore. Otherwise the restore has created it, and dropping it reverts it.
	Existed bool `json:"existed"`

	// HasOtherType is true if the table had another type before the restore. It must then be dropped before RestoreTable can restore it.
	HasOtherType bool `json:"has_other_type,omitempty"`

	// Renamed is true if the table has been given this name since the restore.
	Renamed bool `json:"renamed,omitempty"`

	// Forgotten is true if the history has no version of this name from before the restore, so that no command reverts the table.
	Forgotten bool `json:"forgotten,omitempty"`
}

// maxNamedEntries limits how many kept entries an Undone names, and likewise how many reverted ones.
const maxNamedEntries = 200

// A namedEntry is an entry that both the undone change and a later change have touched.
type namedEntry struct {
	Target
	isChangedByUndo  bool
	hasOnlyLaterBans bool
	lost             dict.Item // see lostValues
}

// recordOverlap counts and names an entry, if a later change has touched it too. The versions must lack expired values.
func (u *Undone) recordOverlap(table string, key []byte, versions threeway.KeyVersions, outcome threeway.Outcome) {
	if outcome.Overlap == threeway.NoOverlap {
		return
	}
	// A network that only gets another place among the rules keeps its values.
	current := versions.Current
	current.Permanent.Rank = outcome.Item.Permanent.Rank
	current.Temporary.Rank = outcome.Item.Temporary.Rank
	entry := namedEntry{
		Target:           Target{Table: table, Key: bytes.Clone(key)},
		isChangedByUndo:  !outcome.Item.Equal(current),
		hasOnlyLaterBans: outcome.HasOnlyLaterBans,
		lost:             lostValues(versions, outcome.Item),
	}
	if outcome.Overlap == threeway.Kept {
		u.Kept++
		u.kept = appendNamed(u.kept, entry)
	} else {
		u.RevertedModified++
		u.revertedModified = appendNamed(u.revertedModified, entry)
	}
}

// lostValues returns the values that the undone change has overwritten or deleted, and that the result of the undo still lacks.
func lostValues(versions threeway.KeyVersions, result dict.Item) dict.Item {
	before := versions.BeforeRestore
	after := versions.AfterRestore
	var lost dict.Item
	if !bytes.Equal(before.Permanent.Value, after.Permanent.Value) && !bytes.Equal(before.Permanent.Value, result.Permanent.Value) {
		lost.Permanent.Value = bytes.Clone(before.Permanent.Value)
	}
	if !bytes.Equal(before.Temporary.Value, after.Temporary.Value) && !bytes.Equal(before.Temporary.Value, result.Temporary.Value) {
		lost.Temporary.Value = bytes.Clone(before.Temporary.Value)
		lost.Expires = before.Expires
	}
	return lost
}

// listLost describes the lost values of the entry. It omits those of a token, which contain the hash of its secret.
func (e namedEntry) listLost() []LostValue {
	if dict.IsReserved(e.Table) {
		return nil
	}
	var values []LostValue
	if e.lost.Permanent.Value != nil {
		values = append(values, LostValue{Table: e.Table, Entry: fsm.NewItemEntry(e.Key, e.lost.WithoutTemporary())})
	}
	if e.lost.IsTemporary() {
		values = append(values, LostValue{Table: e.Table, Entry: fsm.NewItemEntry(e.Key, e.lost.WithPermanent(nil))})
	}
	return values
}

// add adds the reverted and the named entries of another result, which is about other tables.
func (u *Undone) add(other Undone) {
	u.Tables = append(u.Tables, other.Tables...)
	u.Entries += other.Entries
	u.addNamed(other)
}

func (u *Undone) addNamed(other Undone) {
	u.Kept += other.Kept
	u.kept = appendNamed(u.kept, other.kept...)
	u.RevertedModified += other.RevertedModified
	u.revertedModified = appendNamed(u.revertedModified, other.revertedModified...)
}

// appendNamed appends entries to a list, up to maxNamedEntries. In a full list, banned clients give way to what people have edited.
func appendNamed(list []namedEntry, entries ...namedEntry) []namedEntry {
	for _, entry := range entries {
		if len(list) < maxNamedEntries {
			list = append(list, entry)
			continue
		}
		banned := slices.IndexFunc(list, func(listed namedEntry) bool { return listed.hasOnlyLaterBans })
		if banned >= 0 && !entry.hasOnlyLaterBans {
			list[banned] = entry
		}
	}
	return list
}

// listNamed fills in the exported fields that name entries.
func (u *Undone) listNamed() {
	var partlyKept []namedEntry
	for _, entry := range u.kept {
		u.KeptSample = append(u.KeptSample, entry.Target)
		u.Lost = append(u.Lost, entry.listLost()...)
		if entry.isChangedByUndo {
			partlyKept = append(partlyKept, entry)
		}
	}
	u.KeptKeys = keysByTable(u.kept)
	u.PartlyKeptKeys = keysByTable(partlyKept)
	u.RevertedModifiedKeys = keysByTable(u.revertedModified)
	u.kept = nil
	u.revertedModified = nil
}

// keysByTable groups the keys of the entries by their table. It returns nil if there are no entries.
func keysByTable(entries []namedEntry) map[string][]string {
	if len(entries) == 0 {
		return nil
	}
	keys := map[string][]string{}
	for _, entry := range entries {
		keys[entry.Table] = append(keys[entry.Table], string(entry.Key))
	}
	return keys
}
