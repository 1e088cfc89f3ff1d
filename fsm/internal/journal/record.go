package journal

// This file has the encoding of a record. A kind is one byte, a digest has 16, and numbers are unsigned varints. All other fields are
// bytes that follow their length. The record that puts one short entry takes about 80 bytes.
//
//	record = index term settings table...
//	table  = kindPut name version definition delta delta | kindDelete name
//	delta  = edits digest                                  the digest is omitted after empty edits
//	edit   = kindPut key value | kindDelete key

import (
	"encoding/binary"

	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// The kinds of a change to a table, and of an edit of one key. These numbers are stored, so they must never be reused.
const (
	kindPut    = 1
	kindDelete = 2
)

// A Record leads from one state of the tables to a later one.
type Record struct {
	Index    uint64 // of the later state
	Term     uint64
	Settings []byte // belongs to the caller; empty if they have not changed
	Tables   []TableChange
}

// A TableChange creates, changes or drops one table.
type TableChange struct {
	Name      string
	IsDropped bool // if set, the fields below are zero

	version    uint64
	definition []byte // in JSON; empty if it has not changed
	entries    delta
	metadata   delta
}

// A delta leads from one version of a packed.Table to another. The zero value changes nothing.
type delta struct {
	edits  []byte        // for each key: the kind, the key, and for kindPut the value
	digest packed.Digest // of the result
}

func (r *Record) encode() []byte {
	out := binary.AppendUvarint(nil, r.Index)
	out = binary.AppendUvarint(out, r.Term)
	out = wire.AppendBytes(out, r.Settings)
	for _, change := range r.Tables {
		out = change.appendTo(out)
	}
	return out
}

// decodeRecord returns a record that shares memory with its encoding. ok is false if the encoding is invalid.
func decodeRecord(encoded []byte) (record *Record, ok bool) {
	in := wire.NewDecoder(encoded)
	record = &Record{}
	record.Index = in.Uint()
	record.Term = in.Uint()
	record.Settings = in.Bytes()
	for in.Len() > 0 {
		record.Tables = append(record.Tables, decodeTableChange(in))
	}
	return record, in.Err() == nil
}

func (c TableChange) appendTo(out []byte) []byte {
	if c.IsDropped {
		return wire.AppendBytes(append(out, kindDelete), c.Name)
	}
	out = wire.AppendBytes(append(out, kindPut), c.Name)
	out = binary.AppendUvarint(out, c.version)
	out = wire.AppendBytes(out, c.definition)
	out = c.entries.appendTo(out)
	return c.metadata.appendTo(out)
}

func decodeTableChange(in *wire.Decoder) TableChange {
	kind := in.Byte()
	change := TableChange{Name: string(in.Bytes())}
	switch kind {
	case kindDelete:
		change.IsDropped = true
	case kindPut:
		change.version = in.Uint()
		change.definition = in.Bytes()
		change.entries = decodeDelta(in)
		change.metadata = decodeDelta(in)
	default:
		in.Fail("unknown kind %d", kind)
	}
	return change
}

func (d delta) appendTo(out []byte) []byte {
	out = wire.AppendBytes(out, d.edits)
	if len(d.edits) == 0 {
		return out
	}
	return append(out, d.digest[:]...)
}

func decodeDelta(in *wire.Decoder) delta {
	d := delta{edits: in.Bytes()}
	if len(d.edits) > 0 {
		copy(d.digest[:], in.Take(uint64(len(d.digest))))
	}
	return d
}
