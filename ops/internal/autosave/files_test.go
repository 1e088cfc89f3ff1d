package autosave

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
)

// TestTablesFingerprint_Caches ensures that a changed entry counts as permanent in a table that postmap(1) has created, but not in a cache.
func TestTablesFingerprint_Caches(t *testing.T) {
	for settings, wantSame := range map[dict.Settings]bool{
		{WriteDeadline: dict.CacheWriteDeadline}:                false,
		{WriteDeadline: dict.CacheWriteDeadline, MaxEntries: 9}: true,
	} {
		fileWith := func(digest string) snapshotFile {
			table := fsm.TableInfo{Name: "t", Digest: digest, Settings: fsm.TableSettings{Settings: settings}}
			return snapshotFile{fingerprint: tablesFingerprint([]fsm.TableInfo{table})}
		}
		if got := fileWith("old").hasPermanentEntriesOf(fileWith("new")); got != wantSame {
			t.Errorf("%+v: got %t, want %t", settings, got, wantSame)
		}
	}
}
