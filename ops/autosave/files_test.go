package autosave

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
)

// TestTablesFingerprint_Caches compares two snapshots that differ in an entry of one table. The difference must count, unless the table is
// a cache. A table that postmap(1) has created has the write deadline of a cache, but only a limit such as MaxEntries makes it one.
func TestTablesFingerprint_Caches(t *testing.T) {
	for name, test := range map[string]struct {
		settings                 dict.Settings
		wantSamePermanentEntries bool
	}{
		"table from postmap": {
			settings:                 dict.Settings{WriteDeadline: dict.CacheWriteDeadline},
			wantSamePermanentEntries: false,
		},
		"cache": {
			settings:                 dict.Settings{WriteDeadline: dict.CacheWriteDeadline, MaxEntries: 9},
			wantSamePermanentEntries: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			older := snapshotOfOneTable(test.settings, "digest of the old entries")
			newer := snapshotOfOneTable(test.settings, "digest of the new entries")
			if got := older.hasPermanentEntriesOf(newer); got != test.wantSamePermanentEntries {
				t.Errorf("hasPermanentEntriesOf returns %t, want %t", got, test.wantSamePermanentEntries)
			}
		})
	}
}

func snapshotOfOneTable(settings dict.Settings, digest string) snapshotFile {
	table := fsm.TableInfo{Name: "t", Digest: digest, Settings: fsm.TableSettings{Settings: settings}}
	return snapshotFile{fingerprint: tablesFingerprint([]fsm.TableInfo{table})}
}
