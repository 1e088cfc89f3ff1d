package adoptedfile

// The agent must notice an edit before mail for it arrives, but cannot read each file many times a second. So it polls with stat(2), and
// reads a file only when its size or modification time has changed.

import (
	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// Stats are the sizes and modification times of an original file and of postmap's output.
type Stats struct {
	Text     fsutil.Stat `json:"text"`              // of the file, such as /etc/postfix/virtual
	Database fsutil.Stat `json:"database,omitzero"` // of virtual.db; zero if there is none
}

// IsTextTable reports whether Postfix has read the text itself, as it does for the type cidr.
func (o Original) IsTextTable() bool {
	return o.IndexedAs == "" && o.Database == ""
}

// EffectiveStat returns the current stat of the file that has the effective entries. It fails if the agent cannot see the text.
func (o Original) EffectiveStat() (fsutil.Stat, error) {
	stats, err := o.currentStats()
	if err != nil {
		return fsutil.Stat{}, err
	}
	return o.effectiveStatIn(stats), nil
}

// IsMerged reports whether the agent has nothing left to do for the version that has the given EffectiveStat.
func (o Original) IsMerged(effective fsutil.Stat) bool {
	return o.LastMerge.isKnown() && effective == o.effectiveStatIn(o.LastMerge.Stats)
}

func (o Original) currentStats() (Stats, error) {
	text, err := fsutil.StatOf(o.Path)
	if err != nil {
		return Stats{}, err
	}
	database, _ := statOfDatabase(o.IndexedAs)
	return Stats{Text: text, Database: database}, nil
}

func (o Original) effectiveStatIn(stats Stats) fsutil.Stat {
	if o.IndexedAs == "" {
		return stats.Text
	}
	return stats.Database
}

// statOfDatabase returns the stat of a database. Of its possible files, the newest counts.
func statOfDatabase(name string) (newest fsutil.Stat, exists bool) {
	for _, path := range databaseFiles(name) {
		candidate, err := fsutil.StatOf(path)
		if err == nil && candidate.Modified >= newest.Modified {
			newest = candidate
			exists = true
		}
	}
	return newest, exists
}

// databaseFiles returns the files that a table such as hash:/etc/postfix/virtual may have. Postfix 3.11 can redirect the types hash and
// btree to lmdb or cdb.
func databaseFiles(name string) []string {
	database, isDatabase := dbfile.ParseName(name)
	if !isDatabase {
		return nil
	}
	var paths []string
	for _, databaseType := range []string{database.Type, "lmdb", "cdb"} {
		paths = append(paths, database.Map+dict.DatabaseSuffix(databaseType))
	}
	return paths
}
