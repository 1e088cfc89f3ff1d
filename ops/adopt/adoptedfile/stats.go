package adoptedfile

// The agent must notice a new address in an original file before mail for it arrives, but cannot read each file many times a second.
// So it polls with stat(2), and reads a file only when its size or modification time has changed.

import "postraft/ops/host/fsutil"

// Stats are the sizes and modification times of an original file and of postmap's output.
type Stats struct {
	Text fsutil.Stat // of the file, such as /etc/postfix/virtual

	// Database is the stat of virtual.db. It is zero unless the file has dormant edits, because postmap changes nothing otherwise.
	Database fsutil.Stat
}

// CurrentStats returns the stats that the files have now. It fails if the agent cannot see the text.
func (o Original) CurrentStats() (Stats, error) {
	text, err := fsutil.StatOf(o.Path)
	if err != nil {
		return Stats{}, err
	}
	stats := Stats{Text: text}
	if o.HasDormantEdits() {
		stats.Database, _ = statOfDatabase(o.IndexedAs)
	}
	return stats, nil
}

// MayHaveAdditions reports whether a check could find additions. It needs neither the table nor the entries of the file.
func (o Original) MayHaveAdditions() bool {
	current, err := o.CurrentStats()
	if err != nil {
		return false
	}
	hasNewText := current.Text != o.Stat
	hasNewDatabase := o.HasDormantEdits() && current.Database != o.DatabaseStat
	return hasNewText || hasNewDatabase || o.WasRebuilt
}
