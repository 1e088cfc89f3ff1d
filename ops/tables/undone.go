package tables

// This file has the result of the undo of a whole change: what was reverted, and what was left as it is.

// Undone is the result of an UndoChange.
type Undone struct {
	Index   uint64   `json:"index"` // of the undo, which can be undone in turn
	Tables  []string `json:"tables"`
	Entries int      `json:"entries"` // that were restored or deleted

	// Kept is the number of entries that were left as they are, because they had been modified again; see UndoChange.KeepModified.
	Kept int `json:"kept,omitempty"`

	KeptSample []Target `json:"-"` // the first of those entries

	// KeptKeys has the keys of KeptSample, by table.
	KeptKeys map[string][]string `json:"kept_keys,omitempty"`

	// KeptTables lists the tables that the undo of a snapshot restore has left as they are, because it cannot merge their later changes.
	KeptTables []KeptTable `json:"kept_tables,omitempty"`

	Sample []UndoneEntry `json:"sample,omitempty"` // the first entries that were reverted

	// RestoredLimits is true if the change was a new max-entries or expire-after. Undoing this undo would not set that limit again.
	RestoredLimits bool `json:"restored_limits,omitempty"`

	// These name the tables whose entries, and those whose settings, the undo of a snapshot restore has not reverted.
	Skipped      []string `json:"skipped,omitempty"`
	KeptSettings []string `json:"kept_settings,omitempty"`
}

// A KeptTable is a table that the undo of a snapshot restore has not reverted. Its fields say how to revert it nevertheless.
type KeptTable struct {
	Table string `json:"table"`

	// Existed is false if the restore has created the table.
	Existed bool `json:"existed"`

	// HasOtherType is true if the table had another type before the restore. It must then be dropped before RestoreTable can bring it back.
	HasOtherType bool `json:"has_other_type,omitempty"`
}

// maxKeptSample limits Undone.KeptSample.
const maxKeptSample = 200

// add adds the outcome for further tables.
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

// keysByTable returns Undone.KeptKeys for some entries.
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
