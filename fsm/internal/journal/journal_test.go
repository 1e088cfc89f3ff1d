package journal

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// stateOf returns a state with hash tables, whose entries are given as in "a=1 b=2".
func stateOf(index uint64, contents map[string]string) *state.State {
	byName := map[string]*table.Table{}
	for name, entries := range contents {
		editor := new(packed.Table).Edit()
		for entry := range strings.FieldsSeq(entries) {
			key, value, _ := strings.Cut(entry, "=")
			editor.Put([]byte(key), []byte(value))
		}
		byName[name] = table.New(editor.Table(), dict.TypeHash, index, dict.Settings{NoUTF8: index%2 == 0})
	}
	return state.New(index, 1, byName)
}

func isSameTable(a, b *table.Table) bool {
	return a.Digest() == b.Digest() && a.Version == b.Version && definitionOf(a) == definitionOf(b)
}

// TestReplay ensures that a journal leads to each of its states, also if a table is dropped and created again.
func TestReplay(t *testing.T) {
	states := []*state.State{
		stateOf(1, map[string]string{"t": "a=1 b=2"}),
		stateOf(2, map[string]string{"t": "a=2 c=3", "u": "x=1"}),
		stateOf(3, map[string]string{"u": "x=1"}),
		stateOf(4, map[string]string{"t": "d=4", "u": ""}),
	}
	var written []byte
	for i, want := range states[1:] {
		record, _ := Compare(states[i], want, 1000)
		written = append(written, Frame(record)...)
		records, _, err := Parse(written)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Replay(states[0], records)
		if err != nil || got.Index != want.Index || !maps.EqualFunc(maps.Collect(got.Each()), maps.Collect(want.Each()), isSameTable) {
			t.Errorf("state %d was not reached: %v", want.Index, err)
		}
	}

	record, _ := Compare(states[0], states[1], 1000)
	if _, err := Replay(states[3], []*Record{record}); !errors.Is(err, ErrInvalid) {
		t.Errorf("a replay on another base: %v", err)
	}
}

// TestCompare_Limit ensures that the limit applies to all tables together, and that no incomplete record is returned.
func TestCompare_Limit(t *testing.T) {
	const bytesPerPut = 5
	next := stateOf(2, map[string]string{"t": "a=1 b=2", "u": "c=3"})
	for limit := range int64(4 * bytesPerPut) {
		if _, ok := Compare(stateOf(1, nil), next, limit); ok != (limit >= 3*bytesPerPut) {
			t.Errorf("limit %d: ok is %v", limit, ok)
		}
	}
}

// TestCompare_TooLarge ensures that a change beyond the limit is refused before it is encoded. The garbage would otherwise raise the
// agent's peak memory right after an import, when it holds two versions of the table.
func TestCompare_TooLarge(t *testing.T) {
	const limit = 1 << 20
	value := strings.Repeat("v", 1000)
	var entries strings.Builder
	for i := 0; entries.Len() < 2*limit; i++ {
		fmt.Fprintf(&entries, "key%d=%s ", i, value)
	}
	next := stateOf(2, map[string]string{"t": entries.String()})

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, ok := Compare(stateOf(1, nil), next, limit)
	runtime.ReadMemStats(&after)

	if ok {
		t.Error("a change of twice the limit was accepted")
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > limit/10 {
		t.Errorf("Compare allocated %d bytes, want at most %d", allocated, limit/10)
	}
}

// TestParse_Damage ensures that a last frame may be torn at any byte, and that damage to any earlier byte is an error.
func TestParse_Damage(t *testing.T) {
	frame := Frame(&Record{Index: 1, Settings: []byte("settings")})
	for i := range frame {
		for _, zeros := range []int{0, len(frame) - i} {
			if records, _, err := Parse(slices.Concat(frame, frame[:i], make([]byte, zeros))); err != nil || len(records) != 1 {
				t.Errorf("torn at byte %d, before %d zeros: %d records, %v", i, zeros, len(records), err)
			}
		}
		damaged := slices.Concat(frame, frame)
		damaged[i] ^= 0x40
		if _, _, err := Parse(damaged); !errors.Is(err, ErrInvalid) {
			t.Errorf("damaged at byte %d: %v", i, err)
		}
	}
}
