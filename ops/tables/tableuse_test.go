package tables_test

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestUndoRestore_WhichTablesAreCaches checks which tables count as caches of Postfix. A restore reports each cache, and its undo skips it.
//
// If main.cf uses a table, the use decides: address_verify_map makes it a cache (CacheUse), and check_client_access does not (MailUse).
// Otherwise the table is a cache if it has the settings that verify(8) gives a new table: a limit and CacheWriteDeadline.
func TestUndoRestore_WhichTablesAreCaches(t *testing.T) {
	cacheSettings := dict.Settings{ExpireAfter: dict.Day, WriteDeadline: dict.CacheWriteDeadline}
	postmapSettings := dict.Settings{WriteDeadline: dict.CacheWriteDeadline} // as for a table that postmap(1) has created
	cases := map[string]struct {
		use       tables.TableUse
		settings  dict.Settings
		wantCache bool
	}{
		"blocked": {use: tables.MailUse, settings: cacheSettings, wantCache: false},
		"verify":  {use: tables.CacheUse, settings: dict.Settings{}, wantCache: true},
		"unused":  {use: tables.UnknownUse, settings: cacheSettings, wantCache: true},
		"postmap": {use: tables.UnknownUse, settings: postmapSettings, wantCache: false},
	}
	options := tables.ExecuteOptions{UseOf: func(table string) tables.TableUse { return cases[table].use }}

	testkit.Simulate(t, func(t *testing.T) {
		site := newRestoreSite(t)
		var wantSkipped []string
		for table, test := range cases {
			site.alter(&fsm.Create{Table: table, Type: dict.TypeHash, Settings: test.settings})
			if test.wantCache {
				wantSkipped = append(wantSkipped, table)
			}
		}
		slices.Sort(wantSkipped)
		site.save()

		// Postfix writes an entry to each table. The restore deletes the entry, and the undo restores it unless the table is a cache.
		const key, value = "k", "new"
		for table := range cases {
			site.write(fsm.WayProxywrite, table, key, value)
		}

		restore, err := site.Execute(t.Context(), &tables.LoadSnapshot{Snapshot: &site.backup}, options)
		if err != nil {
			t.Fatal(err)
		}
		for _, report := range restore.Restored {
			if want := cases[report.Table].wantCache; report.Cache != want {
				t.Errorf("the restore reports %+v, want Cache to be %t", report, want)
			}
		}

		undo, err := site.Execute(t.Context(), &tables.UndoChange{Index: restore.Index, Guard: allowAll()}, options)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(undo.Undone.Skipped, wantSkipped) {
			t.Errorf("the undo has skipped %q, want %q", undo.Undone.Skipped, wantSkipped)
		}
		site.want("blocked", key, value)
	})
}
