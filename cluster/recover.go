package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"postraft/cluster/clustererr"
	"postraft/cluster/gossip"
	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/internal/raftfsm"
	"postraft/cluster/store"
	"postraft/fsm"
)

// ErrNoState says that a data directory contains no raft state.
var ErrNoState = errors.New("no cluster state found")

// ErrInUse says that a running agent has the data directory open.
var ErrInUse = store.ErrInUse

// A Recovery is the inspected data directory of a stopped agent. Run makes it a new cluster with a single voter. This is needed
// when quorum is lost permanently. Nothing is written before Run.
type Recovery struct {
	ID           string   // raft server id
	Servers      []string // names in the last known configuration
	Voters       []string // names of the voters among them
	SnapshotLast uint64   // index of the newest snapshot, 0 if there is none
	Last         uint64   // index of the last entry in the log or snapshot
	LastTerm     uint64   // term of that entry
	Applied      uint64   // watermark: entries up to it are committed, later ones may not be

	dir    store.Dir
	lock   *inspect.Lock
	report *inspect.Report
	self   raft.Server
}

// OpenRecovery locks and inspects the data directory of a stopped node. If name is not empty, the directory must belong to the
// node with that name. The caller must call Close.
//
// The error wraps store.ErrDamaged if the directory is damaged, because a recovery would delete the intact entries after the damage.
func OpenRecovery(dir, name string) (*Recovery, error) {
	lock, err := lockStoppedNode(store.Dir(dir))
	if err != nil {
		return nil, err
	}
	r := &Recovery{dir: store.Dir(dir), lock: lock}
	if err := r.inspect(name); err != nil {
		lock.Release()
		return nil, err
	}
	return r, nil
}

// lockStoppedNode locks a data directory that must already exist.
func lockStoppedNode(dir store.Dir) (*inspect.Lock, error) {
	lock, err := inspect.Acquire(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist: %w", dir, ErrNoState)
	}
	return lock, err
}

// Name returns the name of the node.
func (r *Recovery) Name() string {
	return nameOf(r.ID)
}

// inspect fills in the fields, and checks that the directory can be recovered.
func (r *Recovery) inspect(name string) error {
	report, err := inspect.Inspect(r.dir, fsm.New(fsm.Options{}))
	switch {
	case err != nil:
		return err
	case !report.HasState:
		return r.explainMissingState(name)
	case report.Damage != nil:
		return fmt.Errorf("%w; nothing was changed. First %s. Then recover another node that has the current tables. If there is none, %s",
			report.Damage, saveAdvice(string(r.dir)), rebuildAdvice(string(r.dir)))
	case name != "" && nameOf(report.ServerID) != name:
		return fmt.Errorf("%w: %s belongs to the node %s, not to %s", clustererr.ErrRefused, r.dir, nameOf(report.ServerID), name)
	}

	r.report = report
	r.ID = report.ServerID
	r.SnapshotLast = report.SnapshotIndex
	r.Last = report.Last.Index
	r.LastTerm = report.Last.Term
	r.Applied = report.Watermark
	for _, s := range report.Servers {
		r.Servers = append(r.Servers, nameOf(string(s.ID)))
		if s.Suffrage == raft.Voter {
			r.Voters = append(r.Voters, nameOf(string(s.ID)))
		}
		if string(s.ID) == r.ID {
			r.self = s
		}
	}
	if r.self.ID == "" {
		return fmt.Errorf("%w: %s was not a member of its cluster", clustererr.ErrRefused, r.ID)
	}
	return nil
}

// explainMissingState returns the error for a directory without raft state. An ID file shows that the operator has chosen a data
// directory, so damage to that file is the more useful finding.
func (r *Recovery) explainMissingState(name string) error {
	if _, err := r.dir.RequireID(name); r.dir.Has(store.IDFile) && errors.Is(err, store.ErrDamaged) {
		return err
	}
	return fmt.Errorf("%s: %w", r.dir, ErrNoState)
}

func (r *Recovery) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.ID)
	c.Logger = hclog.NewNullLogger()
	c.NoLegacyTelemetry = true
	return c
}

// Run makes the node the only voter of a new cluster. The cluster keeps every entry that the node has, committed or not.
// Run returns its tables.
//
// The node gets a new server id, so that servers of the old cluster that come back cannot connect to it. After a crash
// during Run, the directory belongs either to the old cluster or to the new one.
func (r *Recovery) Run() ([]fsm.TableInfo, error) {
	noLog := slog.New(slog.DiscardHandler)
	if err := disk.RemoveObsolete(r.dir, r.report.Obsolete, noLog); err != nil {
		return nil, err
	}
	stores, err := store.Open(string(r.dir), store.Options{}, hclog.NewNullLogger(), noLog)
	if err != nil {
		return nil, err
	}
	tables, err := r.replaceConfiguration(stores)
	return tables, errors.Join(err, stores.Close())
}

// replaceConfiguration replaces the log with a snapshot in which this node, under a new id, is the only server.
func (r *Recovery) replaceConfiguration(stores *store.Stores) ([]fsm.TableInfo, error) {
	r.self.ID = raft.ServerID(store.NewServerID(nameOf(r.ID)))
	r.self.Suffrage = raft.Voter
	if err := errors.Join(
		os.RemoveAll(r.dir.Path(store.LeftMark)), os.RemoveAll(r.dir.Path(store.DiscardMark)), // an agent does not use data with these marks
		os.RemoveAll(r.dir.Path(store.ClusterFile)), r.dir.Write(store.RecoveredID, string(r.self.ID)),
	); err != nil {
		return nil, err
	}
	machine := fsm.New(fsm.Options{})
	_, transport := raft.NewInmemTransport("")
	err := raft.RecoverCluster(r.config(), raftfsm.New(machine), stores.Log, stores.Stable, stores.Snapshots, transport,
		raft.Configuration{Servers: []raft.Server{r.self}})
	if err = errors.Join(err, machine.Err()); err != nil {
		return nil, fmt.Errorf("recover %s: %w", r.dir, err)
	}
	return machine.State().Tables(), errors.Join(stores.Watermark.Raise(machine.State().Index), r.dir.Write(store.ReadyMark, "1"),
		r.dir.FinishRecovery(stores.Snapshots))
}

// Close unlocks the data directory.
func (r *Recovery) Close() error {
	r.lock.Release()
	return nil
}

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
