package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"postraft/dict"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// A snapshot begins with snapshotMagic and the byte snapshotVersion. Frames follow, with all numbers in little endian:
//
//	length uint32 (of the payload)  payload  CRC-32C uint32 (of length and payload)
//
// The first frame is a snapshotHead in JSON; see historyMagic for what may follow it. The others are the blocks of the tables
// that the head lists, in that order.
//
// An older version would take what it cannot read for a damaged snapshot. So a change here also needs a new dataFormat of the
// agent.
const (
	snapshotMagic   = "postraft snapshot\n"
	snapshotVersion = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A SnapshotHeader says who wrote a snapshot, and when.
type SnapshotHeader struct {
	Index   uint64
	Term    uint64
	Created string // RFC 3339
	Node    string
	Program string // version of the program that wrote it
}

// A snapshotHead lists the content of a snapshot. It is also what nodes compare, see Checkpoint.
type snapshotHead struct {
	SnapshotHeader
	Tables []tableHead

	// Only in raft's own snapshots.
	Sessions []sessionHead `json:",omitempty"`
	Stages   []stageHead   `json:",omitempty"`
}

type tableHead struct {
	Name     string
	Type     string
	Version  uint64
	Settings dict.Settings `json:",omitzero"`
	Entries  blocksHead

	// Metadata stands for metadata.items. Releases without notes and temporary values refuse a snapshot that has this field.
	Metadata *blocksHead `json:",omitempty"`

	// Order is the order in which the entries of a cache were written: cache.byKey. Only raft's own snapshots have it.
	// Without it, all entries count as written when the snapshot is restored.
	Order *orderHead `json:",omitempty"`
}

type orderHead struct {
	cacheMeta
	Numbers blocksHead
}

type sessionHead struct {
	ID         ID
	Seq, Index uint64
	Result     Result `json:",omitzero"`
}

type stageHead struct {
	ID            ID
	Chunks, Index uint64
	Tables        []tableHead
}

// A blocksHead stands for the entries of a table, whose blocks follow later.
type blocksHead struct {
	Count  int
	Digest packed.Digest
}

// blocks are the entries of a packed.Table or packed.Assembler.
type blocks interface {
	Len() int
	Digest() packed.Digest
	Blocks() iter.Seq[[]byte]
}

// A snapshot is the head of a snapshot, and what follows it. All of it is immutable.
type snapshot struct {
	head    snapshotHead
	blocks  []blocks
	history *savedHistory // only in raft's own snapshots
}

// add adds the entries of a table.
func (s *snapshot) add(b blocks) blocksHead {
	s.blocks = append(s.blocks, b)
	return blocksHead{b.Len(), b.Digest()}
}

// newSnapshot returns a snapshot of the tables, with the order of their entries if withOrder is set.
func newSnapshot(state *State, withOrder bool) *snapshot {
	s := &snapshot{}
	s.head.Index, s.head.Term = state.Index, state.Term
	for _, name := range slices.Sorted(maps.Keys(state.tables)) {
		t := state.tables[name]
		head := tableHead{Name: name, Type: t.Type, Version: t.Version, Settings: t.Settings, Entries: s.add(t.Table)}
		if t.meta != nil {
			head.Metadata = new(s.add(t.meta.items))
		}
		if withOrder && t.cache != nil {
			head.Order = &orderHead{t.cache.cacheMeta, s.add(t.cache.byKey)}
		}
		s.head.Tables = append(s.head.Tables, head)
	}
	return s
}

// snapshot returns a snapshot of the whole state. The caller holds f.mu.
func (f *FSM) snapshot(state *State) *snapshot {
	s := newSnapshot(state, true)
	byID := func(a, b ID) int { return slices.Compare(a[:], b[:]) }
	for _, id := range slices.SortedFunc(maps.Keys(f.sessions), byID) {
		session := f.sessions[id]
		s.head.Sessions = append(s.head.Sessions, sessionHead{id, session.seq, session.index, session.result})
	}
	for _, id := range slices.SortedFunc(maps.Keys(f.stages), byID) {
		stage := f.stages[id]
		head := stageHead{ID: id, Chunks: stage.chunks, Index: stage.index}
		for _, t := range stage.tables {
			head.Tables = append(head.Tables, tableHead{Name: t.name, Type: t.typ, Settings: t.settings, Entries: s.add(t.blocks)})
		}
		s.head.Stages = append(s.head.Stages, head)
	}
	return s
}

func (s *snapshot) write(out io.Writer) error {
	w := bufio.NewWriterSize(out, 64<<10) // it returns its first error from all later calls
	w.WriteString(snapshotMagic)
	w.WriteByte(snapshotVersion)
	s.writeHead(w)
	for _, b := range s.blocks {
		for block := range b.Blocks() {
			if err := writeFrame(w, block); err != nil {
				return err
			}
		}
	}
	return w.Flush()
}

// writeHead writes the first frame. It encodes the history twice, first for its length, and so needs little memory.
func (s *snapshot) writeHead(w *bufio.Writer) {
	head := wire.JSON(s.head)
	length, sum := len(head), uint32(0)
	s.history.encode(func(part []byte) { length += len(part) })
	write := func(part []byte) {
		w.Write(part)
		sum = crc32.Update(sum, castagnoli, part)
	}
	write(binary.LittleEndian.AppendUint32(nil, uint32(length)))
	write(head)
	s.history.encode(write)
	w.Write(binary.LittleEndian.AppendUint32(nil, sum))
}

func writeFrame(w *bufio.Writer, payload []byte) error {
	length := binary.LittleEndian.AppendUint32(nil, uint32(len(payload)))
	w.Write(length)
	w.Write(payload)
	_, err := w.Write(binary.LittleEndian.AppendUint32(nil, frameSum(length, payload)))
	return err
}

func frameSum(length, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(length, castagnoli), castagnoli, payload)
}

// WriteSnapshot writes the tables of s to out. It needs little memory, whatever the size of the tables. Index and Term
// of header are ignored: those of s are written.
func WriteSnapshot(out io.Writer, s *State, header SnapshotHeader) error {
	header.Index, header.Term = s.Index, s.Term
	snapshot := newSnapshot(s, false)
	snapshot.head.SnapshotHeader = header
	return snapshot.write(out)
}

// Snapshot implements raft.FSM. It fails if this node could not apply an entry: raft counts that entry as applied, so
// it would remove it from the log.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fatal != nil {
		return nil, f.fatal
	}
	s := f.snapshot(f.State())
	s.history = f.history.save()
	return s, nil
}

// Persist implements raft.FSMSnapshot. Raft calls it while other entries are applied.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.write(sink); err != nil {
		return errors.Join(fmt.Errorf("write snapshot %s: %w", sink.ID(), err), sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}
