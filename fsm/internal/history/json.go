package history

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/entryjson"
)

// recordJSON is the JSON of a Record. Old and Value are missing if there was no such entry.
type recordJSON struct {
	Table string    `json:"table,omitempty"` // of a TableRecord
	Index uint64    `json:"index"`
	Time  time.Time `json:"time,omitzero"`
	Op    string    `json:"op"` // see Record.Op and TableRecord.Op
	Node  string    `json:"node,omitempty"`
	Token string    `json:"token,omitempty"`
	User  string    `json:"user,omitempty"`
	Way   string    `json:"way,omitempty"` // in words
	Undo  bool      `json:"undo,omitempty"`
	Whole bool      `json:"whole,omitempty"`
	Key   string    `json:"key"`
	Old   *string   `json:"old,omitempty"`
	Value *string   `json:"value,omitempty"`

	KeyBase64   string `json:"key_base64,omitempty"`
	OldBase64   string `json:"old_base64,omitempty"`
	ValueBase64 string `json:"value_base64,omitempty"`

	// These have the meaning that they have in an entryjson.Entry.
	OldNote      string    `json:"old_note,omitempty"`
	OldExpires   time.Time `json:"old_expires,omitzero"`
	OldPermanent string    `json:"old_permanent,omitempty"`
	Note         string    `json:"note,omitempty"`
	Expires      time.Time `json:"expires,omitzero"`
	Permanent    string    `json:"permanent,omitempty"`

	// These are those of a TableRecord.
	Added   int `json:"added,omitempty"`
	Changed int `json:"changed,omitempty"`
	Removed int `json:"removed,omitempty"`
}

// itemFromJSON is the inverse of entryjson.FromItem, except for the note of a hidden permanent value.
func itemFromJSON(value []byte, note string, expires time.Time, permanent string) dict.Item {
	item := dict.PlainItem(value)
	if !expires.IsZero() {
		item = dict.Item{}.PutTemporary(value, expires)
	}
	if permanent != "" {
		item = item.WithPermanent([]byte(permanent))
	}
	return item.WithNote(note)
}

// Op returns "put" or "delete".
func (r Record) Op() string {
	if r.New == nil {
		return "delete"
	}
	return "put"
}

// MarshalJSON implements json.Marshaler. It leaves out the previous version of the table.
func (r Record) MarshalJSON() ([]byte, error) {
	return TableRecord{Op: r.Op(), Record: &r}.MarshalJSON()
}

// MarshalJSON implements json.Marshaler.
func (r TableRecord) MarshalJSON() ([]byte, error) {
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		return new(string(b))
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false) // the outer encoder decides
	before := entryjson.FromItem(r.Key, r.OldItem())
	after := entryjson.FromItem(r.Key, r.NewItem())
	err := encoder.Encode(recordJSON{
		Table:        r.Table,
		Index:        r.Index,
		Time:         r.Time,
		Op:           r.Op,
		Node:         r.Node,
		Token:        r.Token,
		User:         r.User,
		Way:          r.releasedWay().String(),
		Undo:         r.Way == WayUndo,
		Whole:        r.Whole,
		Key:          after.Key,
		Old:          text(r.Old),
		Value:        text(r.New),
		KeyBase64:    after.KeyBase64,
		OldBase64:    before.ValueBase64,
		ValueBase64:  after.ValueBase64,
		OldNote:      before.Note,
		OldExpires:   before.Expires,
		OldPermanent: before.Permanent,
		Note:         after.Note,
		Expires:      after.Expires,
		Permanent:    after.Permanent,
		Added:        r.Added,
		Changed:      r.Changed,
		Removed:      r.Removed,
	})
	return out.Bytes(), err
}

// releasedWay returns the way that programs expect in JSON. For them an undo is a command, or the restore of a whole table.
func (r Record) releasedWay() Way {
	switch {
	case r.Way != WayUndo:
		return r.Way
	case r.Whole:
		return WayRestore
	default:
		return WayCommand
	}
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Record) UnmarshalJSON(text []byte) error {
	var j recordJSON
	err := json.Unmarshal(text, &j)
	*r = Record{
		Index:  j.Index,
		Time:   j.Time,
		Origin: Origin{Node: j.Node, Token: j.Token, User: j.User, Way: Way(max(0, slices.Index(wayNames[:], j.Way)))},
		Change: diff.Change{Key: entryjson.ToBytes(j.Key, j.KeyBase64)},
		Whole:  j.Whole,
	}
	if j.Undo {
		r.Way = WayUndo
	}
	if j.Old != nil {
		r.Old = entryjson.ToBytes(*j.Old, j.OldBase64)
	}
	if j.Value != nil {
		r.New = entryjson.ToBytes(*j.Value, j.ValueBase64)
	}
	before := itemFromJSON(r.Old, j.OldNote, j.OldExpires, j.OldPermanent)
	after := itemFromJSON(r.New, j.Note, j.Expires, j.Permanent)
	r.Change = diff.NewChange(r.Key, before, after)
	return err
}

// A TableRecord is a Record in a list of the changes of several tables.
type TableRecord struct {
	Table string
	Op    string // put or delete; with Whole: create, replace, drop or rename
	*Record

	// These count the entries that a replacement of the table has affected. They are zero unless the reader has asked for them.
	Added   int
	Changed int
	Removed int
}

// In returns r as a change of a table.
func (r *Record) In(name string) TableRecord {
	var op string
	switch r.kind() {
	case tableCreated:
		op = "create"
	case tableReplaced:
		op = "replace"
	case tableDropped:
		op = "drop"
	case tableRenamedAway, tableRenamedHere:
		op = "rename"
	default:
		op = r.Op()
	}
	return TableRecord{Table: name, Op: op, Record: r}
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *TableRecord) UnmarshalJSON(text []byte) error {
	var j recordJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return err
	}
	*r = TableRecord{
		Table:   j.Table,
		Op:      j.Op,
		Record:  &Record{},
		Added:   j.Added,
		Changed: j.Changed,
		Removed: j.Removed,
	}
	return r.Record.UnmarshalJSON(text)
}
