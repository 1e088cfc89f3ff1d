package tables_test

// The history has one record for each table that a restore has replaced. With Filter.ExpandRestores, Changes shows what has really changed:
// nothing for an unchanged table, one record for each key if at most 20 keys differ, and only counts for more keys or for regexp rules.

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// changesAt returns one line for each record that Changes reports at a log index, in one of two forms:
//
//	aliases put a: new>old        a single key, with its value before and after the change
//	large replace +0 ~1 -30       a whole table, with the numbers of added, changed and removed entries
func (s *restoreSite) changesAt(index uint64, filter tables.Filter) []string {
	s.t.Helper()
	allTables := func(string) bool { return true }
	records, err := s.Changes(filter, allTables)
	if err != nil {
		s.t.Fatal(err)
	}
	var lines []string
	for _, r := range records {
		if r.Index != index {
			continue
		}
		if r.Whole {
			lines = append(lines, fmt.Sprintf("%s %s +%d ~%d -%d", r.Table, r.Op, r.Added, r.Changed, r.Removed))
		} else {
			lines = append(lines, fmt.Sprintf("%s %s %s: %s>%s", r.Table, r.Op, r.Key, r.Old, r.New))
		}
	}
	return lines
}

// changeTableT runs steps such as "put KEY VALUE; import TYPE LINE,LINE" on the table "t".
func (s *restoreSite) changeTableT(steps string) {
	s.t.Helper()
	const unusedIndex = 0 // Only the step "return" needs an index.
	s.run(steps, unusedIndex)
}

// TestChanges_ExpandRestores ensures that the history lists what a restore has changed, even after later changes, and never the hash of a
// token.
func TestChanges_ExpandRestores(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		put := func(table, key, value string) { s.write(fsm.WayCommand, table, key, value) }
		for _, table := range []string{"aliases", "large", "unchanged", dict.TokenTable} {
			put(table, "a", "old")
		}
		s.changeTableT("import regexp /a/ A")
		s.save()

		// The restore reverts all of the following changes.
		for _, table := range []string{"aliases", "large", "new", dict.TokenTable} {
			put(table, "a", "new")
		}
		put("aliases", "b", "new")
		thirtyEntries := generation(30, "new")
		execute(t, s.Node, &tables.ImportTable{Table: "large", Entries: thirtyEntries, Options: tables.ImportOptions{Merge: true}})
		s.changeTableT("import regexp /first/ B,/a/ A")
		onlyTokens := &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup.Bytes()), Tables: []string{dict.TokenTable}}
		tokensIndex := execute(t, s.Node, onlyTokens).Index
		index := s.restore().Index
		put("aliases", "a", "later") // A later change must not alter the records of the restore.

		want := []string{
			"aliases delete b: new>", // Two keys differ, so each is listed.
			"aliases put a: new>old",
			"large replace +0 ~1 -30", // 31 keys differ, so they are only counted.
			"new drop +0 ~0 -0",       // A drop is not expanded.
			"t replace +0 ~0 -1",      // Rules are only counted.
		}
		if got := s.changesAt(index, tables.Filter{ExpandRestores: true}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := s.changesAt(tokensIndex, tables.Filter{ExpandRestores: true}); !slices.Equal(got, []string{"postraft.tokens put a: >"}) {
			t.Errorf("got %q, want the token without its values", got)
		}
		const tableCount = 6 // The four tables above, the tokens, and "unchanged".
		if got := s.changesAt(index, tables.Filter{}); len(got) != tableCount || !slices.Contains(got, "unchanged replace +0 ~0 -0") {
			t.Errorf("without the option, got %q, want one record for each table", got)
		}
	})
}

// TestChanges_ExpandRestoresWithinDomains ensures that a caller who is limited to one domain sees no key of another domain.
func TestChanges_ExpandRestoresWithinDomains(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.changeTableT("import hash a@own.test 1,a@other.test 1")
		s.save()
		s.changeTableT("put a@own.test 2; put a@other.test 2")
		index := s.restore().Index

		s.Domains = []string{"own.test"}
		if got := s.changesAt(index, tables.Filter{ExpandRestores: true}); !slices.Equal(got, []string{"t put a@own.test: 2>1"}) {
			t.Errorf("got %q, want only the key in own.test", got)
		}
	})
}

// TestHistory_RestoresEqualTable ensures that, of the records of a snapshot restore, only those of unchanged tables count as equal.
func TestHistory_RestoresEqualTable(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.write(fsm.WayCommand, "equal", "k", "old")
		s.write(fsm.WayCommand, "changed", "k", "old")
		s.save()
		s.write(fsm.WayCommand, "changed", "k", "new")
		s.write(fsm.WayCommand, "dropped", "k", "new")
		s.restore()

		records, err := s.Changes(tables.Filter{Limit: 3}, func(string) bool { return true })
		if err != nil || len(records) != 3 {
			t.Fatal(records, err)
		}
		for _, record := range records {
			if got := s.RestoresEqualTable(record); got != (record.Table == "equal") {
				t.Errorf("%s: got %t", record.Table, got)
			}
		}
	})
}
