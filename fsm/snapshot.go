package fsm

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/wire"
)

// A snapshotHead lists the content of a snapshot. It is also what nodes compare, see Checkpoint.
type snapshotHead struct {
	SnapshotHeader
	Tables []snapshot.TableHead

	// Only in raft's own snapshots.
	Sessions []sessionHead `json:",omitempty"`
	Stages   []stageHead   `json:",omitempty"`
}

type sessionHead struct {
	ID         ID
	Seq, Index uint64
	Result     Result `json:",omitzero"`
}

type stageHead struct {
	ID            ID
	Chunks, Index uint64
	Tables        []snapshot.TableHead
}

// A RaftSnapshot is the whole replicated state, ready to be written. All of it is immutable.
type RaftSnapshot struct {
	head    snapshotHead
	body    snapshot.Body
	history snapshot.Appendix
}

// snapshotLocked returns a snapshot of s with the sessions and the stages, but without the history.
func (f *FSM) snapshotLocked(s *State) *RaftSnapshot {
	body := snapshot.Body{Origin: s}
	head := snapshotHead{SnapshotHeader: SnapshotHeader{Index: s.Index, Term: s.Term}}
	for name, t := range state.Sorted(s) {
		head.Tables = append(head.Tables, body.AddTableWithOrder(name, t))
	}
	byID := func(a, b ID) int { return slices.Compare(a[:], b[:]) }
	for _, id := range slices.SortedFunc(maps.Keys(f.sessions), byID) {
		session := f.sessions[id]
		head.Sessions = append(head.Sessions, sessionHead{
			ID:     id,
			Seq:    session.seq,
			Index:  session.index,
			Result: session.result,
		})
	}
	for _, id := range slices.SortedFunc(maps.Keys(f.stages), byID) {
		head.Stages = append(head.Stages, addStage(&body, id, f.stages[id]))
	}
	return &RaftSnapshot{head: head, body: body}
}

func addStage(body *snapshot.Body, id ID, s *stage) stageHead {
	head := stageHead{ID: id, Chunks: s.chunks, Index: s.index}
	for _, t := range s.tables {
		head.Tables = append(head.Tables, snapshot.TableHead{
			Name:     t.name,
			Type:     t.typ,
			Settings: t.settings,
			Entries:  body.Add(t.blocks),
		})
	}
	return head
}

// WriteSnapshot writes the tables of s to out. It needs little memory, whatever the size of the tables. Index and Term
// of header are ignored: those of s are written. After an error, which may be ErrCorruptMemory, the caller must discard the output.
func WriteSnapshot(out io.Writer, s *State, header SnapshotHeader) error {
	return WriteSnapshotFile(out, s, header, SiteFacts{})
}

// SiteFacts are what a snapshot file records about its tables besides the replicated state. They follow the head, where raft's own
// snapshots have the history, because a reader refuses an unknown field in the head. The names of the fields are those in the file.
type SiteFacts struct {
	// Sources names the source of each table that had one, such as "mysql:/etc/postraft/virtual.cf".
	Sources map[string]string

	// UsedBy has the Postfix parameters and restrictions that were known to use each table, such as smtp_sasl_password_maps. A
	// table of passwords also has those that no longer use it.
	UsedBy map[string][]string `json:",omitempty"`
}

// WriteSnapshotFile is like WriteSnapshot, and also records facts.
func WriteSnapshotFile(out io.Writer, s *State, header SnapshotHeader, facts SiteFacts) error {
	header.Index = s.Index
	header.Term = s.Term
	head := snapshotHead{SnapshotHeader: header}
	body := snapshot.Body{Origin: s}
	for name, t := range state.Sorted(s) {
		head.Tables = append(head.Tables, body.AddTable(name, t))
	}
	var appendix snapshot.Appendix
	if len(facts.Sources) > 0 || len(facts.UsedBy) > 0 {
		appendix = func(emit func([]byte)) { emit(wire.JSON(facts)) }
	}
	return snapshot.Write(out, head, appendix, &body)
}

// Snapshot returns the snapshot with which raft truncates its log. It fails if this node could not apply an entry: raft counts that
// entry as applied, so it would remove it from the log.
func (f *FSM) Snapshot() (*RaftSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fatal != nil {
		return nil, f.fatal
	}
	s := f.snapshotLocked(f.State())
	saved := f.history.Save()
	saved.FileDigests = digestsOfUnknownBases(f.State())
	s.history = saved.Encode
	return s, nil
}

// digestsOfUnknownBases returns Base.FileDigest by table, where the records of the base no longer have it.
func digestsOfUnknownBases(s *State) map[string]string {
	digests := map[string]string{}
	for name, t := range s.Each() {
		if base := t.Base(); !base.IsKnown() && base.FileDigest() != "" {
			digests[name] = base.FileDigest()
		}
	}
	return digests
}

// A SnapshotSink stores a RaftSnapshot. Close keeps what was written, and Cancel discards it.
type SnapshotSink interface {
	io.WriteCloser
	ID() string
	Cancel() error
}

// Persist writes the snapshot, and closes or cancels the sink. Raft calls it while other entries are applied.
func (s *RaftSnapshot) Persist(sink SnapshotSink) error {
	if err := snapshot.Write(sink, s.head, s.history, &s.body); err != nil {
		return errors.Join(fmt.Errorf("write snapshot %s: %w", sink.ID(), err), sink.Cancel())
	}
	return sink.Close()
}
