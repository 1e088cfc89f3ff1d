// Package disk is the data directory of a running node. Package store has the files and their formats. This package decides what
// they mean for the node: whether it may start, which ids it has, which tables it starts with, and whether it can still write.
package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/event"
	"postraft/cluster/internal/logbridge"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/dict/wait"
)

// Config says which directory to open, and for which node.
type Config struct {
	Dir         store.Dir
	NodeName    string
	LeaderLease time.Duration // sets how long a write may take before the disk counts as stuck
	LogFault    func() error  // see store.Options
	TermFault   func() error  // see store.Options
	Events      *event.Counters
	Logger      *slog.Logger
}

// A Disk is an open data directory: the node's own files and raft's stores. Its methods may be called from any goroutine. The
// exported fields do not change after Open.
type Disk struct {
	*store.Stores
	Dir       store.Dir
	ServerID  string // NAME/RANDOM
	Discarded string // why the data was discarded at the start; empty if it was not

	cfg       Config
	clusterID atomic.Pointer[string] // never nil
}

// Open opens a data directory, and creates it if necessary. The caller must call Close. The error is peer.ErrRefused if the node
// has left its cluster or was removed.
func Open(cfg Config) (*Disk, error) {
	discarded, err := cfg.Dir.Prepare(cfg.Logger)
	if err != nil {
		return nil, err
	}
	if cfg.Dir.Has(store.LeftMark) {
		return nil, fmt.Errorf("%w: it has left its cluster or was removed, so the data in %s is no longer used; to rejoin, "+
			"start it once with: postraft agent --reset", peer.ErrRefused, cfg.Dir)
	}
	if discarded != "" {
		cfg.Events.Add(event.Healed)
	}
	d := &Disk{Dir: cfg.Dir, Discarded: discarded, cfg: cfg}
	clusterID, _ := d.Dir.Read(store.ClusterFile) // After an error, the next leader sends the id again.
	d.clusterID.Store(&clusterID)

	options := store.Options{LogFault: cfg.LogFault, TermFault: cfg.TermFault}
	d.Stores, err = store.Open(string(d.Dir), options, logbridge.Raft(cfg.Logger), cfg.Logger)
	if err != nil {
		return nil, err
	}
	if err := d.undoUnfinishedBootstrap(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	d.ServerID, err = d.loadServerID()
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// undoUnfinishedBootstrap lets a node form a cluster after a crash. Raft stores term 1 and then the first configuration. If the
// process has ended in between, raft would never form a cluster. No election has term 1, so it can be forgotten.
func (d *Disk) undoUnfinishedBootstrap() error {
	termKey := []byte("CurrentTerm")
	term, _ := d.Stable.GetUint64(termKey) // The key is missing in a new directory.
	last, _ := d.Log.LastIndex()
	if term == 1 && last == 0 {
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

// RaiseWatermark records that an entry is applied, for Replay.
func (d *Disk) RaiseWatermark(index uint64) {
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

// WithRepairAdvice adds to an error about damaged files how to repair them.
func WithRepairAdvice(err error) error {
	return fmt.Errorf("%w; if no other node has the tables, keep a copy of the data directory and restore a snapshot file into a new "+
		"cluster; otherwise, to fetch them again, start this node once with: postraft agent --reset", err)
}
