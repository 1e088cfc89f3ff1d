// Package disk is the data directory of a running node. Package store has the files and their formats. This package decides what
// they mean for the node: whether it may start, which ids it has, which tables it starts with, and whether it can still write.
package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/event"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/internal/logbridge"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

// Config says which directory to open, and for which node.
type Config struct {
	Dir         store.Dir
	NodeName    string
	LeaderLease time.Duration // sets how long a write may take before the disk counts as stuck
	Stores      store.Options
	Events      *event.Counters
	Logger      *slog.Logger
	Tables      fsm.Options // for Disk.Tables; OnApplied is ignored

	// RequestRepair is called if the directory is damaged. It returns nil once a leader has agreed to replace the server with this id.
	RequestRepair func(serverID string) error
}

// A Disk is an open data directory: the node's own files and raft's stores. Its methods may be called from any goroutine. The
// exported fields do not change after Open.
type Disk struct {
	*store.Stores
	Dir        store.Dir
	ServerID   string   // NAME/RANDOM
	Discarded  string   // why the data was discarded at the start; empty if it was not
	Tables     *fsm.FSM // with everything that the node had applied when it stopped
	LastRepair Repair   // zero if the node has never repaired itself

	cfg       Config
	lock      *inspect.Lock
	clusterID atomic.Pointer[string] // never nil

	divergedAtStart []string // names of files; see diverged.go
}

// Open opens a data directory, and creates it if necessary. The caller must call Close. The error is peer.ErrRefused if the node
// has left its cluster or was removed, and store.ErrDamaged if the directory is damaged beyond automatic repair.
func Open(cfg Config) (*Disk, error) {
	if err := os.MkdirAll(string(cfg.Dir), 0o700); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	lock, err := inspect.Acquire(cfg.Dir)
	if err != nil {
		return nil, err
	}
	d := &Disk{Dir: cfg.Dir, cfg: cfg, lock: lock}
	if err := d.open(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Disk) open() (err error) {
	cfg := d.cfg
	d.Discarded, err = finishReset(cfg)
	if err != nil {
		return err
	}
	if cfg.Dir.Has(store.LeftMark) {
		return fmt.Errorf("%w: it has left its cluster or was removed, so the data in %s is no longer used; to rejoin, "+
			"start it once with: postraft agent --reset", peer.ErrRefused, cfg.Dir)
	}
	if d.Discarded != "" {
		cfg.Events.Add(event.Healed)
	}

	options := cfg.Tables
	options.OnApplied = d.RaiseWatermark
	tables, snapshotIndex, err := inspectOrRepair(cfg, options)
	if err != nil {
		return err
	}
	d.Tables = tables
	d.divergedAtStart = listDiverged(cfg.Dir)
	d.LastRepair, err = lastRepair(cfg.Dir)
	if err != nil {
		return err
	}
	if err := d.openStores(); err != nil {
		return err
	}
	return d.replay(snapshotIndex)
}

// openStores opens raft's stores for writing, and loads the node's ids.
func (d *Disk) openStores() (err error) {
	clusterID, _ := d.Dir.Read(store.ClusterFile) // After an error, the next leader sends the id again.
	d.clusterID.Store(&clusterID)

	d.Stores, err = store.Open(string(d.Dir), d.cfg.Stores, logbridge.Raft(d.cfg.Logger), d.cfg.Logger)
	if err != nil {
		return err
	}
	if err := d.undoUnfinishedBootstrap(); err != nil {
		return err
	}
	d.ServerID, err = d.loadServerID()
	return err
}

// Close closes the stores, and unlocks the directory. Raft must have ended before.
func (d *Disk) Close() error {
	defer d.lock.Release()
	if d.Stores == nil {
		return nil
	}
	return d.Stores.Close()
}

// undoUnfinishedBootstrap lets a node form a cluster after a crash. Raft stores term 1 and then the first configuration. If the
// process has ended in between, raft would never form a cluster. No election has term 1, so it can be forgotten.
func (d *Disk) undoUnfinishedBootstrap() error {
	termKey := []byte("CurrentTerm")
	term, _ := d.Stable.GetUint64(termKey) // The key is missing in a new directory.
	last, _ := d.Log.LastIndex()
	snapshots, err := d.Snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if term == 1 && last == 0 && len(snapshots) == 0 {
		return d.Stable.SetUint64(termKey, 0)
	}
	return nil
}

// loadServerID returns the server id, and creates it at the first start. A node without raft state has never voted, so it may
// take a new id. That lets an operator rename a node that was refused because of its name.
func (d *Disk) loadServerID() (string, error) {
	hasState, err := raft.HasExistingState(d.Log, d.Stable, d.Snapshots)
	if err != nil {
		return "", fmt.Errorf("read the raft state in %s: %w", d.Dir, err)
	}
	id, err := d.Dir.RequireID(d.cfg.NodeName)
	if err == nil || hasState {
		return id, err
	}
	id = store.NewServerID(d.cfg.NodeName)
	return id, d.Dir.Write(store.IDFile, id)
}

// RaiseWatermark records that an entry is applied, for the next start.
func (d *Disk) RaiseWatermark(index uint64) {
	if d.Stores == nil {
		return // The inspection is restoring a snapshot, and must not write.
	}
	if err := d.Watermark.Raise(index); err != nil {
		d.cfg.Logger.Error("cannot save the applied index", "index", index, "err", err)
	}
}

// MarkLeft makes Open refuse the directory, so that this node cannot start again with its old tables.
func (d *Disk) MarkLeft() {
	if err := d.Dir.Write(store.LeftMark, time.Now().UTC().Format(time.RFC3339)); err != nil {
		d.cfg.Logger.Error("cannot mark the data directory as obsolete; this node is no longer a member, "+
			"so do not restart it with its old data", "err", err)
	}
}

// ClusterID returns the id of this node's cluster, or "" if it is not known yet. The first leader chooses it, and each leader
// sends it to its servers. By that id a node recognizes its cluster even after all other servers were replaced.
func (d *Disk) ClusterID() string {
	return *d.clusterID.Load()
}

// SetClusterID sets the id of this node's cluster, unless id is empty. It does not wait for the disk: SaveClusterID writes the id.
func (d *Disk) SetClusterID(id string) {
	if id != "" {
		d.clusterID.Store(&id)
	}
}

// SaveClusterID writes the id of the cluster whenever it has changed, until ctx ends.
func (d *Disk) SaveClusterID(ctx context.Context) {
	saved := ""
	for ctx.Err() == nil {
		if id := d.ClusterID(); id != saved && d.Dir.Write(store.ClusterFile, id) == nil {
			saved = id
		}
		wait.Sleep(ctx, time.Second)
	}
}
