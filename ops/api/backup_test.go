package api_test

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestBackupContentOf_Settings ensures that only a limit makes entries transient, and not the write deadline that postmap(1) leaves.
func TestBackupContentOf_Settings(t *testing.T) {
	for settings, want := range map[dict.Settings]api.BackupContent{
		{}:                                       api.PermanentEntries,
		{WriteDeadline: dict.CacheWriteDeadline}: api.PermanentEntries,
		{MaxEntries: 9}:                          api.TransientEntries,
		{ExpireAfter: dict.Day}:                  api.TransientEntries,
	} {
		table := fsm.TableInfo{Name: "t", Entries: 1, Settings: fsm.TableSettings{Settings: settings}}
		if got := api.BackupContentOf([]fsm.TableInfo{table}); got != want {
			t.Errorf("%+v: got rank %d, want %d", settings, got, want)
		}
	}
}
