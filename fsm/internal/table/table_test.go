package table

import (
	"errors"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/packed"
)

func plain(value string) dict.Item { return dict.PlainItem([]byte(value)) }

// ban returns an item with the temporary value "ban" until a Unix time.
func ban(item dict.Item, until int64) dict.Item {
	return item.PutTemporary([]byte("ban"), time.Unix(until, 0))
}

func encodeItems(items map[string]dict.Item) *packed.Table {
	encoded := map[string]string{}
	for key, item := range items {
		encoded[key] = string(item.Encode())
	}
	return packedtest.Table(encoded)
}

// sample returns a hash table with one item of each shape.
func sample() *Table {
	return ReplaceItems(New(&packed.Table{}, dict.TypeHash, 1, dict.Settings{}), encodeItems(map[string]dict.Item{
		"both":      ban(plain("1"), 20),
		"noted":     plain("2").WithNote("why"),
		"plain":     plain("3"),
		"temporary": ban(dict.Item{}, 10),
	}))
}

func wantEntries(t *testing.T, got *packed.Table, want string) {
	t.Helper()
	if text := packedtest.Text(got); text != want {
		t.Errorf("got %q, want %q", text, want)
	}
}

// TestTable_Reimported ensures that an import replaces only permanent layers, and keeps the notes of the keys that remain.
func TestTable_Reimported(t *testing.T) {
	next := sample().Reimported(packedtest.Table(map[string]string{"both": "new", "noted": "new"}))
	wantEntries(t, next.Table, "both=ban noted=new temporary=ban")
	wantEntries(t, next.Permanent(), "both=new noted=new")
	if note := next.Item([]byte("noted")).Permanent.Note; note != "why" {
		t.Errorf("the note is %q", note)
	}
}

// TestEditor_EndTemporary ensures that temporary layers end in the order of their expiry, and none before its time.
func TestEditor_EndTemporary(t *testing.T) {
	for _, c := range []struct {
		now   int64
		limit int
		want  string
	}{
		{now: 9, limit: 5, want: "both=ban noted=2 plain=3 temporary=ban"},
		{now: 20, limit: 1, want: "both=ban noted=2 plain=3"},
		{now: 20, limit: 5, want: "both=1 noted=2 plain=3"},
	} {
		e := NewEditor(sample())
		e.EndTemporary(time.Unix(c.now, 0), c.limit)
		wantEntries(t, e.Table(2).Table, c.want)
	}
}

// TestKeyEdit_AppliedTo ensures the invariant of KeyEdit for every shape of item and both scopes.
func TestKeyEdit_AppliedTo(t *testing.T) {
	none := &packed.Table{}
	all := packedtest.Table(map[string]string{"absent": "x", "both": "x", "noted": "x", "plain": "x", "temporary": "x"})
	items := encodeItems(map[string]dict.Item{"both": {}, "noted": plain("2"), "plain": ban(plain("3"), 30)})
	for _, scope := range []Scope{WholeItem, PermanentOnly} {
		for name, edit := range map[string]KeyEdit{
			"removed": {Removed: all, Written: none, Scope: scope},
			"written": {Removed: none, Written: all, Scope: scope},
			"items":   {Removed: none, Written: none, Items: items, Scope: scope},
		} {
			e := NewEditor(sample())
			for change := range edit.Changes(e.Item) {
				e.Set(change.Key, change.NewItem())
			}
			for change := range DiffItems(e.Table(1), edit.AppliedTo(sample())) {
				t.Errorf("%s, scope %d: key %s is %+v or %+v", name, scope, change.Key, change.OldItem(), change.NewItem())
			}
		}
	}
}

// TestTable_Listing ensures that single networks precede the text by rank, and that the listing gives the same answers.
func TestTable_Listing(t *testing.T) {
	banned := ban(dict.Item{}, 10)
	banned.Temporary.Rank = 2
	text := packedtest.Table(map[string]string{"00000001": "10.0.0.0/8 text"})
	networks := ReplaceItems(New(text, dict.TypeCIDR, 1, dict.Settings{}), encodeItems(map[string]dict.Item{
		"10.1.0.0/16": banned,
		"10.1.1.0/24": {Permanent: dict.Layer{Value: []byte("hidden"), Rank: 1}},
		"10.2.0.0/16": {Permanent: dict.Layer{Value: []byte("single"), Rank: 3}},
	}))
	for address, want := range map[string]string{"10.0.0.1": "text", "10.1.1.1": "ban", "10.2.0.1": "single", "11.0.0.1": ""} {
		for _, version := range []*Table{networks, networks.Listing()} {
			if m, err := version.Match([]byte(address), 0); err != nil || string(m.Value) != want {
				t.Errorf("%s: got %q, %v, want %q", address, m.Value, err, want)
			}
		}
	}
	if got := networks.Permanent().Len(); got != 3 {
		t.Errorf("%d permanent rules, want 3", got)
	}
}

// TestLoadMetadata ensures that a table gets its own metadata back, and refuses that of entries which it lacks.
func TestLoadMetadata(t *testing.T) {
	original := sample()
	loaded := New(original.Table, dict.TypeHash, 1, dict.Settings{})
	if err := LoadMetadata(loaded, Metadata(original)); err != nil || Describe("t", loaded) != Describe("t", original) {
		t.Errorf("got %+v, %v", Describe("t", loaded), err)
	}
	empty := New(&packed.Table{}, dict.TypeHash, 1, dict.Settings{})
	if err := LoadMetadata(empty, Metadata(original)); !errors.Is(err, dict.ErrBadSource) {
		t.Errorf("without the entries: %v", err)
	}
}
