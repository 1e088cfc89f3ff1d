package disk

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"postraft/cluster/store"
	"postraft/fsm"
)

// replayBytes is how many bytes of entries are applied at once.
const replayBytes = 4 << 20

// Replay restores the tables that this node had when it stopped. Raft alone would restore only the last snapshot, and wait
// for a leader to commit the entries after it.
//
// Entries up to the watermark were applied before, so they are committed. Later entries may or may not be committed. Until
// that is known, the keys that they change cannot be looked up.
func (d *Disk) Replay(tables *fsm.FSM) error {
	restored, damaged, err := d.restoreNewest(tables)
	if err != nil {
		return err
	}
	first, _ := d.Log.FirstIndex() // neither reads the disk
	last, _ := d.Log.LastIndex()
	if last > 0 && last < restored { // the node was killed after it had stored the leader's snapshot and before it deleted its log
		if err := d.Log.DeleteRange(first, last); err != nil {
			return fmt.Errorf("delete the log in %s, which ends before the snapshot: %w", d.Dir, err)
		}
		last = 0
	}
	// The state machine does not see raft's own entries. So a snapshot can end after the last index that the state machine
	// knows.
	applied := max(tables.State().Index, restored)
	if mark := d.Watermark.Index(); mark > max(last, applied) {
		return fmt.Errorf("log in %s is %w: it ends at entry %d, but entry %d was already applied", d.Dir,
			store.ErrDamaged, max(last, applied), mark)
	}
	if last > applied && first > applied+1 {
		return fmt.Errorf("log in %s is %w: it begins at entry %d, but the newest readable snapshot ends at %d", d.Dir,
			store.ErrDamaged, first, applied)
	}
	// An older snapshot and the log contain the same entries. Delete the damaged snapshots, so that raft does not send them to
	// others.
	for _, path := range damaged {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("delete damaged snapshot: %w", err)
		}
	}
	return d.applyLog(tables, applied, last)
}

// applyLog applies the committed entries of the log after applied. All entries in a snapshot are committed.
func (d *Disk) applyLog(tables *fsm.FSM, applied, last uint64) error {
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

// restoreNewest restores the newest snapshot that is not damaged. It returns the snapshot's index, 0 if there is none, and
// the paths of the damaged ones.
func (d *Disk) restoreNewest(tables *fsm.FSM) (index uint64, damaged []string, err error) {
	snapshots, err := d.Snapshots.List()
	if err != nil {
		return 0, nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, meta := range snapshots {
		_, snapshot, openErr := d.Snapshots.Open(meta.ID)
		if err = openErr; err == nil {
			err = tables.Restore(snapshot)
		}
		if err == nil {
			return meta.Index, damaged, nil
		}
		path := filepath.Join(string(d.Dir), "snapshots", meta.ID)
		damaged = append(damaged, path)
		err = fmt.Errorf("snapshot %s is %w: %w", path, store.ErrDamaged, err)
		d.cfg.Logger.Error("snapshot cannot be used", "err", err)
	}
	if first, _ := d.Log.FirstIndex(); first == 1 { // the log has everything
		err = nil
	}
	return 0, damaged, err
}
