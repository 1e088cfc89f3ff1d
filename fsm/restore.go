package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// ErrBadSnapshot says that a snapshot is damaged or incomplete, or written by a newer version of the program.
var ErrBadSnapshot = errors.New("invalid snapshot")

// A Snapshot is the content of a snapshot whose checksums and digests were right.
type Snapshot struct {
	SnapshotHeader
	State    *State
	sessions map[ID]session
	stages   map[ID]*stage
	history  decodedHistory // empty unless it was asked for
}

// Restore implements raft.FSM. It replaces the whole state by the snapshot. If the snapshot is damaged, it changes
// nothing. It also ignores a snapshot older than the current State, so that lookups never return older values than
// before. This happens when the node has replayed its own log before raft restores its last snapshot.
func (f *FSM) Restore(r io.ReadCloser) error {
	defer r.Close()
	s, err := readSnapshot(r, func(index uint64) bool { return index >= f.State().Index })
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	f.mu.Lock()
	if s.Index >= f.State().Index {
		s.State.tail = f.State().tail.afterEntry(s.Index, s.Term)
		f.sessions, f.stages, f.checkpoints = s.sessions, s.stages, nil
		f.history.restore(s.history, s.State)
		f.publish(s.State)
		if s.hasItems() {
			f.noteItemsUsed()
		}
	}
	f.mu.Unlock()
	if f.opts.OnApplied != nil {
		f.opts.OnApplied(f.State().Index)
	}
	return nil
}

// hasItems reports whether a table or a stage of the snapshot has notes or temporary values.
func (s *Snapshot) hasItems() bool {
	for _, t := range s.State.tables {
		if t.meta != nil {
			return true
		}
	}
	for _, stage := range s.stages {
		if slices.ContainsFunc(stage.tables, stagedTable.holdsItems) {
			return true
		}
	}
	return false
}

// ReadSnapshot reads a whole snapshot and verifies it. The error is that of r, or an ErrBadSnapshot that says what is
// wrong and at which byte.
func ReadSnapshot(r io.Reader) (*Snapshot, error) {
	return readSnapshot(r, func(uint64) bool { return false })
}

// readSnapshot is ReadSnapshot, and also decodes the history if wantHistory returns true for the index of the snapshot.
func readSnapshot(r io.Reader, wantHistory func(index uint64) bool) (*Snapshot, error) {
	in := &snapshotReader{r: bufio.NewReaderSize(r, 64<<10)}
	magic, err := in.next(int64(len(snapshotMagic)) + 1)
	if err != nil {
		return nil, err
	}
	if version, ok := bytes.CutPrefix(magic, []byte(snapshotMagic)); !ok {
		return nil, in.bad("not a postraft snapshot")
	} else if version[0] != snapshotVersion {
		return nil, in.bad("format version %d, but this program reads version %d", version[0], snapshotVersion)
	}
	if in.nextKind() == header0 {
		return readFormat0(in)
	}
	head, history, err := in.head(wantHistory)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{
		SnapshotHeader: head.SnapshotHeader,
		State:          &State{Index: head.Index, Term: head.Term, tables: map[string]*Table{}},
		sessions:       map[ID]session{},
		stages:         map[ID]*stage{},
		history:        history,
	}
	for _, h := range head.Tables {
		t, err := in.table(h)
		if err != nil {
			return nil, err
		}
		if s.State.tables[h.Name] != nil {
			return nil, in.bad("table %s occurs twice", h.Name)
		}
		s.State.tables[h.Name] = t
		s.State.size += t.Size()
	}
	for _, h := range head.Sessions {
		s.sessions[h.ID] = session{h.Seq, h.Index, h.Result}
	}
	for _, h := range head.Stages {
		stage := &stage{chunks: h.Chunks, index: h.Index}
		for _, t := range h.Tables {
			entries, err := in.blocks(t.Entries)
			if err != nil {
				return nil, err
			}
			stage.tables = append(stage.tables, stagedTable{t.Name, t.Type, t.Settings, entries})
		}
		s.stages[h.ID] = stage
	}
	if _, err := in.r.ReadByte(); err != io.EOF {
		return nil, in.bad("trailing data")
	}
	return s, nil
}

// A snapshotReader reads the parts of a snapshot.
type snapshotReader struct {
	r   *bufio.Reader
	at  int64 // position, for error messages
	buf bytes.Buffer
}

func (r *snapshotReader) bad(format string, args ...any) error {
	return fmt.Errorf("%w: at byte %d: %s", ErrBadSnapshot, r.at, fmt.Sprintf(format, args...))
}

// next returns the next n bytes. They are valid until the next call.
func (r *snapshotReader) next(n int64) ([]byte, error) {
	r.buf.Reset()
	read, err := io.CopyN(&r.buf, r.r, n)
	r.at += read
	if err == io.EOF {
		err = r.bad("truncated")
	}
	return r.buf.Bytes(), err
}

// frame returns the payload of the next frame. It is valid until the next call.
func (r *snapshotReader) frame() ([]byte, error) {
	length, err := r.next(4)
	if err != nil {
		return nil, err
	}
	length = bytes.Clone(length)
	n := int64(binary.LittleEndian.Uint32(length))
	frame, err := r.next(n + 4)
	if err != nil {
		return nil, err
	}
	if frameSum(length, frame[:n]) != binary.LittleEndian.Uint32(frame[n:]) {
		return nil, r.bad("checksum mismatch")
	}
	return frame[:n], nil
}

// blocks reads the entries of a table.
func (r *snapshotReader) blocks(head blocksHead) (*packed.Assembler, error) {
	entries := &packed.Assembler{}
	for entries.Len() < head.Count {
		block, err := r.frame()
		if err != nil {
			return nil, err
		}
		if err := entries.Append(block); err != nil {
			return nil, r.bad("%v", err)
		}
	}
	if entries.Len() != head.Count || entries.Digest() != head.Digest {
		return nil, r.bad("the entries do not match their digest")
	}
	return entries, nil
}

// table reads a table.
func (r *snapshotReader) table(head tableHead) (*Table, error) {
	if err := cmp.Or(dict.CheckTableName(head.Name), dict.CheckTableType(head.Type), head.Settings.Check(head.Type)); err != nil {
		return nil, r.bad("%v", err)
	}
	entries, err := r.blocks(head.Entries)
	if err != nil {
		return nil, err
	}
	t := newTable(entries.Table(), head.Type, head.Version, head.Settings)
	if head.Metadata != nil {
		items, err := r.blocks(*head.Metadata)
		if err != nil {
			return nil, err
		}
		t.meta, err = newMetadata(t, items.Table())
		if err != nil {
			return nil, r.bad("table %s: %v", head.Name, err)
		}
	}
	if head.Order == nil || !t.Settings.IsCache() {
		t.continueOrder(nil)
		return t, nil
	}
	numbers, err := r.blocks(head.Order.Numbers)
	if err != nil {
		return nil, err
	}
	c := &cache{byKey: numbers.Table(), cacheMeta: head.Order.cacheMeta}
	for entry := range diff.Join(t.Table, c.byKey) {
		if entry.Old == nil || len(entry.New) != 8 || binary.BigEndian.Uint64(entry.New) > c.Last {
			return nil, r.bad("the entries of table %s are out of order", head.Name)
		}
	}
	if c.byNumber, err = inverse(c.byKey); err != nil {
		return nil, r.bad("order of the entries of table %s: %v", head.Name, err)
	}
	t.cache = c
	return t, nil
}
