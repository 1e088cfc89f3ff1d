package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/logbridge"
	"postraft/cluster/internal/wait"
	"postraft/cluster/store"
)

// If a write takes longer than this many leader leases, the leader stops sending, so that another node is elected.
const stuckLeases = 4

// minStuckTime is how long a write may take in any case before the disk counts as stuck. A short heartbeat timeout says that
// the network is fast, not that the disk is.
const minStuckTime = 1500 * time.Millisecond

// A disk is the open data directory of a node: its own files and raft's stores. It also tells whether the node can write there.
type disk struct {
	*nodeBase
	*store.Stores
	dir       store.Dir
	discarded string                 // why the data was discarded at the start; empty if it was not
	cluster   atomic.Pointer[string] // see setCluster
}

// openDisk opens the data directory, and sets the server id of the process. The error is ErrRefused if the node has left its
// cluster or was removed.
func openDisk(p *nodeBase) (d *disk, err error) {
	d = &disk{nodeBase: p, dir: store.Dir(p.cfg.DataDir)}
	if d.discarded, err = d.dir.Prepare(d.logger); err != nil {
		return nil, err
	}
	if d.dir.Has(store.LeftMark) {
		return nil, fmt.Errorf("%w: it has left its cluster or was removed, so the data in %s is no longer used; to rejoin, "+
			"start it once with: postraft agent --reset", ErrRefused, d.dir)
	}
	if d.discarded != "" {
		d.events.Add(EventHealed)
	}
	cluster, _ := d.dir.Read(store.ClusterFile) // after an error, the next leader tells it again
	d.cluster.Store(&cluster)
	opts := store.Options{LogFault: d.cfg.LogFault}
	if d.Stores, err = store.Open(string(d.dir), opts, logbridge.Raft(d.logger), d.logger); err != nil {
		return nil, err
	}
	// Raft stores term 1 and then the first configuration. If the process has ended in between, raft would never form a cluster.
	// No election has term 1, so it can be forgotten.
	last, _ := d.Log.LastIndex()
	if term, _ := d.Stable.GetUint64([]byte("CurrentTerm")); term == 1 && last == 0 {
		err = d.Stable.SetUint64([]byte("CurrentTerm"), 0)
	}
	if err == nil {
		d.id, err = d.loadServerID()
	}
	return d, err
}

// loadServerID returns the server id, and creates it at the first start. A node without raft state has never voted, so it may
// take a new id. That lets an operator rename a node that was refused because of its name.
func (d *disk) loadServerID() (string, error) {
	hasState, err := raft.HasExistingState(d.Log, d.Stable, d.Snapshots)
	if err != nil {
		return "", fmt.Errorf("read the raft state in %s: %w", d.dir, err)
	}
	if hasState {
		return d.dir.RequireID(d.cfg.Name)
	}
	if id, err := d.dir.RequireID(d.cfg.Name); err == nil {
		return id, nil
	}
	id := store.NewServerID(d.cfg.Name)
	return id, d.dir.Write(store.IDFile, id)
}

// err returns why this node cannot write, or nil if it can.
func (d *disk) err() error { return d.explain("disk failure", d.Disk.Health()) }

// explain returns an error that begins with failure if h is not good.
func (d *disk) explain(failure string, h store.Health) error {
	switch {
	case store.IsFull(h.Failing):
		return fmt.Errorf("%s on %s: no space left in %s since %s: free some space; no restart is needed", failure, d.cfg.Name, d.cfg.DataDir,
			h.Since.Format(time.TimeOnly))
	case h.Failing != nil:
		return fmt.Errorf("%s on %s since %s: %w", failure, d.cfg.Name, h.Since.Format(time.TimeOnly), h.Failing)
	case h.Busy > max(stuckLeases*d.cfg.leaderLease(), minStuckTime):
		return fmt.Errorf("%s on %s: a write in %s has been blocked for %v", failure, d.cfg.Name, d.cfg.DataDir,
			h.Busy.Round(100*time.Millisecond))
	}
	return nil
}

// watch counts and logs when this node can no longer write. It returns when the node ends.
func (d *disk) watch() {
	for failing := false; d.ctx.Err() == nil; wait.Sleep(d.ctx, d.cfg.leaderLease()/4) {
		err := d.err()
		switch {
		case failing == (err != nil): // no change
		case err == nil:
			d.logger.Info("disk writes have resumed")
		case d.Disk.Health().Failing != nil: // package store has logged it
			d.events.Add(EventDiskFailing)
		default:
			d.events.Add(EventDiskStuck)
			d.logger.Error("disk is unresponsive; this node will not lead or start elections until it recovers", "err", err)
		}
		failing = err != nil
	}
}

// raiseWatermark notes that an entry is applied.
func (d *disk) raiseWatermark(index uint64) {
	if err := d.Watermark.Raise(index); err != nil {
		d.logger.Error("cannot save the applied index", "index", index, "err", err)
	}
}

// repairAdvice adds to an error about damaged files how to repair them.
func repairAdvice(err error) error {
	return fmt.Errorf("%w; to discard this node's data and fetch it from the cluster again, start it once with: postraft agent --reset", err)
}

// markLeft prevents that this node starts again with its old tables.
func (d *disk) markLeft() {
	if err := d.dir.Write(store.LeftMark, time.Now().UTC().Format(time.RFC3339)); err != nil {
		d.logger.Error("cannot mark the data directory as obsolete; this node is no longer a member, so do not restart it with its old data",
			"err", err)
	}
}

// setCluster notes the id of this node's cluster. The first leader chooses it, and each leader tells it to its servers. By that
// id a node knows its cluster even after all other servers were replaced.
func (d *disk) setCluster(id string) {
	if id != "" {
		d.cluster.Store(&id)
	}
}

// clusterID returns the id of this node's cluster, or "" if it is not known yet.
func (d *disk) clusterID() string {
	return *d.cluster.Load()
}

// saveCluster writes the id of the cluster whenever it has changed, until the node ends. So no request waits for the disk.
func (d *disk) saveCluster() {
	for saved := ""; d.ctx.Err() == nil; wait.Sleep(d.ctx, time.Second) {
		if id := d.clusterID(); id != saved && d.dir.Write(store.ClusterFile, id) == nil {
			saved = id
		}
	}
}
