package disk

// This file rebuilds the tables from the local Raft log when a node starts. Raft alone would apply no entry until a leader has confirmed
// it, so a node that restarts without a quorum could not answer lookups.
//
// The log has three parts:
//
// 	up to the snapshot    already contained in the tables
// 	up to the watermark   applied before the node stopped, and therefore committed
// 	the rest              perhaps committed; only a leader can tell
//
// The second part is applied. The third is only handed to the tables, which defer each lookup whose answer it would change.

import (
	"fmt"
	"math"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/raftfsm"
)

// replayBytes is how many bytes of entries are applied at once.
const replayBytes = 4 << 20

// replay gives the tables all log entries after the restored snapshot.
func (d *Disk) replay(snapshotIndex uint64) error {
	// The state machine does not see raft's own entries. So a snapshot can end after the last index that the state machine knows.
	applied := max(d.Tables.State().Index, snapshotIndex)
	last, _ := d.Log.LastIndex() // It does not read the disk.
	committed := max(applied, min(d.Watermark.Index(), last))

	if err := d.applyEntries(applied+1, committed); err != nil {
		return err
	}
	uncommitted, err := d.readEntries(committed+1, last, math.MaxInt)
	if err != nil {
		return err
	}
	d.Tables.SetUncommittedTail(raftfsm.Entries(uncommitted))
	d.cfg.Logger.Info("local log replayed", "index", d.Tables.State().Index, "uncommitted", len(uncommitted))
	return nil
}

// applyEntries applies the entries from first to last, inclusive, in batches.
func (d *Disk) applyEntries(first, last uint64) error {
	for first <= last {
		batch, err := d.readEntries(first, last, replayBytes)
		if err != nil {
			return err
		}
		d.Tables.ApplyBatch(raftfsm.Entries(batch))
		if err := d.Tables.Err(); err != nil {
			return err
		}
		first += uint64(len(batch))
	}
	return nil
}

// readEntries reads the entries from first to last, inclusive. It stops early once their data has reached maxBytes.
func (d *Disk) readEntries(first, last uint64, maxBytes int) ([]*raft.Log, error) {
	var entries []*raft.Log
	size := 0
	for index := first; index <= last && size < maxBytes; index++ {
		entry := new(raft.Log)
		if err := d.Log.GetLog(index, entry); err != nil {
			return nil, fmt.Errorf("read entry %d of the log in %s: %w", index, d.Dir, err)
		}
		entries = append(entries, entry)
		size += len(entry.Data)
	}
	return entries, nil
}
