package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// Versions before 1.0 wrote snapshots in format 0. It has the magic, the version byte and the blocks of format 1. But each
// frame has a kind, and no head lists the content:
//
//	length uint32 (of the payload)  kind byte  payload  CRC-32C uint32 (of length, kind and payload)
//
// These are the kinds, in the order in which they come. Each payload but that of a block is JSON.
const (
	header0   = 'H'
	table0    = 'T' // the blocks of the entries follow
	block0    = 'B'
	settings0 = 'C' // of the table before; in raft's own snapshots the blocks of cache.byNumber follow
	end0      = 'E' // in raft's own snapshots, sessions and unfinished imports come before this frame
)

// A reader0 reads the frames of format 0.
type reader0 struct {
	*snapshotReader
	frames int // read so far
}

// nextKind returns the kind of the next frame, or 0 if the input ends or fails. In format 1, the first frame has "{" there.
func (r *snapshotReader) nextKind() byte {
	if start, err := r.r.Peek(5); err == nil {
		return start[4]
	}
	return 0
}

// readFormat0 reads what follows the version byte. It leaves out sessions and unfinished imports, which no restore uses.
func readFormat0(in *snapshotReader) (*Snapshot, error) {
	r := &reader0{snapshotReader: in}
	s := &Snapshot{sessions: map[ID]session{}, stages: map[ID]*stage{}}
	if err := r.decode(&s.SnapshotHeader); err != nil {
		return nil, err
	}
	s.State = &State{Index: s.Index, Term: s.Term, tables: map[string]*Table{}}
	for r.nextKind() == table0 {
		name, t, err := r.table()
		if err != nil {
			return nil, err
		}
		s.State.tables[name] = t
		s.State.size += t.Size()
	}
	for r.nextKind() != end0 {
		if _, err := r.frame(); err != nil {
			return nil, err
		}
	}
	var written struct{ Tables, Frames int }
	if err := r.decode(&written); err != nil {
		return nil, err
	}
	if written.Tables != len(s.State.tables) || written.Frames != r.frames-1 {
		return nil, r.bad("expected %d tables in %d frames", written.Tables, written.Frames)
	}
	if _, err := r.r.ReadByte(); err != io.EOF {
		return nil, r.bad("trailing data")
	}
	return s, nil
}

// frame returns the payload of the next frame. It is valid until the next call.
func (r *reader0) frame() ([]byte, error) {
	start, err := r.next(5)
	if err != nil {
		return nil, err
	}
	start = bytes.Clone(start)
	n := int64(binary.LittleEndian.Uint32(start))
	rest, err := r.next(n + 4)
	if err != nil {
		return nil, err
	}
	if frameSum(start, rest[:n]) != binary.LittleEndian.Uint32(rest[n:]) {
		return nil, r.bad("checksum mismatch")
	}
	r.frames++
	return rest[:n], nil
}

// decode reads a frame of JSON.
func (r *reader0) decode(into any) error {
	payload, err := r.frame()
	if err != nil {
		return err
	}
	if err := json.Unmarshal(payload, into); err != nil {
		return r.bad("%v", err)
	}
	return nil
}

// section reads a frame of JSON into head, and returns the entries of the blocks after that frame.
func (r *reader0) section(head any) (*packed.Table, error) {
	if err := r.decode(head); err != nil {
		return nil, err
	}
	var entries packed.Assembler
	for r.nextKind() == block0 || r.nextKind() == 0 { // for 0, frame says what is wrong
		block, err := r.frame()
		if err != nil {
			return nil, err
		}
		if err := entries.Append(block); err != nil {
			return nil, r.bad("%v", err)
		}
	}
	return entries.Table(), nil
}

// table reads a table with its settings and the order of its entries.
func (r *reader0) table() (name string, t *Table, err error) {
	var head struct {
		Name, Type    string
		Version       uint64
		Digest        []byte
		dict.Settings // from here on, the fields are in the frame settings0
		cacheMeta
		Ordered bool
	}
	byNumber := &packed.Table{}
	entries, err := r.section(&head)
	if err == nil && r.nextKind() == settings0 {
		byNumber, err = r.section(&head)
	}
	if err != nil {
		return "", nil, err
	}
	if err := cmp.Or(dict.CheckTableName(head.Name), dict.CheckTableType(head.Type), head.Settings.Check(head.Type)); err != nil {
		return "", nil, r.bad("%v", err)
	}
	if digest := entries.Digest(); !bytes.Equal(digest[:], head.Digest) {
		return "", nil, r.bad("the entries do not match their digest")
	}
	t = newTable(entries, head.Type, head.Version, head.Settings)
	if !head.Ordered || !t.Settings.IsCache() {
		t.continueOrder(nil)
		return head.Name, t, nil
	}
	byKey, err := inverse(byNumber)
	if err != nil {
		return "", nil, r.bad("order of the entries of table %s: %v", head.Name, err)
	}
	t.cache = &cache{byNumber, byKey, head.cacheMeta}
	for entry := range diff.Join(t.Table, byKey) {
		if entry.Old == nil || len(entry.New) != 8 || binary.BigEndian.Uint64(entry.New) > head.Last {
			return "", nil, r.bad("the entries of table %s are out of order", head.Name)
		}
	}
	return head.Name, t, nil
}
