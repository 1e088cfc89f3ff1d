// Package raftfsm adapts the state machine to the interfaces of hashicorp/raft. Package fsm therefore need not import that library, and
// a program that only reads tables does not link it.
package raftfsm

import (
	"io"

	"github.com/hashicorp/raft"

	"postraft/fsm"
)

// New returns the state machine in the form that raft calls.
func New(machine *fsm.FSM) raft.BatchingFSM {
	return adapter{machine: machine}
}

// Entry converts a log entry for the state machine. The result shares its data with log.
func Entry(log *raft.Log) *fsm.LogEntry {
	return &fsm.LogEntry{
		Index:      log.Index,
		Term:       log.Term,
		AppendedAt: log.AppendedAt,
		Data:       log.Data,
		IsInternal: log.Type != raft.LogCommand,
	}
}

// Entries converts each log entry as Entry does.
func Entries(logs []*raft.Log) []*fsm.LogEntry {
	entries := make([]*fsm.LogEntry, len(logs))
	for i, log := range logs {
		entries[i] = Entry(log)
	}
	return entries
}

type adapter struct {
	machine *fsm.FSM
}

// Apply implements raft.FSM.
func (a adapter) Apply(log *raft.Log) any {
	return a.machine.Apply(Entry(log))
}

// ApplyBatch implements raft.BatchingFSM.
func (a adapter) ApplyBatch(logs []*raft.Log) []any {
	return a.machine.ApplyBatch(Entries(logs))
}

// Snapshot implements raft.FSM.
func (a adapter) Snapshot() (raft.FSMSnapshot, error) {
	snapshot, err := a.machine.Snapshot()
	if err != nil {
		return nil, err
	}
	return snapshotAdapter{snapshot: snapshot}, nil
}

// Restore implements raft.FSM.
func (a adapter) Restore(snapshot io.ReadCloser) error {
	return a.machine.Restore(snapshot)
}

type snapshotAdapter struct {
	snapshot *fsm.RaftSnapshot
}

// Persist implements raft.FSMSnapshot.
func (a snapshotAdapter) Persist(sink raft.SnapshotSink) error {
	return a.snapshot.Persist(sink)
}

// Release implements raft.FSMSnapshot. A snapshot holds only memory.
func (a snapshotAdapter) Release() {}
