package changeset_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// TestBetween_Rules ensures that an inserted rule is one change, although it renumbers all later lines.
func TestBetween_Rules(t *testing.T) {
	rules := func(text string) *fsm.Table {
		lines, err := changeset.Pack(nil, pattern.Entries([]byte(text)))
		if err != nil {
			t.Fatal(err)
		}
		return fsm.DraftTable(lines, dict.TypeRegexp, dict.Settings{})
	}
	got := changeset.Count(changeset.Between(rules("/a/ 1\n/b/ 1\n/c/ 1\n/d/ 1\n"), rules("/new/ 1\n/a/ 1\n/b/ 2\n/c/ 1\n")))
	if got.Added != 1 || got.Changed != 1 || got.Removed != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestCount_BothValuesOfAKey(t *testing.T) {
	before := dict.PlainItem([]byte("a"))
	after := dict.Item{}.PutTemporary([]byte("b"), time.Unix(9, 0))
	changes := []fsm.Change{fsm.NewChange([]byte("k"), before, after)}
	if got := changeset.Count(slices.Values(changes)); got.Added != 1 || got.Removed != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestPackChanges(t *testing.T) {
	changes := []fsm.Change{{Key: []byte("empty"), New: []byte{}}, {Key: []byte("gone"), Old: []byte("1")}}
	written, removed, err := changeset.PackChanges(nil, slices.Values(changes))
	if err != nil || written.Len() != 1 || removed.Len() != 1 {
		t.Fatalf("an empty value is not told from a deletion: %v", err)
	}
	changes[0].New = make([]byte, 100_000)
	full := budget.New(budget.Config{Limit: 1}).NewReservation("")
	if _, _, err := changeset.PackChanges(full, slices.Values(changes)); !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("without memory: %v", err)
	}
}
