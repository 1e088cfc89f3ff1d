package disk

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// replayBytes is how many bytes of entries are applied at once.
const replayBytes = 4 << 20

// replay applies the log entries after the restored snapshot, so that the node has the tables that it had when it stopped. Raft alone
// would wait for a leader to commit those entries.
//
// Entries up to the watermark were applied before, so they are committed. Later entries may or may not be committed. Until
// that is known, a lookup whose answer they would change has to wait.
func (d *Disk) replay(snapshotIndex uint64) error {
	tables := d.Tables
	// The state machine does not see raft's own entries. So a snapshot can end after the last index that the state machine knows.
	applied := max(tables.State().Index, snapshotIndex)
	last, _ := d.Log.LastIndex() // It does not read the disk.
	committed := max(applied, min(d.Watermark.Index(), last))
	var batch []*raft.Log
	size := 0
	for index := applied + 1; index <= last; index++ {
		log := new(raft.Log)
		if err := d.Log.GetLog(index, log); err != nil {
			return fmt.Errorf("read entry %d of the log in %s: %w", index, d.Dir, err)
		}
		batch, size = append(batch, log), size+len(log.Data)
		if index == committed || index < committed && size >= replayBytes {
			tables.ApplyBatch(batch)
			if err := tables.Err(); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	tables.SetUncommittedTail(batch)
	d.cfg.Logger.Info("local log replayed", "index", tables.State().Index, "uncommitted", len(batch))
	return nil
}
