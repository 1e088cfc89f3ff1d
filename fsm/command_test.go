package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// An example is a Body with its encoding.
type example struct {
	body    Body
	encoded string
}

// examples has each type of Body, with each of its fields set at least once. They can be applied in this order.
//
// A node stops at an encoding that it does not know. So no encoding may change that was in a released version; see bodies.
func examples(t *testing.T) []example {
	const (
		inJSON = `{"max_entries":3,"expire_after":60000000000,"write_deadline":1000000000,"max_staleness":2000000000,"max_removal":70}`
		id     = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	)
	settings := dict.Settings{MaxEntries: 3, ExpireAfter: time.Minute, WriteDeadline: time.Second, MaxStaleness: 2 * time.Second,
		MaxRemoval: 70}
	block := packedtest.Blocks(map[string]string{"k": "new"})
	const banned = "\x02\x09\x00\x01n\x02no" // until the Unix time 9, with the note "n" and the value "no"
	items := packedtest.Blocks(map[string]string{"k": banned})
	return []example{
		{&Create{"t", dict.TypeHash, true, settings}, `{"Table":"t","Type":"hash","MustNotExist":true,"Settings":` + inJSON + `}`},
		{&Write{[]Op{{OpUpdate, WayCommand, "t", []byte("k"), []byte("v")}}}, "\x01\x00\x02\x01t\x01k\x01v"},
		{&Write{[]Op{{OpDeleteIf, WayProxywrite, "t", []byte("k"), []byte("v")}}}, "\x01\x02\x01\x01t\x01k\x01v"},
		{&Set{"t", dict.Settings{}.Change()}, `{"Table":"t","Change":{"max_entries":0,"expire_after":0,"write_deadline":0,` +
			`"max_staleness":0,"max_removal":0}}`},
		{&Set{"t", settings.Change()}, `{"Table":"t","Change":` + inJSON + `}`},
		{&StageChunk{ID{1}, 1, []StagePart{{"t", dict.TypeHash, settings, block}}},
			"\x01" + id + "\x01\x01t\x04hasht" + inJSON + "\x01\n\x01\x00\x04\x00\x01\x03knew"},
		{&StageCommit{ID: ID{1}, IfVersion: 7}, `{"ID":[1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"IfVersion":7}`},
		{&Expire{"t", 0, time.Hour}, `{"Table":"t","From":0,"To":3600000000000}`},
		{&Expire{"t", time.Hour, 2 * time.Hour}, `{"Table":"t","From":3600000000000,"To":7200000000000}`},
		{&Rename{"t", "u"}, `{"Table":"t","To":"u"}`},
		{&StageChunk{ID{2}, 1, []StagePart{{Table: "v", Type: dict.TypeCIDR}}}, "\x02" + id + "\x01\x01v\x04cidr\x02{}\x00"},
		{&StageCommit{ID{2}, true, true, true, 0, new(uint64), false}, `{"ID":[2,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"Merge":true,` +
			`"Restore":true,"DropOthers":true,"CheckedVersion":0}`},
		{&StageChunk{ID{3}, 1, nil}, "\x03" + id + "\x01"},
		{&StageAbort{ID{3}}, `{"ID":[3,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]}`},
		{&Drop{"v"}, `{"Table":"v"}`},
		{&Create{"w", dict.TypeHash, false, dict.Settings{NoUTF8: true}}, `{"Table":"w","Type":"hash","Settings":{"no_utf8":true}}`},
		{&StageChunk{ID{4}, 1, []StagePart{{"w", dict.TypeHash, dict.Settings{NoUTF8: true}, nil}}},
			"\x04" + id + "\x01\x01w\x04hash\x10" + `{"no_utf8":true}` + "\x00"},
		{&StageChunk{ID{5}, 1, []StagePart{{Table: "other", Type: "hash"}, {Table: "other", Type: "hash"},
			{Table: "other", Type: "hash", Blocks: block}}},
			"\x05" + id + "\x01\x05other\x04hash\x02{}\x00\x05other\x04hash\x02{}\x00" +
				"\x05other\x04hash\x02{}\x01\n\x01\x00\x04\x00\x01\x03knew"},
		{&Create{Table: "other", Type: dict.TypeHash}, `{"Table":"other","Type":"hash"}`},
		{&StageChunk{ID{6}, 1, nil}, "\x06" + id + "\x01"},
		{&StageCommit{ID: ID{6}, MustNotExist: true}, `{"ID":[6,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"MustNotExist":true}`},
		{&Create{"x", dict.TypeHash, false, dict.Settings{OnProblem: dict.RefuseProblems}},
			`{"Table":"x","Type":"hash","Settings":{"on_problem":"refuse"}}`},
		{&Set{"x", dict.SettingsChange{OnProblem: new(dict.IgnoreProblems)}}, `{"Table":"x","Change":{"on_problem":"ignore"}}`},
		{&StageChunk{ID{7}, 1, []StagePart{{"x", dict.TypeHash, dict.Settings{OnProblem: dict.RefuseProblems}, nil}}},
			"\x07" + id + "\x01\x01x\x04hash\x17" + `{"on_problem":"refuse"}` + "\x00"},
		{&StageEdit{ID{5}}, `{"ID":[5,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]}`},
		{&IfUnchanged{map[string]uint64{"none": 0}, Nested{&Write{[]Op{{OpUpdate, WayCommand, "u", []byte("k"), []byte("long")}}}}},
			`{"Versions":{"none":0},"Then":"AQAAAAAAAAAAAAAAAAAAAAAAAAAAAQACAXUBawRsb25n"}`},
		{&StageChunk{ID{8}, 1, []StagePart{{Table: "other", Type: TypeItems, Blocks: items}, {Table: "other", Type: dict.TypeHash}}},
			"\x08" + id + "\x01\x05other\x05items\x02{}\x01\x0f\x01\x00\x04\x00\x01\x08k" + banned + "\x05other\x04hash\x02{}\x00"},
		{&StageCommit{ID: ID{8}}, `{"ID":[8,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]}`},
		{&ExpireItems{"other", 9}, `{"Table":"other","Now":9}`},
		{&StageChunk{ID{9}, 1, []StagePart{{Table: "t", Type: "hash"}, {Table: "t", Type: "hash"}, {Table: "t", Type: "hash", Blocks: block}}},
			"\x09" + id + "\x01\x01t\x04hash\x02{}\x00\x01t\x04hash\x02{}\x00\x01t\x04hash\x02{}\x01\n\x01\x00\x04\x00\x01\x03knew"},
		{&Commit{ID{9}, map[string]TableCommit{"t": {Action: ActionImport, CheckedVersion: new(uint64)}}},
			`{"ID":[9,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"Tables":{"t":{"Action":"import","CheckedVersion":0}}}`},
	}
}

