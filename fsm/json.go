package fsm

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"
	"unicode/utf8"
)

// An Entry is an entry in JSON. Text that is not UTF-8 is there in base64 too.
type Entry struct {
	Key         string `json:"key"`
	Value       string `json:"value"`
	KeyBase64   string `json:"key_base64,omitempty"`
	ValueBase64 string `json:"value_base64,omitempty"`
}

// NewEntry returns an entry for JSON.
func NewEntry(key, value []byte) Entry {
	return Entry{string(key), string(value), Base64IfBinary(key), Base64IfBinary(value)}
}

// Base64IfBinary returns the base64 of text that is not UTF-8, else an empty string.
func Base64IfBinary(b []byte) string {
	if utf8.Valid(b) {
		return ""
	}
	return base64.StdEncoding.EncodeToString(b)
}

// ToBytes returns the bytes of text that Base64IfBinary has encoded if it is not UTF-8.
func ToBytes(text, inBase64 string) []byte {
	if b, err := base64.StdEncoding.DecodeString(inBase64); err == nil && len(b) > 0 {
		return b
	}
	return []byte(text)
}

// recordJSON is the JSON of a Record. Old and Value are missing if there was no such entry.
type recordJSON struct {
	Table string    `json:"table,omitempty"` // of a TableRecord
	Index uint64    `json:"index"`
	Time  time.Time `json:"time,omitzero"`
	Op    string    `json:"op"` // see Record.Op and TableRecord.Op
	Node  string    `json:"node,omitempty"`
	Token string    `json:"token,omitempty"`
	Way   string    `json:"way,omitempty"` // in words
	Whole bool      `json:"whole,omitempty"`
	Key   string    `json:"key"`
	Old   *string   `json:"old,omitempty"`
	Value *string   `json:"value,omitempty"`

	KeyBase64   string `json:"key_base64,omitempty"`
	OldBase64   string `json:"old_base64,omitempty"`
	ValueBase64 string `json:"value_base64,omitempty"`
}

// Op returns "put" or "delete".
func (r Record) Op() string {
	if r.New == nil {
		return "delete"
	}
	return "put"
}

// MarshalJSON implements json.Marshaler. It leaves out the former version of the table.
func (r Record) MarshalJSON() ([]byte, error) { return r.marshal("", r.Op()) }

func (r Record) marshal(table, op string) ([]byte, error) {
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		return new(string(b))
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false) // the outer encoder decides
	err := encoder.Encode(recordJSON{Index: r.Index, Time: r.Time, Op: op, Node: r.Node, Token: r.Token, Way: r.Way.String(),
		Table: table, Whole: r.Whole, Key: string(r.Key), Old: text(r.Old), Value: text(r.New),
		KeyBase64: Base64IfBinary(r.Key), OldBase64: Base64IfBinary(r.Old), ValueBase64: Base64IfBinary(r.New)})
	return out.Bytes(), err
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Record) UnmarshalJSON(text []byte) error {
	var j recordJSON
	err := json.Unmarshal(text, &j)
	*r = Record{Index: j.Index, Time: j.Time, Whole: j.Whole, Change: Change{Key: ToBytes(j.Key, j.KeyBase64)},
		Origin: Origin{Node: j.Node, Token: j.Token, Way: Way(max(0, slices.Index(wayNames[:], j.Way)))}}
	if j.Old != nil {
		r.Old = ToBytes(*j.Old, j.OldBase64)
	}
	if j.Value != nil {
		r.New = ToBytes(*j.Value, j.ValueBase64)
	}
	return err
}

// A TableRecord is a Record in a list of the changes of several tables.
type TableRecord struct {
	Table string
	Op    string // put or delete; with Whole: create, replace, drop or rename
	*Record
}

// In returns r as a change of a table.
func (r *Record) In(table string) TableRecord {
	op := "replace"
	switch {
	case !r.Whole:
		op = r.Op()
	case r.Way == WayRename:
		op = "rename"
	case r.Dropped:
		op = "drop"
	case r.Before == nil:
		op = "create"
	}
	return TableRecord{table, op, r}
}

// MarshalJSON implements json.Marshaler.
func (r TableRecord) MarshalJSON() ([]byte, error) { return r.marshal(r.Table, r.Op) }

// UnmarshalJSON implements json.Unmarshaler.
func (r *TableRecord) UnmarshalJSON(text []byte) error {
	var j recordJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return err
	}
	*r = TableRecord{j.Table, j.Op, &Record{}}
	return r.Record.UnmarshalJSON(text)
}
