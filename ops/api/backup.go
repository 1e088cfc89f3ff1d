package api

import (
	"postraft/dict"
	"postraft/fsm"
)

// BackupContent ranks what a set of tables contains. A backup must not displace one of a higher rank: a rebuilt cluster is empty
// at first, and soon has bans and cache entries, but it still needs the backup of its predecessor.
type BackupContent int

// The ranks, from the lowest to the highest. Tokens do not count.
const (
	NoEntries        BackupContent = iota
	TransientEntries               // only temporary entries, such as bans, and the entries of caches
	PermanentEntries
)

// BackupContentOf returns the rank of the given tables.
func BackupContentOf(tables []fsm.TableInfo) BackupContent {
	content := NoEntries
	for _, table := range tables {
		if table.Entries == 0 || dict.IsReserved(table.Name) {
			continue
		}
		if table.Entries > table.Temporary && !table.Settings.IsCache() {
			return PermanentEntries
		}
		content = TransientEntries
	}
	return content
}
