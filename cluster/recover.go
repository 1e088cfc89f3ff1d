package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"postraft/cluster/gossip"
	"postraft/cluster/store"
	"postraft/fsm"
)

// ErrNoState says that a data directory contains no raft state.
var ErrNoState = errors.New("no cluster state found")

// ErrInUse says that a running agent has the data directory open.
var ErrInUse = store.ErrInUse

// A Recovery is the open data directory of a stopped agent. Run makes it a new cluster with a single voter. This is needed
// when quorum is lost permanently.
type Recovery struct {
	ID           string   // raft server id
	Servers      []string // names in the last known configuration
	Voters       []string // names of the voters among them
	SnapshotLast uint64   // index of the newest snapshot, 0 if there is none
	Last         uint64   // index of the last entry in the log or snapshot
	Applied      uint64   // watermark: entries up to it are committed, later ones may not be

	dir    store.Dir
	stores *store.Stores
	self   raft.Server
}

// OpenRecovery opens the data directory of a stopped node. If name is not empty, the directory must belong to the
// node with that name. The caller must call Close.
func OpenRecovery(dir, name string) (r *Recovery, err error) {
	r = &Recovery{dir: store.Dir(dir)}
	if name == "" {
		name = r.storedName()
	}
	r.ID, err = r.dir.RequireID(name)
	switch {
	case errors.Is(err, store.ErrDamaged) && !r.dir.Has(store.IDFile) && !r.dir.Has(store.ReadyMark):
		return nil, fmt.Errorf("%s: %w", dir, ErrNoState)
	case r.ID != "" && nameOf(r.ID) != name:
		return nil, fmt.Errorf("%w: %s belongs to the node %s, not to %s", ErrRefused, dir, nameOf(r.ID), name)
	case err != nil:
		return nil, err
	}
	if r.stores, err = store.Open(dir, store.Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler)); err != nil {
		return nil, err
	}
	if err := r.inspect(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// storedName returns the node name in the ID file. If that is unusable, RequireID reports why, and the
// result serves only for its message.
func (r *Recovery) storedName() string {
	id, err := r.dir.Read(store.IDFile)
	if err != nil || !strings.Contains(id, "/") {
		return "this node"
	}
	return nameOf(id)
}

// Name returns the name of the node.
func (r *Recovery) Name() string {
	return nameOf(r.ID)
}

// inspect reads what the directory contains.
func (r *Recovery) inspect() (err error) {
	if r.ID, err = r.dir.Read(store.IDFile); err != nil { // store.Open may have finished an earlier recovery
		return err
	}
	if exists, err := raft.HasExistingState(r.stores.Log, r.stores.Stable, r.stores.Snapshots); !exists || err != nil {
		return fmt.Errorf("%s: %w", r.dir, cmp.Or(err, ErrNoState))
	}
	_, transport := raft.NewInmemTransport("")
	config, err := raft.GetConfiguration(r.config(), fsm.New(fsm.Options{}), r.stores.Log, r.stores.Stable,
		r.stores.Snapshots, transport)
	if err != nil {
		return fmt.Errorf("read the configuration in %s: %w", r.dir, err)
	}
	for _, s := range config.Servers {
		r.Servers = append(r.Servers, nameOf(string(s.ID)))
		if s.Suffrage == raft.Voter {
			r.Voters = append(r.Voters, nameOf(string(s.ID)))
		}
		if string(s.ID) == r.ID {
			r.self = s
		}
	}
	if r.self.ID == "" {
		return fmt.Errorf("%w: %s was not a member of its cluster", ErrRefused, r.ID)
	}
	snapshots, err := r.stores.Snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if len(snapshots) > 0 {
		r.SnapshotLast = snapshots[0].Index
	}
	last, _ := r.stores.Log.Added()
	r.Last, r.Applied = max(last, r.SnapshotLast), r.stores.Watermark.Index()
	return nil
}

func (r *Recovery) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.NoLegacyTelemetry = raft.ServerID(r.ID), hclog.NewNullLogger(), true
	return c
}

// Run makes the node the only voter of a new cluster. The cluster keeps every entry that the node has, committed or not.
// Run returns its tables.
//
// The node gets a new server id, so that servers of the old cluster that come back cannot connect to it. After a crash
// during Run, the directory belongs either to the old cluster or to the new one.
func (r *Recovery) Run() ([]fsm.TableInfo, error) {
	r.self.ID, r.self.Suffrage = raft.ServerID(store.NewServerID(nameOf(r.ID))), raft.Voter
	if err := errors.Join(
		os.RemoveAll(r.dir.Path(store.LeftMark)), os.RemoveAll(r.dir.Path(store.DiscardMark)), // an agent does not use data with these marks
		os.RemoveAll(r.dir.Path(store.ClusterFile)), r.dir.Write(store.RecoveredID, string(r.self.ID)),
	); err != nil {
		return nil, err
	}
	machine := fsm.New(fsm.Options{})
	_, transport := raft.NewInmemTransport("")
	err := raft.RecoverCluster(r.config(), machine, r.stores.Log, r.stores.Stable, r.stores.Snapshots, transport,
		raft.Configuration{Servers: []raft.Server{r.self}})
	if err = errors.Join(err, machine.Err()); err != nil {
		return nil, fmt.Errorf("recover %s: %w", r.dir, err)
	}
	return machine.State().Tables(), errors.Join(r.stores.Watermark.Raise(machine.State().Index), r.dir.Write(store.ReadyMark, "1"),
		r.dir.FinishRecovery(r.stores.Snapshots))
}

// Close closes the data directory.
func (r *Recovery) Close() error { return r.stores.Close() }

// KnownMembers returns the sorted names of the other members that the node with this data directory and name has known last.
// It works without the raft state, so also after damage or a reset.
func KnownMembers(dir, name string) []string {
	known, _ := gossip.ReadKnown(store.Dir(dir).Path(store.KnownMembers)) // Without the file, no member is known.
	var names []string
	for id := range known {
		if nameOf(id) != name {
			names = append(names, nameOf(id))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
