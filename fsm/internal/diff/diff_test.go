package diff

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/packed"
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

// numbered returns a table of several levels, whose keys are the even numbers below twice its length.
func numbered(length int) *packed.Table {
	editor := new(packed.Table).Edit()
	for i := range length {
		editor.Put(numberKey(2*i), fmt.Appendf(nil, "%0200d", i))
	}
	return editor.Table()
}

func numberKey(n int) []byte {
	return fmt.Appendf(nil, "%07d", n)
}

// TestEntries_Versions ensures that skipping shared memory loses no change, however edits split and merge the nodes of a table.
func TestEntries_Versions(t *testing.T) {
	const length = 25_000
	random := rand.New(rand.NewPCG(1, 2))
	from := numbered(length)
	for round := range 60 {
		editor := from.Edit()
		for range 1 + random.IntN(4) {
			first := random.IntN(2 * length)
			isDeletion := random.IntN(2) == 0
			for n := range 1 << random.IntN(12) {
				if isDeletion {
					editor.Delete(numberKey(first + n))
				} else {
					editor.Put(numberKey(first+n), fmt.Appendf(nil, "%0200d", round))
				}
			}
		}
		to := editor.Table()

		var got, want []string
		for c := range Entries(from, to) {
			got = append(got, string(c.Key))
		}
		for c := range Join(from, to) {
			if !slices.Equal(c.Old, c.New) {
				want = append(want, string(c.Key))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: %d changes, want %d", round, len(got), len(want))
		}
		from = to
	}
}

// TestEntries_SkipsShared ensures that finding one change reads only a few leaves of a large table.
func TestEntries_SkipsShared(t *testing.T) {
	from := numbered(25_000)
	editor := from.Edit()
	editor.Put(numberKey(30_001), []byte("new"))
	read := 0
	for range join(from, editor.Table(), packed.SkipShared) {
		read++
	}
	if read > 50 {
		t.Errorf("%d entries were read", read)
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
