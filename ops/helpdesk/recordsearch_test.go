package helpdesk

import (
	"fmt"
	"iter"
	"slices"
	"testing"

	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestDesk_SearchRecord ensures that a search finds the same changes of an import as a test of each one does, and skips the others.
func TestDesk_SearchRecord(t *testing.T) {
	t.Parallel()
	const entries = 70_000 // The history has a single record for an import of this size.
	desk, svc := newDesk(t)
	for round, host := range []string{"old", "new"} {
		opstest.Import(t, svc.Node(), "large", func(yield func(key, value []byte) bool) {
			for i := round; i < entries+round; i++ {
				value := fmt.Appendf(nil, "%s%06d@store.example", host, i)
				if i == 5 {
					value = []byte("unchanged@store.example")
				}
				if !yield(fmt.Appendf(nil, "key%06d@example.com", i), value) {
					return
				}
			}
		})
	}
	records, err := desk.Changes(tables.Filter{})
	if err != nil {
		t.Fatal(err)
	}
	records = slices.DeleteFunc(records, func(record fsm.TableRecord) bool { return record.Table != "large" })
	if len(records) != 2 {
		t.Fatalf("the two imports have %d records", len(records))
	}

	for _, record := range records {
		for _, text := range []string{"KEY000000", "key070000", "old00001", "new00001", "unchanged", "nowhere", "example"} {
			want, all := describeMatches(desk.ExpandRecord(record), text)
			got, examined := describeMatches(desk.SearchRecord(record, text), text)
			if !slices.Equal(got, want) {
				t.Errorf("%s of the table, text %s: got %d changes, want %d", record.Op, text, len(got), len(want))
			}
			if all < entries || examined > len(want) {
				t.Errorf("%s of the table, text %s: examined %d of %d changes to find %d", record.Op, text, examined, all, len(want))
			}
		}
	}
}

// describeMatches returns the changes that contain a text, and the number of all changes.
func describeMatches(changes iter.Seq[fsm.Change], text string) (matches []string, count int) {
	contains := tables.ItemMatcher(text)
	for change := range changes {
		count++
		if contains(change.Key, change.OldItem()) || contains(change.Key, change.NewItem()) {
			matches = append(matches, fmt.Sprintf("%s %s %s", change.Key, change.Old, change.New))
		}
	}
	return matches, count
}
