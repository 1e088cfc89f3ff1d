package fsm

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"postraft/fsm/internal/history"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// A Snapshot is the content of a snapshot whose checksums and digests were right.
type Snapshot struct {
	SnapshotHeader
	State *State

	// Sources names the source of each table that had one, such as "mysql:/etc/postraft/virtual.cf". Only snapshot files record that.
	Sources map[string]string

	// UsedBy is SiteFacts.UsedBy. Only snapshot files record that.
	UsedBy map[string][]string

	sessions map[ID]session
	stages   map[ID]*stage
	history  history.Decoded // empty unless it was asked for
}

// Restore replaces the whole state by a snapshot that RaftSnapshot.Persist has written. If the snapshot is damaged, it changes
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
		f.sessions = s.sessions
		f.stages = s.stages
		f.checkpoints = nil
		f.history.Restore(s.history, s.State)
		f.publish(state.InheritTail(s.State, f.State()))
		if s.has((*Table).HasMetadata, stagedTable.holdsItems) {
			f.noteItemsUsed()
		}
		if s.has(func(t *Table) bool { return t.Base() != nil }, stagedTable.holdsBase) {
			f.noteLevel(baseLevel)
		}
	}
	f.mu.Unlock()
	if f.opts.OnApplied != nil {
		f.opts.OnApplied(f.State().Index)
	}
	return nil
}

// has reports whether any table of the snapshot, or any part of its stages, passes a test.
func (s *Snapshot) has(inTable func(*Table) bool, inPart func(stagedTable) bool) bool {
	for _, t := range s.State.Each() {
		if inTable(t) {
			return true
		}
	}
	for _, stage := range s.stages {
		if slices.ContainsFunc(stage.tables, inPart) {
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
	in, err := snapshot.NewReader(r)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{sessions: map[ID]session{}, stages: map[ID]*stage{}}
	if isFormat0(in) {
		s.SnapshotHeader, s.State, err = readFormat0(in)
		if err != nil {
			return nil, err
		}
		return s, nil
	}

	var head snapshotHead
	err = in.Head(&head, func(appendix io.Reader) {
		if wantHistory(head.Index) {
			s.history = history.Decode(appendix, head.Index)
		} else {
			facts := readSiteFacts(appendix)
			s.Sources = facts.Sources
			s.UsedBy = facts.UsedBy
		}
	})
	if err != nil {
		return nil, err
	}
	tables, err := in.Tables(head.Tables)
	if err != nil {
		return nil, err
	}
	for name, digest := range s.history.FileDigests {
		if base := tables[name].Base(); base != nil && !base.IsKnown() {
			tables[name] = table.WithUnknownBase(tables[name], digest)
		}
	}
	s.SnapshotHeader = head.SnapshotHeader
	s.State = state.New(head.Index, head.Term, tables)
	for _, h := range head.Sessions {
		s.sessions[h.ID] = session{seq: h.Seq, index: h.Index, result: h.Result}
	}
	for _, h := range head.Stages {
		s.stages[h.ID], err = readStage(in, h)
		if err != nil {
			return nil, err
		}
	}
	if err := in.End(); err != nil {
		return nil, err
	}
	return s, nil
}

// readSiteFacts returns the facts in an appendix, or none if the appendix is empty or a history. The frame's checksum detects damage.
func readSiteFacts(appendix io.Reader) SiteFacts {
	var facts SiteFacts
	if err := json.NewDecoder(appendix).Decode(&facts); err != nil {
		return SiteFacts{}
	}
	return facts
}

func readStage(in *snapshot.Reader, head stageHead) (*stage, error) {
	s := &stage{chunks: head.Chunks, index: head.Index}
	for _, t := range head.Tables {
		blocks, err := in.Blocks(t.Entries)
		if err != nil {
			return nil, err
		}
		s.tables = append(s.tables, stagedTable{name: t.Name, typ: t.Type, settings: t.Settings, blocks: blocks})
	}
	return s, nil
}

// WriteOrder returns the keys of a cache, the one with the oldest write first. It returns nil for other tables, and if the
// snapshot has no order. Only raft's own snapshots have one, and only these lack the time of their creation.
func (s *Snapshot) WriteOrder(name string) (keys [][]byte) {
	t, ok := s.State.Table(name)
	if !ok || table.Order(t) == nil || s.Created != "" {
		return nil
	}
	return table.Order(t).Keys()
}
