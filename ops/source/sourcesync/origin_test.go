package sourcesync

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/fsm/packed"
)

// A heldTable is a table of one-letter keys with its lineage.
type heldTable struct {
	lineage
	entries *packed.Table
}

func tableOfLetters(letters string) *packed.Table {
	editor := new(packed.Table).Edit()
	for _, letter := range []byte(letters) {
		editor.Put([]byte{letter}, []byte("OK"))
	}
	return editor.Table()
}

func newHeldTable(reader, letters string) *heldTable {
	return &heldTable{lineage: lineage{}.restartAt(origin{Reader: reader}, "digest"), entries: tableOfLetters(letters)}
}

// sync takes what a reader delivers, and returns the keys that the table has afterwards.
func (h *heldTable) sync(t *testing.T, reader, letters string) string {
	t.Helper()
	var err error
	h.entries, h.lineage, err = h.hold(origin{Reader: reader}, h.entries, tableOfLetters(letters).All())
	if err != nil {
		t.Fatal(err)
	}
	var keys []byte
	for key := range h.entries.All() {
		keys = append(keys, key...)
	}
	return string(keys)
}

// TestLineage_Hold ensures that deletions take effect as soon as they are certain. Each step has the reader, what it delivers, and the
// resulting table. Reader A has delivered abc before.
func TestLineage_Hold(t *testing.T) {
	for name, steps := range map[string][]string{
		"both lag":                   {"B ab abc", "B bd bcd", "A b bd", "A bd bd", "A b b"},
		"the replica catches up":     {"B ab abc", "B abc abc", "B ab ab"},
		"deleted during the switch":  {"B ab abc", "A ab ab"},
		"two replicas lag":           {"B ab abc", "C ab abc", "B ab abc", "A bc bc"},
		"a second failover":          {"B ab abc", "A abc abc", "B ab abc"},
		"the replica has an old key": {"B abz abcz", "A abc abc"},
	} {
		table := newHeldTable("A", "abc")
		for _, step := range steps {
			words := strings.Fields(step)
			delivered, want := words[1], words[2]
			if got := table.sync(t, words[0], delivered); got != want || table.Held != len(want)-len(delivered) {
				t.Errorf("%s, step %q: got %s, of which %d are held", name, step, got, table.Held)
			}
		}
	}
}

// TestLineage_NeverLosesToLag ensures that no order of failovers and restarts removes an entry, if the database only grows.
func TestLineage_NeverLosesToLag(t *testing.T) {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		readers := []string{"A", "B", "C"}
		received := []int{3, 1, 1}
		table := newHeldTable("A", "abc")
		for range 20 {
			i := random.IntN(len(readers))
			received[i] = min(received[i]+random.IntN(4), len(letters))
			if random.IntN(4) == 0 {
				table.heldKeys = nil
			}
			if got, want := table.sync(t, readers[i], letters[:received[i]]), letters[:slices.Max(received)]; got != want {
				t.Fatalf("seed %d: got %s, want %s", seed, got, want)
			}
		}
	}
}
