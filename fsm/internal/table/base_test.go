package table

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

func randomItem(random *rand.Rand) dict.Item {
	var item dict.Item
	if random.IntN(4) > 0 {
		item.Permanent = dict.Layer{Value: []byte("ab")[:random.IntN(3)], Note: "n"[:random.IntN(2)]}
	}
	if random.IntN(4) == 0 {
		item = item.PutTemporary([]byte("ban"), time.Unix(1+random.Int64N(5), 0))
	}
	return item
}

func numberedKey(i int) []byte {
	if i == 0 {
		return []byte{}
	}
	return fmt.Appendf(nil, "k%03d", i)
}

func deploy(t *testing.T, content *Table) *Table {
	base, err := NewBase(Deployment{Stamp: 1, FileDigest: "digest", File: content, Table: content})
	if err != nil {
		t.Fatal(err)
	}
	return WithBase(content, base.Records())
}

// TestEditors_Agree ensures that changing a table key by key and as a whole gives the same items and the same base, that DiffItems finds
// exactly those changes, and that the base keeps giving the deployed values.
func TestEditors_Agree(t *testing.T) {
	const keys = 300
	random := rand.New(rand.NewPCG(76, 1))
	current := New(&packed.Table{}, dict.TypeHash, 0, dict.Settings{})
	var deployed *Table
	for round := range 200 {
		if round%10 == 0 {
			current = deploy(t, current)
			deployed = current
		}
		single, sorted := NewEditor(current), current.EditSorted()
		var want, got []string
		stride := 1 << random.IntN(9)
		for i := random.IntN(stride); i < keys; i += 1 + random.IntN(stride) {
			key, item := numberedKey(i), randomItem(random)
			if !sorted.Item(key).Equal(current.Item(key)) {
				t.Fatalf("round %d: the sorted editor reads %+v for %q", round, sorted.Item(key), key)
			}
			sorted.Set(key, item)
			if !single.Set(key, item).IsEmpty() {
				want = append(want, fmt.Sprintf("%s %x", key, item.Encode()))
			}
		}
		byKey, whole := single.Table(0), sorted.Table()
		ContinueBase(whole, current)
		for change := range DiffItems(current, whole) {
			got = append(got, fmt.Sprintf("%s %x", change.Key, change.NewItem().Encode()))
		}
		if !slices.Equal(got, want) || Describe("t", byKey) != Describe("t", whole) || !byKey.Base().Equal(whole.Base()) {
			t.Fatalf("round %d: the editors disagree; changes %q, want %q", round, got, want)
		}
		for change := range DiffItems(deployed, whole.Deployed()) {
			if !change.OldItem().WithoutTemporary().Equal(change.NewItem().WithoutTemporary()) {
				t.Fatalf("round %d: the base has lost the value of %q", round, change.Key)
			}
		}
		current = whole
	}
}

func TestBase_IsBounded(t *testing.T) {
	const valueBytes = 32 << 10
	filler := New(&packed.Table{}, dict.TypeHash, 0, dict.Settings{}).EditSorted()
	for i := range maxEarlierBytes / valueBytes {
		filler.Set(numberedKey(i), dict.PlainItem(make([]byte, valueBytes)))
	}
	editor := NewEditor(deploy(t, filler.Table()))
	for i := range maxEarlierBytes / valueBytes {
		editor.Put(numberedKey(i), []byte("other"))
	}
	edited := editor.Table(1)
	if edited.Base() == nil || edited.Base().Records().Len() > 0 || edited.Deployed() != nil {
		t.Error("want a base that says that it is unknown")
	}
	if digest := edited.Base().FileDigest(); digest != "digest" {
		t.Errorf("the digest of the file is %q", digest)
	}
}

// TestBase_Deltas ensures that a base returns the deltas that it was given, and that it never keeps one without all later ones.
func TestBase_Deltas(t *testing.T) {
	empty := New(&packed.Table{}, dict.TypeHash, 0, dict.Settings{})
	storedDeltas := func(deltas []BaseDelta) []BaseDelta {
		base, err := NewBase(Deployment{File: empty, Table: empty, Deltas: deltas})
		if err != nil {
			t.Fatal(err)
		}
		return base.Deltas()
	}
	var deltas []BaseDelta
	for stamp := range uint64(maxDeltas + 1) {
		deltas = append(deltas, BaseDelta{
			Stamp:          250 + stamp,
			FileDigest:     "new",
			PreviousDigest: "old",
			PermanentItems: map[string]dict.Item{"": dict.PlainItem([]byte("1")), "added": {}},
			DatedRows:      map[string]dict.Item{"fair": {}},
		})
	}
	if got := storedDeltas(deltas); !reflect.DeepEqual(got, deltas[1:]) {
		t.Errorf("the base has %+v", got)
	}

	const valueBytes = 32 << 10
	for i := range maxDeltaBytes / valueBytes {
		deltas[maxDeltas-1].PermanentItems[string(numberedKey(i))] = dict.PlainItem(make([]byte, valueBytes))
	}
	if got := storedDeltas(deltas); !reflect.DeepEqual(got, deltas[maxDeltas:]) {
		t.Errorf("after a large delta, the base has %d", len(got))
	}
}

// TestNewBase_GivesItsFile ensures that the base has exactly the entries of the file, whatever an apply keeps of the changes of others.
// An entry that others have added would otherwise look like a deleted line to the next apply.
func TestNewBase_GivesItsFile(t *testing.T) {
	random := rand.New(rand.NewPCG(76, 2))
	randomTable := func() *Table {
		editor := New(&packed.Table{}, dict.TypeHash, 0, dict.Settings{}).EditSorted()
		for i := range 200 {
			editor.Set(numberedKey(i), randomItem(random))
		}
		return editor.Table()
	}
	file := randomTable()
	merged := randomTable()
	base, err := NewBase(Deployment{Stamp: 1, FileDigest: "digest", File: file, Table: merged})
	if err != nil {
		t.Fatal(err)
	}
	for change := range DiffItems(file, WithBase(merged, base.Records()).Deployed()) {
		if !change.OldItem().WithoutTemporary().Equal(change.NewItem().WithoutTemporary()) {
			t.Fatalf("the file has %+v for %q, and the base %+v", change.OldItem(), change.Key, change.NewItem())
		}
	}
}
