package snapshot

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

type testHead struct{ Tables []TableHead }

// cache returns a cache with one entry, which has a note.
func cache(key string) *table.Table {
	e := table.New(&packed.Table{}, dict.TypeHash, 1, dict.Settings{MaxEntries: 10}).EditItems()
	e.Set([]byte(key), dict.PlainItem([]byte("v")).WithNote("why"))
	t := e.Table()
	table.ContinueWriteOrder(t, nil)
	return t
}

// roundTrip writes a snapshot and reads its tables.
func roundTrip(head any, appendix Appendix, body *Body, readAppendix func(io.Reader)) (map[string]*table.Table, error) {
	var file bytes.Buffer
	if err := Write(&file, head, appendix, body); err != nil {
		return nil, err
	}
	r, err := NewReader(&file)
	if err != nil {
		return nil, err
	}
	var read testHead
	if err := r.Head(&read, readAppendix); err != nil {
		return nil, err
	}
	tables, err := r.Tables(read.Tables)
	if err != nil {
		return nil, err
	}
	return tables, r.End()
}

// TestReader_Appendix ensures that the tables are read back however much of the appendix the reader takes.
func TestReader_Appendix(t *testing.T) {
	written := cache("k")
	appendix := bytes.Repeat([]byte("history"), bufferSize)
	for _, length := range []int{0, 3, len(appendix)} {
		var body Body
		head := testHead{Tables: []TableHead{body.AddTableWithOrder("c", written)}}
		got := make([]byte, length)
		tables, err := roundTrip(head, func(emit func([]byte)) { emit(appendix) }, &body, func(r io.Reader) { io.ReadFull(r, got) })
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, appendix[:length]) || table.Describe("c", tables["c"]) != table.Describe("c", written) {
			t.Errorf("with %d bytes of the appendix: got %.20q and %+v", length, got, table.Describe("c", tables["c"]))
		}
	}
}

// TestReader_WrongHead ensures that a snapshot with right checksums is refused if its head does not suit the blocks.
func TestReader_WrongHead(t *testing.T) {
	for name, spoil := range map[string]func(*Body, *TableHead){
		"name":        func(_ *Body, h *TableHead) { h.Name = "no/name" },
		"limit":       func(_ *Body, h *TableHead) { h.Settings.MaxEntries = -1 },
		"digest":      func(_ *Body, h *TableHead) { h.Entries.Digest = packed.Digest{} },
		"order":       func(_ *Body, h *TableHead) { h.Order.Last = 0 },
		"no order":    func(_ *Body, h *TableHead) { h.Order = nil },
		"not bounded": func(_ *Body, h *TableHead) { h.Settings = dict.Settings{MaxStaleness: time.Hour} },
		"other order": func(b *Body, h *TableHead) {
			b.parts = b.parts[:len(b.parts)-1]
			h.Order.Numbers = b.Add(table.Order(cache("other")).Numbers())
		},
	} {
		var body Body
		head := body.AddTableWithOrder("c", cache("k"))
		spoil(&body, &head)
		_, err := roundTrip(testHead{Tables: []TableHead{head}}, nil, &body, func(io.Reader) {})
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestReader_NewerVersion ensures that an unknown version or field, and nothing else, is attributed to a newer version.
func TestReader_NewerVersion(t *testing.T) {
	for start, isNewer := range map[string]bool{magic + "\x02": true, magic + "\x00": false, strings.ToUpper(magic) + "\x01": false} {
		if _, err := NewReader(strings.NewReader(start)); !errors.Is(err, ErrInvalid) || errors.Is(err, ErrNewer) != isNewer {
			t.Errorf("%q: %v", start, err)
		}
	}
	for head, isNewer := range map[string]bool{
		`{"New":1}`:                       true,
		`{"Tables":[{"New":1}]}`:          true,
		`{"Tables":1}`:                    false,
		`{"Tables":[{"Name":"no/name"}]}`: false,
	} {
		_, err := roundTrip(json.RawMessage(head), nil, &Body{}, func(io.Reader) {})
		if !errors.Is(err, ErrInvalid) || errors.Is(err, ErrNewer) != isNewer {
			t.Errorf("%s: %v", head, err)
		}
	}
}
