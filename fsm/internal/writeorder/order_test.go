package writeorder

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/packed"
)

// removeDue returns the keys that RemoveDue removes, in one text.
func removeDue(e *Editor, settings dict.Settings, limit int) string {
	removed := ""
	e.RemoveDue(settings, limit, func(key []byte) {
		removed += string(key)
		e.Record(diff.Change{Key: key})
	})
	return removed
}

// TestEditor_MaxEntries ensures that the least recently written entries are evicted, up to the limit, and that the original order
// does not change.
func TestEditor_MaxEntries(t *testing.T) {
	settings := dict.Settings{MaxEntries: 1}
	original := New(packedtest.Table(map[string]string{"a": "", "b": "", "c": "", "d": ""}))
	e := original.Edit()
	e.RecordWrite([]byte("a"))
	if got := removeDue(e, settings, 2); got != "bc" {
		t.Errorf("removed %q", got)
	}
	edited := e.Order()
	if got := bytes.Join(edited.Keys(), nil); string(got) != "da" || edited.Evicted != 2 || !edited.Overdue(settings) {
		t.Errorf("%q is left, with %+v", got, edited.Counters)
	}
	if got := bytes.Join(original.Keys(), nil); string(got) != "abcd" {
		t.Errorf("the original has %q", got)
	}
}

// TestEditor_ExpireAfter ensures that the age of an entry counts from the first mark after its write, and that no mark outlives its
// entries.
func TestEditor_ExpireAfter(t *testing.T) {
	settings := dict.Settings{ExpireAfter: time.Minute}
	e := New(&packed.Table{}).Edit()
	for _, step := range []struct {
		write   string
		clock   time.Duration
		removed string
	}{
		{write: "a", clock: 10 * time.Second},
		{write: "b", clock: 69 * time.Second},
		{clock: 70 * time.Second, removed: "a"},
		{clock: 128 * time.Second},
		{clock: 129 * time.Second, removed: "b"},
	} {
		if step.write != "" {
			e.RecordWrite([]byte(step.write))
		}
		e.AdvanceClock(step.clock, settings.ExpireAfter)
		if got := removeDue(e, settings, 10); got != step.removed {
			t.Errorf("at %v: removed %q, want %q", step.clock, got, step.removed)
		}
	}
	if got := e.Order().Counters; got.Expired != 2 || len(got.Marks) > 0 {
		t.Errorf("got %+v", got)
	}
}

// TestOrder_Cleared ensures that the shortcut has the same result as deleting each entry.
func TestOrder_Cleared(t *testing.T) {
	e := New(packedtest.Table(map[string]string{"a": "", "b": "", "c": ""})).Edit()
	e.AdvanceClock(time.Second, time.Minute)
	removeDue(e, dict.Settings{MaxEntries: 2}, 1)
	full := e.Order()

	e = full.Edit()
	for key := range full.Oldest() {
		e.Record(diff.Change{Key: key})
	}
	want := e.Order().Counters
	got := full.Cleared()
	if len(got.Keys()) > 0 || got.Numbers().Len() > 0 || !reflect.DeepEqual(got.Counters, want) {
		t.Errorf("got the keys %q and %+v, want none and %+v", got.Keys(), got.Counters, want)
	}
}

// TestLoad_Mismatch ensures that each entry must have a number of its own, which is not in the future.
func TestLoad_Mismatch(t *testing.T) {
	entries := packedtest.Table(map[string]string{"a": "", "b": ""})
	number := func(n uint64) string { return string(encodeNumber(n)) }
	for name, numbers := range map[string]map[string]string{
		"missing":   {"a": number(1)},
		"surplus":   {"a": number(1), "b": number(2), "c": number(3)},
		"duplicate": {"a": number(1), "b": number(1)},
		"future":    {"a": number(1), "b": number(4)},
		"short":     {"a": number(1), "b": "2"},
	} {
		if _, err := Load(entries, packedtest.Table(numbers), Counters{Last: 3}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
