package api_test

import (
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestBackupContentOf_Settings ensures that the entries of a table count as transient only if it has MaxEntries or ExpireAfter. A table
// that postmap(1) has created has the write deadline of a cache, but its entries are permanent.
func TestBackupContentOf_Settings(t *testing.T) {
	for name, test := range map[string]struct {
		settings dict.Settings
		want     api.BackupContent
	}{
		"default settings":   {settings: dict.Settings{}, want: api.PermanentEntries},
		"created by postmap": {settings: dict.Settings{WriteDeadline: dict.CacheWriteDeadline}, want: api.PermanentEntries},
		"limited in size":    {settings: dict.Settings{MaxEntries: 9}, want: api.TransientEntries},
		"limited in age":     {settings: dict.Settings{ExpireAfter: dict.Day}, want: api.TransientEntries},
	} {
		table := fsm.TableInfo{Name: "t", Entries: 1, Settings: fsm.TableSettings{Settings: test.settings}}
		if got := api.BackupContentOf([]fsm.TableInfo{table}); got != test.want {
			t.Errorf("%s: the content is %d, want %d", name, got, test.want)
		}
	}
}
