package fsm

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"postraft/fsm/packed"
)

// In raft's snapshots the history follows the JSON of the head, within the first frame. Version 1.0 reads that frame only up to
// the end of the JSON, so it ignores the history. Numbers are varints, and a text has its length first:
//
//	historyMagic  completeSince  table...
//	table:  name  completeSince  number of records  record...
//	record: flags  index  seconds  nanoseconds  way  node  token  [key]  [old]  [new]  [tableHead in JSON  block...]
//
// The former version of a rename has no blocks: it shares its entries with the table.
const historyMagic = "\nhistory 1\n"

// The flags of a record.
const (
	hasKey = 1 << iota
	hasOld
	hasNew
	hasBefore
	isWhole
	isDropped

	togetherShift = 8 // the bits from here on have Record.Together
)

// maxSavedHistory limits the history in a snapshot, in bytes of memory, because a reader holds the whole frame.
const maxSavedHistory = 192 << 20

// frozen returns a copy of h for a snapshot.
func (h *History) frozen() *History {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &History{maxOlder: h.maxOlder, maxAll: maxSavedHistory, tables: map[string]*tableHistory{}, completeSince: h.completeSince,
		sum: h.sum}
	for name, t := range h.tables {
		c.tables[name] = new(*t)
	}
	c.limitVersions(0)
	return c
}

// encode passes a frozen history to emit, in small parts that are valid during the call. A nil history has no parts.
func (h *History) encode(emit func([]byte)) {
	if h == nil {
		return
	}
	part := binary.AppendUvarint([]byte(historyMagic), h.completeSince)
	emit(part)
	for _, name := range slices.Sorted(maps.Keys(h.tables)) {
		t := h.tables[name]
		emit(binary.AppendUvarint(binary.AppendUvarint(appendBytes(nil, name), t.completeSince), uint64(len(t.records))))
		for i := range t.records {
			r := &t.records[i]
			part = r.encode(part[:0])
			emit(part)
			if r.isVersion() {
				for block := range r.Before.Blocks() {
					part = appendBytes(part[:0], block)
					emit(part)
				}
			}
		}
	}
}

// encode appends the record without its blocks.
func (r *Record) encode(dst []byte) []byte {
	flags := uint64(r.Together) << togetherShift
	for bit, set := range []bool{r.Key != nil, r.Old != nil, r.New != nil, r.Before != nil, r.Whole, r.Dropped} {
		if set {
			flags |= 1 << bit
		}
	}
	for _, n := range []uint64{flags, r.Index, uint64(r.Time.Unix()), uint64(r.Time.Nanosecond()), uint64(r.Way)} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendBytes(appendBytes(dst, r.Node), r.Token)
	for _, text := range [][]byte{r.Key, r.Old, r.New} {
		if text != nil {
			dst = appendBytes(dst, text)
		}
	}
	if t := r.Before; t != nil {
		head := tableHead{Type: t.Type, Version: t.Version, Settings: t.Settings, Entries: blocksHead{t.Len(), t.Digest()}}
		dst = appendBytes(dst, toJSON(head))
	}
	return dst
}

// decodeHistory returns the history in a snapshot of s. It is empty if the snapshot has none in a form that this program knows:
// the tables are right without it, and damage is found by the checksum of the frame.
func decodeHistory(encoded []byte, s *State) *History {
	rest, ok := bytes.CutPrefix(encoded, []byte(historyMagic))
	d := &decoder{rest: rest}
	h := &History{tables: map[string]*tableHistory{}, completeSince: d.uint()}
	for ok && len(d.rest) > 0 {
		name, t := string(d.bytes()), &tableHistory{completeSince: d.uint()}
		for n := d.uint(); n > 0 && d.err == nil; n-- {
			t.add(d.record())
		}
		ok = len(t.records) > 0 && t.fillRenames(s.tables[name])
		h.tables[name] = t
		h.sum.add(t.historySize, 1)
	}
	if !ok || d.err != nil {
		return &History{tables: map[string]*tableHistory{}, completeSince: s.Index}
	}
	return h
}

func (d *decoder) record() Record {
	flags := d.uint()
	r := Record{Index: d.uint(), Time: time.Unix(int64(d.uint()), int64(d.uint())), Whole: flags&isWhole != 0,
		Dropped: flags&isDropped != 0, Origin: Origin{Way: Way(d.uint()), Node: string(d.bytes()), Token: string(d.bytes())}}
	r.Together = uint32(flags >> togetherShift)
	text := func(flag uint64) []byte {
		if flags&flag == 0 {
			return nil
		}
		return append([]byte{}, d.bytes()...)
	}
	r.Change = Change{text(hasKey), text(hasOld), text(hasNew)}
	if flags&hasBefore != 0 {
		var head tableHead
		var entries packed.Assembler
		d.json(d.bytes(), &head)
		for r.Way != WayRename && entries.Len() < head.Entries.Count && d.err == nil {
			if err := entries.Append(d.bytes()); err != nil {
				d.fail("%v", err)
			}
		}
		r.Before = newTable(entries.Table(), head.Type, head.Version, head.Settings)
	}
	return r
}

// fillRenames gives the former version of each rename its entries. now is the table after all records. The result is false if the
// records do not fit now.
func (t *tableHistory) fillRenames(now *Table) bool {
	for i, r := range slices.Backward(t.records) {
		if r.Before != nil && !r.isVersion() {
			after := Undo(t.records[i+1:], now)
			if after == nil {
				return false
			}
			t.records[i].Before = newTable(after.Table, r.Before.Type, r.Before.Version, r.Before.Settings)
		}
	}
	return true
}

// restore replaces all changes by those in a snapshot of s.
func (h *History) restore(encoded []byte, s *State) {
	saved := decodeHistory(encoded, s)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tables, h.sum, h.completeSince = saved.tables, saved.sum, saved.completeSince
}
