package fsm

import (
	"bytes"
	"encoding/binary"

	"postraft/dict"
	"postraft/fsm/internal/wire"
)

// A Write is a list of updates and deletes, applied in order. A new leader proposes an empty one: once it is applied, all
// nodes know the leader's term.
type Write struct{ Ops []Op }

// An Op is the update or delete of one entry.
type Op struct {
	Kind       OpKind
	Way        Way
	Table      string
	Key, Value []byte
}

// OpKind says what an Op does.
type OpKind uint8

const (
	OpUpdate   OpKind = 0
	OpDelete   OpKind = 1
	OpDeleteIf OpKind = 2 // deletes the entry if it still has the value of the Op
)

// OpStatus is the result of one Op.
type OpStatus uint8

const (
	OpDone    OpStatus = iota
	OpAbsent           // nothing to delete: the table does not have the key
	OpNoTable          // the table does not exist
	OpRefused          // the table holds patterns, or dict.CheckEntry refuses the entry
	OpChanged          // not deleted by OpDeleteIf: the entry has another value
)

// opOverhead is the largest length of an encoded Op without table, key and value, in bytes.
const opOverhead = 11

func (w *Write) size() int {
	size := 3
	for i := range w.Ops {
		op := &w.Ops[i]
		size += opOverhead + len(op.Table) + len(op.Key) + len(op.Value)
	}
	return size
}

func (w *Write) encode(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(w.Ops)))
	for i := range w.Ops {
		op := &w.Ops[i]
		dst = wire.AppendBytes(append(dst, byte(op.Kind), byte(op.Way)), op.Table)
		dst = wire.AppendBytes(wire.AppendBytes(dst, op.Key), op.Value)
	}
	return dst
}

func (w *Write) decode(d *wire.Decoder) {
	count := d.Uint()
	if count > uint64(d.Len()/5) { // an Op has at least 5 bytes
		d.Fail("it is truncated")
		return
	}
	w.Ops = make([]Op, count)
	for i := range w.Ops {
		op := &w.Ops[i]
		op.Kind = OpKind(d.Byte())
		op.Way = Way(d.Byte())
		if op.Kind > OpDeleteIf {
			d.Fail("change of kind %d: written by a newer version?", op.Kind)
		}
		if table := d.Bytes(); i > 0 && string(table) == w.Ops[i-1].Table {
			op.Table = w.Ops[i-1].Table // saves memory
		} else {
			op.Table = string(table)
		}
		op.Key = d.Bytes()
		op.Value = d.Bytes()
	}
}

func (w *Write) apply(b *batch) Result {
	r := Result{Ops: make([]OpStatus, len(w.Ops))}
	for i := range w.Ops {
		r.Ops[i] = b.applyOp(&w.Ops[i])
	}
	return r
}

func (b *batch) applyOp(op *Op) OpStatus {
	e := b.edit(op.Table)
	switch {
	case e == nil:
		return OpNoTable
	case e.Type() != dict.TypeHash || dict.CheckEntry(op.Key, op.Value) != nil:
		return OpRefused
	case op.Kind == OpUpdate:
		e.record(e.Put(op.Key, op.Value), op.Way)
	default:
		value, found := e.Get(op.Key)
		if !found {
			return OpAbsent
		}
		if op.Kind == OpDeleteIf && !bytes.Equal(value, op.Value) {
			return OpChanged
		}
		e.record(e.Delete(op.Key), op.Way)
	}
	e.evictSurplus()
	return OpDone
}

// evictSurplus follows each write of an entry, so that a table within max-entries stays so, however many writes a command has.
func (e *editor) evictSurplus() {
	if e.Settings().MaxEntries > 0 {
		e.b.removalsLeft++
		e.b.enforceLimits(e.name)
	}
}
