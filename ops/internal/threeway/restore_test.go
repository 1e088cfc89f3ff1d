package threeway_test

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/hold"
	"postraft/ops/internal/threeway"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// item parses "PERMANENT/TEMPORARY/JAIL", in which each part may be empty or missing. A jail's ban outlasts a temporary value.
func item(text string) dict.Item {
	parts := strings.Split(text+"//", "/")
	var parsed dict.Item
	if parts[0] != "" {
		parsed = dict.PlainItem([]byte(parts[0]))
	}
	if parts[1] != "" {
		parsed = parsed.PutTemporary([]byte(parts[1]), now.Add(time.Hour))
	}
	if parts[2] != "" {
		parsed = hold.Add(parsed, hold.Hold{Jail: hold.Jail{Name: parts[2], Host: "mx1"}, Until: now.Add(dict.Day), Value: []byte("REJECT")}, now)
	}
	return parsed
}

// records parses changes of the key k, such as "put a>b, undo b>a". A "command" is a write that has a log entry to itself.
func records(text string) []fsm.Record {
	ways := map[string]fsm.Way{"put": fsm.WayCommand, "command": fsm.WayCommand, "import": fsm.WayImport, "undo": fsm.WayUndo, "evict": fsm.WayExpiry}
	var parsed []fsm.Record
	for step := range strings.SplitSeq(text, ", ") {
		verb, items, found := strings.Cut(step, " ")
		if !found {
			continue
		}
		before, after, _ := strings.Cut(items, ">")
		record := fsm.Record{Time: now, Origin: fsm.Origin{Way: ways[verb]}, Change: fsm.NewChange([]byte("k"), item(before), item(after))}
		if verb != "put" {
			record.Together = 1
		}
		parsed = append(parsed, record)
	}
	return parsed
}

// TestLaterChanges_Undo ensures that each kind of change writes the values that restore.go lists.
func TestLaterChanges_Undo(t *testing.T) {
	for name, test := range map[string]struct {
		before, after, later, current string
		want                          string
		isKept                        bool
	}{
		"no change":                      {before: "a/x", after: "b", current: "b", want: "a/x"},
		"put":                            {before: "b/x", after: "b", later: "put b>c", current: "c", want: "c", isKept: true},
		"put and delete":                 {before: "a", later: "put >c, put c>", isKept: true},
		"put with an expiry":             {before: "a", after: "b", later: "command b>b/y", current: "b/y", want: "a/y"},
		"temporary value ended":          {before: "a", after: "b/x", later: "command b/x>b", current: "b", want: "a", isKept: true},
		"put of the hidden value":        {before: "a", after: "b/x", later: "put b/x>b", current: "b", want: "b", isKept: true},
		"temporary entry deleted":        {before: "a", later: "command >/y, put /y>", isKept: true},
		"temporary entry ended":          {before: "a", later: "command >/y, command /y>", want: "a"},
		"recipient replaced":             {before: "a,b/x", after: "a,b", later: "command a,b>a,c", current: "a,c", want: "a,c/x"},
		"recipient removed":              {before: "a,b/x", after: "a,b", later: "command a,b>a", current: "a", want: "a/x"},
		"batch with another list":        {before: "a,b/x", after: "a,b", later: "command a,b>c", current: "c", want: "c", isKept: true},
		"batch with another action":      {before: "hold/x", after: "hold", later: "command hold>OK", current: "OK", want: "OK", isKept: true},
		"batch with a deletion":          {before: "a/x", after: "a", later: "command a>", isKept: true},
		"ban":                            {before: "/x", later: "command >//sasl", current: "//sasl", want: "/x/sasl"},
		"ban and unban":                  {before: "a/x", later: "command >//sasl, command //sasl>", want: "a/x"},
		"unban of a ban that was ended":  {before: "//sasl", later: "command >//sasl, command //sasl>", isKept: true},
		"import":                         {before: "b/x", after: "b", later: "import b>c", current: "c", want: "c/x"},
		"imports that return":            {before: "a", after: "b", later: "import b>c, import c>b", current: "b", want: "b", isKept: true},
		"put and undo":                   {before: "a/x", after: "b", later: "put b>c, undo c>b", current: "b", want: "a/x"},
		"undo of an earlier write":       {before: "a", after: "b", later: "put b>c, put c>d, undo d>b", current: "b", want: "b", isKept: true},
		"eviction":                       {before: "a", after: "b", later: "evict b>", want: "a"},
		"eviction of an unchanged value": {before: "b/x", after: "b", later: "evict b>", want: "/x"},
		"gap":                            {before: "a", after: "b", current: "c", want: "c", isKept: true},
		"gap before an undo":             {before: "a", after: "b", later: "undo c>b", current: "b", want: "a"},
	} {
		changes, err := threeway.NewReader(nil).LaterChanges(threeway.History{Records: records(test.later)})
		if err != nil {
			t.Fatal(err)
		}
		got := changes.Undo([]byte("k"), threeway.Items{Wanted: item(test.before), Base: item(test.after), Current: item(test.current)}, now)
		if !got.Item.Equal(item(test.want)) || got.IsKept != test.isKept {
			t.Errorf("%s: got %+v, want %s, kept %t", name, got, test.want, test.isKept)
		}
	}
}

func cidrTable(t *testing.T, text string) *fsm.Table {
	t.Helper()
	lines, err := packed.Build(pattern.Entries([]byte(text)))
	if err != nil {
		t.Fatal(err)
	}
	return fsm.DraftTable(lines, dict.TypeCIDR, dict.Settings{})
}

// TestLaterChanges_NetworkInText ensures that moving an item into the text is no write of its network, and that changing its line is one.
func TestLaterChanges_NetworkInText(t *testing.T) {
	key := []byte("192.0.2.1")
	restored := dict.Item{Permanent: dict.Layer{Value: []byte("OK"), Rank: 5}}
	editor := cidrTable(t, "").EditItems()
	editor.Set(key, restored)
	withItem := editor.Table()

	for text, isKept := range map[string]bool{"192.0.2.1/32 OK\n192.0.2.1 HIDDEN\n": false, "192.0.2.1 REJECT\n": true} {
		current := cidrTable(t, text)
		reader := threeway.NewReader(nil)
		changes, err := reader.LaterChanges(threeway.History{
			Records: []fsm.Record{{Origin: fsm.Origin{Way: fsm.WayImport}, Whole: true, Before: withItem}},
			Current: current,
			TableAt: func(uint64) (*fsm.Table, bool) { return current, true },
		})
		if err != nil {
			t.Fatal(err)
		}
		version, err := reader.Version(current)
		if err != nil {
			t.Fatal(err)
		}
		got := changes.Undo(key, threeway.Items{Base: restored, Current: version.Item(key)}, now)
		if got.IsKept != isKept || (got.Item.Permanent.Value != nil) != isKept {
			t.Errorf("%q: got %+v, want kept %t", text, got, isKept)
		}
	}
}
