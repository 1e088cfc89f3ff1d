package diff

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// TestEntries ensures that exactly the keys that differ are yielded, and that an empty value is a value.
func TestEntries(t *testing.T) {
	from := packedtest.Table(map[string]string{"a": "1", "b": "2", "c": "3", "e": ""})
	to := packedtest.Table(map[string]string{"b": "2", "c": "4", "d": "5"})
	var got string
	for c := range Entries(from, to) {
		got += fmt.Sprintf("%s:%s>%s ", c.Key, c.Old, c.New)
	}
	if want := "a:1> c:3>4 d:>5 e:> "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestMerge ensures that the result is the same whether the base is edited or built again.
func TestMerge(t *testing.T) {
	for _, count := range []int{1, 100} {
		entries := map[string]string{}
		for i := range count {
			entries[fmt.Sprint(i)] = "old"
		}
		over := map[string]string{"0": "new", "added": ""}
		got := Merge(packedtest.Table(entries), packedtest.Table(over))
		maps.Copy(entries, over)
		if got.Digest() != packedtest.Table(entries).Digest() {
			t.Errorf("base of %d entries: got %s", count, packedtest.Text(got))
		}
	}
}

// TestByLayer ensures that a change of a hidden value is yielded, although lookups do not see it.
func TestByLayer(t *testing.T) {
	before := dict.PlainItem([]byte("old")).PutTemporary([]byte("ban"), time.Unix(9, 0))
	change := NewChange([]byte("k"), before, before.WithPermanent([]byte("new")))
	got := slices.Collect(ByLayer(slices.Values([]Change{change})))
	if len(got) != 1 || string(got[0].Old) != "old" || string(got[0].New) != "new" {
		t.Errorf("got %+v", got)
	}
}

// TestClone ensures that a clone shares no memory with the original, and keeps an empty value apart from none.
func TestClone(t *testing.T) {
	key := []byte("k")
	clone := Clone(Change{Key: key, New: []byte{}})
	key[0] = 'x'
	if string(clone.Key) != "k" || clone.Old != nil || clone.New == nil {
		t.Errorf("got %#v", clone)
	}
}
