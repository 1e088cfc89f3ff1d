package tables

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

import "postraft/fsm"

// Undone is the result of an UndoChange.
type Undone struct {
	Index   uint64   `json:"index"`   // the log index of the undo, which can be undone in turn
	Tables  []string `json:"tables"`  // the tables that were reverted
	Entries int      `json:"entries"` // the number of entries that were restored or deleted

	// Kept is the number of entries that were left as they are, because they had been modified again; see UndoChange.KeepModified.
	Kept int `json:"kept,omitempty"`

	// KeptSample has the table and the key of the first kept entries, at most maxKeptSample.
	KeptSample []Target `json:"-"`

	// KeptKeys is KeptSample in the form for JSON: the keys, by table.
	KeptKeys map[string][]string `json:"kept_keys,omitempty"`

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
}

// maxKeptSample limits Undone.KeptSample.
const maxKeptSample = 200

// add adds the Tables, Entries, Kept and KeptSample of another result, which is about other tables.
func (u *Undone) add(other Undone) {
	u.Tables = append(u.Tables, other.Tables...)
	u.Entries += other.Entries
	u.Kept += other.Kept
	room := maxKeptSample - len(u.KeptSample)
	u.KeptSample = append(u.KeptSample, other.KeptSample[:min(room, len(other.KeptSample))]...)
}

// keep records that an entry is left as it is.
func (u *Undone) keep(entry Target) {
	u.Kept++
	if len(u.KeptSample) < maxKeptSample {
		u.KeptSample = append(u.KeptSample, entry)
	}
}

// keysByTable groups the keys of the entries by their table. It returns nil if there are no entries.
func keysByTable(entries []Target) map[string][]string {
	if len(entries) == 0 {
		return nil
	}
	keys := map[string][]string{}
	for _, entry := range entries {
		keys[entry.Table] = append(keys[entry.Table], string(entry.Key))
	}
	return keys
}
