package tables_test

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// changesAt describes the records of one change that a filter selects.
func (s *restoreSite) changesAt(index uint64, filter tables.Filter) []string {
	s.t.Helper()
	records, err := s.Changes(filter, func(string) bool { return true })
	if err != nil {
		s.t.Fatal(err)
	}
	var lines []string
	for _, r := range records {
		switch {
		case r.Index != index:
		case r.Whole:
			lines = append(lines, fmt.Sprintf("%s %s +%d ~%d -%d", r.Table, r.Op, r.Added, r.Changed, r.Removed))
		default:
			lines = append(lines, fmt.Sprintf("%s %s %s: %s>%s", r.Table, r.Op, r.Key, r.Old, r.New))
		}
	}
	return lines
}

// TestChanges_ExpandRestores ensures that the history lists what a restore has changed, even after later changes, and never the hash of a
// token.
func TestChanges_ExpandRestores(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		for _, table := range []string{"aliases", "large", "unchanged", dict.TokenTable} {
			s.write(fsm.WayCommand, table, "a", "old")
		}
		s.run("import regexp /a/ A", 0)
		s.save()
		for _, table := range []string{"aliases", "large", "new", dict.TokenTable} {
			s.write(fsm.WayCommand, table, "a", "new")
		}
		s.write(fsm.WayCommand, "aliases", "b", "new")
		execute(t, s.Node, &tables.ImportTable{Table: "large", Entries: generation(30, "new"), Options: tables.ImportOptions{Merge: true}})
		s.run("import regexp /first/ B,/a/ A", 0)
		index := s.restore().Index
		s.write(fsm.WayCommand, "aliases", "a", "later")

		want := []string{
			"aliases delete b: new>",
			"aliases put a: new>old",
			"large replace +0 ~1 -30",
			"new drop +0 ~0 -0",
			"postraft.tokens put a: >",
			"t replace +0 ~0 -1",
		}
		if got := s.changesAt(index, tables.Filter{ExpandRestores: true}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := s.changesAt(index, tables.Filter{}); len(got) != 6 || !slices.Contains(got, "unchanged replace +0 ~0 -0") {
			t.Errorf("without the option, got %q, want one record for each table", got)
		}
	})
}

// TestChanges_ExpandRestoresWithinDomains ensures that a caller learns nothing about the entries of other domains.
func TestChanges_ExpandRestoresWithinDomains(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.run("import hash a@own.test 1,a@other.test 1", 0)
		s.save()
		s.run("put a@own.test 2; put a@other.test 2", 0)
		index := s.restore().Index

		s.Domains = []string{"own.test"}
		if got := s.changesAt(index, tables.Filter{ExpandRestores: true}); !slices.Equal(got, []string{"t put a@own.test: 2>1"}) {
			t.Errorf("got %q", got)
		}
	})
}
