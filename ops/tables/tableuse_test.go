package tables_test

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestUndoRestore_UseDecidesOnCaches ensures that a restore and its undo believe the relays, and the settings only if no use is known.
func TestUndoRestore_UseDecidesOnCaches(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		likeCache := dict.Settings{ExpireAfter: dict.Day, WriteDeadline: dict.CacheWriteDeadline}
		settings := map[string]dict.Settings{
			"blocked": likeCache,
			"postmap": {WriteDeadline: dict.CacheWriteDeadline},
			"unused":  likeCache,
			"verify":  {},
		}
		uses := map[string]tables.TableUse{"blocked": tables.MailUse, "verify": tables.CacheUse}
		options := tables.ExecuteOptions{UseOf: func(table string) tables.TableUse { return uses[table] }}
		for name := range settings {
			s.alter(&fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings[name]})
		}
		s.save()
		for name := range settings {
			s.write(fsm.WayProxywrite, name, "k", "new")
		}

		caches := []string{"unused", "verify"}
		restored, err := s.Execute(t.Context(), &tables.LoadSnapshot{Snapshot: &s.backup}, options)
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range restored.Restored {
			if table.Cache != slices.Contains(caches, table.Table) {
				t.Errorf("the restore reports %+v", table)
			}
		}
		undone, err := s.Execute(t.Context(), &tables.UndoChange{Index: restored.Index, Guard: allowAll()}, options)
		if err != nil || !slices.Equal(undone.Undone.Skipped, caches) {
			t.Errorf("the undo has skipped %q, want %q: %v", undone.Undone.Skipped, caches, err)
		}
		s.want("blocked", "k", "new")
	})
}