// TestCommands ensures of each command what the program takes for granted: that it is encoded as in stored logs, that a node with the
// command in its uncommitted tail does not answer what the command may change, that the history can undo it, and that it is refused if it
// takes too much memory.
func TestCommands(t *testing.T) {
	m := newMachine(t)
	m.create("other")
	m.put("other", "k", "v")
	seen, set := map[reflect.Type]bool{}, map[string]bool{}
	for _, e := range examples(t) {
		body := e.body
		t.Run(fmt.Sprintf("%T", body), func(t *testing.T) {
			m.t, seen[reflect.TypeOf(body)] = t, true
			findFields(reflect.ValueOf(body), fmt.Sprintf("%T", body), set)
			const head = 21 // bytes before the body
			if got := string(EncodeCommand(&Command{Body: body})[head:]); got != e.encoded {
				t.Errorf("encoded as\n%+q, want\n%+q", got, e.encoded)
			}
			replica := New(Options{})
			replica.ApplyBatch(m.logs)
			before, known := m.f.State(), len(m.logs)
			fits := m.f.Fits(body, 0, before.Size())
			if r := m.do(Command{Body: body}); r.Status != Applied {
				t.Fatalf("%+v", r)
			}
			after := m.f.State()
			replica.SetUncommittedTail(m.logs[known:])
			for _, table := range []string{"other", "t", "u", "v"} {
				for _, key := range []string{"k", "none"} {
					was, _, wasErr := before.Lookup(table, []byte(key))
					is, _, isErr := after.Lookup(table, []byte(key))
					if _, _, err := replica.State().Lookup(table, []byte(key)); err == nil && (!bytes.Equal(was, is) || wasErr != isErr) {
						t.Errorf("uncommitted, it changes %s in table %s, which is answered", key, table)
					}
				}
				was, existed := before.Table(table)
				undone, ok := m.f.History().At(after, table, before.Index)
				same := ok && existed == (undone != nil) && (!existed || was.Digest() == undone.Digest())
				if _, renamed := body.(*Rename); !same && !renamed {
					t.Errorf("the history has %+v of table %s as it was before, %v", undone, table, ok)
				}
			}
			if fits && after.Size() > before.Size() {
				t.Errorf("it takes %d bytes of memory, which it was not refused for", after.Size()-before.Size())
			}
		})
	}
	noUTF8 := dict.Settings{NoUTF8: true}
	strict := dict.Settings{OnProblem: dict.RefuseProblems}
	highest := CommandLevel(EncodeCommand(&Command{Body: bodies[len(bodies)-1]}))
	for body, want := range map[Body]int{&Write{}: 1, &StageAbort{}: 1, &Create{Table: "t"}: 1, &Create{Settings: noUTF8}: 2,
		&Set{Change: dict.Settings{MaxRemoval: 1}.Change()}: 1, &Set{Change: strict.Change()}: 5, &Create{Settings: strict}: 5,
		&StageEdit{}: 3, &IfUnchanged{}: 4, &IfUnchanged{Then: Nested{Body: &Create{Settings: strict}}}: 5,
		&StageChunk{Number: 1, Parts: []StagePart{{Table: "t", Type: dict.TypeHash, Settings: strict}}}: 5,
		&StageChunk{Number: 1, Parts: []StagePart{{Table: "t", Type: TypeItems}}}:                       6, &ExpireItems{}: 6, &Commit{}: 7,
		&StageChunk{Number: 1, Parts: []StagePart{{Table: "t", Type: TypeBase}}}:                        8,
		&Commit{Tables: map[string]TableCommit{"t": {IfBase: "x"}}}:                                     8,
		&StageCommit{IfVersion: 1}:                                                                      1,
		&StageCommit{MustNotExist: true}:                                                                3,
		&StageChunk{Number: 1, Parts: []StagePart{{Table: "t", Type: dict.TypeHash}}}:                   1,
		&StageChunk{Number: 1, Parts: []StagePart{{Table: "t", Type: dict.TypeHash, Settings: noUTF8}}}: 2,
	} {
		got := CommandLevel(EncodeCommand(&Command{Body: body}))
		if highest = max(highest, got); got != want {
			t.Errorf("%+v has level %d, want %d", body, got, want)
		}
	}
	if highest != Level {
		t.Errorf("the highest level is %d, want %d", highest, Level)
	}
	for _, body := range bodies {
		if !seen[reflect.TypeOf(body)] {
			t.Errorf("%T is missing in examples", body)
		}
	}
	for name, ok := range set {
		if !ok {
			t.Errorf("%s is set in none of the examples", name)
		}
	}
}

// findFields adds the names of all fields of v to set, and whether they have a value.
func findFields(v reflect.Value, name string, set map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			findFields(v.Elem(), name, set)
		}
	case reflect.Slice:
		for i := range v.Len() {
			findFields(v.Index(i), name, set)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := name + "." + v.Type().Field(i).Name
			set[field] = set[field] || !v.Field(i).IsZero()
			findFields(v.Field(i), field, set)
		}
	}
}
