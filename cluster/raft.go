package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/event"
	"postraft/cluster/internal/logbridge"
	"postraft/cluster/internal/raftfsm"
	"postraft/cluster/peer"
	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

const (
	// enqueueTimeout is how long raft may take to accept a request. It takes long when the disk hangs. The timeout is
	// shorter than that of most writers, so that they learn that nothing has happened.
	enqueueTimeout = 2 * time.Second

	retryPause = 25 * time.Millisecond
)

// A raftNode is this node's server in the raft cluster. It adds to hashicorp/raft what the other parts of the node need.
type raftNode struct {
	*raft.Raft
	*nodeBase
	fsm       *fsm.FSM
	disk      *disk.Disk
	transport *transport
	transfers transferTimer
	snapshots *checkedSnapshots // set by start

	// reconfiguring is held while a server is added or removed. Raft's own guard for that needs the index of the configuration,
	// which GetConfiguration always reports as 0.
	reconfiguring wait.Lock

	leaderChanged func() // called by raft when this node hears another leader, or none any more

	mu            sync.Mutex         // guards the fields below
	leadership    context.Context    // of the current leader: it ends when the leader changes
	endLeadership context.CancelFunc // ends leadership
}

// start starts raft. The other fields must be set before.
func (r *raftNode) start() (err error) {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = raft.ServerID(r.id), logbridge.Raft(r.logger)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = r.cfg.HeartbeatTimeout, r.cfg.HeartbeatTimeout, r.cfg.leaderLease()
	c.SnapshotInterval = 30 * time.Second
	// Keep more entries than there are between two snapshots. If the newest snapshot is damaged, the older one and the log
	// suffice.
	c.TrailingLogs = 16384
	c.NoSnapshotRestoreOnStart = true // disk.Open has restored it
	c.ShutdownOnRemove, c.NoLegacyTelemetry = false, true
	r.leadership, r.endLeadership = context.WithCancel(r.ctx)
	log := r.disk.Log.ForRaft(r.restartAfterDamage)
	r.snapshots = &checkedSnapshots{SnapshotStore: r.disk.Snapshots, dir: r.disk.Dir, unreadableCh: make(chan struct{}, 1)}
	r.Raft, err = raft.NewRaft(c, raftfsm.New(r.fsm), log, r.disk.Stable, r.snapshots, r.transport)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	r.snapshots.raft.Store(r.Raft)
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, ok := o.Data.(raft.LeaderObservation); ok {
			r.mu.Lock()
			r.endLeadership()
			r.leadership, r.endLeadership = context.WithCancel(r.ctx)
			r.mu.Unlock()
			r.leaderChanged()
		}
		return false
	}))
	return nil
}

// rescueTimeout limits the snapshot of restartAfterDamage. If raft's main loop has found the damage, that snapshot never finishes.
const rescueTimeout = 10 * time.Second

// restartAfterDamage is called when raft has read a damaged log entry. The tables in memory may now be the only intact copy of that
// entry, so they are saved first. After the restart, the inspection of the data directory decides whether a repair is needed.
func (r *raftNode) restartAfterDamage(damage error) {
	restart := func() { r.fail(fmt.Errorf("%w: %w", damage, ErrRestart)) }
	timeout := time.AfterFunc(rescueTimeout, restart)
	defer timeout.Stop()
	if running := r.snapshots.raft.Load(); running != nil {
		if err := r.await(r.ctx, running.Snapshot()); err != nil {
			r.logger.Warn("cannot save the tables before the restart", "err", err)
		}
	}
	restart()
}

// minLogSize is the size below which limitLog leaves the log alone, in bytes.
const minLogSize = 32 << 20

// limitLog cuts the log when it is large beside the tables, because a start reads all of it. Raft itself only counts entries, and
// those of an import are a thousand times larger than others. The entries after the last snapshot but one stay.
//
// The disk space in ops/docs/limits.md follows from this rule, and from the limits of the history, which each snapshot contains.
func (r *raftNode) limitLog() {
	for usual := r.ReloadableConfig(); r.ctx.Err() == nil; wait.Sleep(r.ctx, 5*time.Second) {
		snapshots, err := r.disk.Snapshots.List()
		// The entries of an unfinished import do not count. Each snapshot would write all of it again, which takes quadratic time.
		if err != nil || r.disk.Log.Size()-r.fsm.StagedSize() < max(minLogSize, r.fsm.State().Size()/2) {
			continue
		}
		once := usual
		if len(snapshots) > 0 {
			once.TrailingLogs = r.LastIndex() - snapshots[0].Index + 1
		}
		err = errors.Join(r.ReloadConfig(once), r.await(r.ctx, r.Snapshot()), r.ReloadConfig(usual))
		r.logger.Debug("took a snapshot to compact the log", "err", err)
	}
}

// leader returns the server id of the current leader, "" if none is known, and its address in the form that peer.Port
// expects. leadership ends when the leader changes.
func (r *raftNode) leader() (id, address string, leadership context.Context) {
	r.mu.Lock()
	leadership = r.leadership
	r.mu.Unlock()
	known, server := r.LeaderWithID()
	address, _, _ = strings.Cut(string(known), "#")
	return string(server), address + "#" + string(server), leadership
}

// leaderID returns the server id of the current leader, "" if none is known.
func (r *raftNode) leaderID() string {
	_, id := r.LeaderWithID()
	return string(id)
}

func (r *raftNode) leads() bool { return r.State() == raft.Leader }

// backOff waits a moment before another attempt. It returns early when the leader changes, and fails when ctx or the node
// ends.
func (r *raftNode) backOff(ctx context.Context) error {
	_, _, leadership := r.leader()
	select {
	case <-leadership.Done():
	case <-time.After(retryPause):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if r.ctx.Err() != nil {
		return ErrClosed
	}
	return nil
}

func (r *raftNode) waitForLeader(ctx context.Context) error {
	for id, _, leadership := r.leader(); id == ""; id, _, leadership = r.leader() {
		select {
		case <-leadership.Done():
		case <-ctx.Done():
		}
		if err := cmp.Or(context.Cause(ctx), context.Cause(r.ctx)); err != nil {
			return err
		}
	}
	return nil
}

// isStalled reports whether raft waits for the disk while others may elect a leader. Raft's state and leader are then those from
// before the failure. A sole voter has no rival, and continues to lead.
func (r *raftNode) isStalled() bool {
	return r.disk.Err() != nil && !slices.Equal(r.voters(), []string{r.id})
}

// sinceContact returns the time since the last contact with a leader, 0 on the leader.
func (r *raftNode) sinceContact() time.Duration {
	switch {
	case !r.leads():
		return time.Since(r.LastContact())
	case r.isStalled():
		return r.disk.FailingFor()
	}
	return 0
}

// servers returns the servers of the newest configuration. The caller must not change the slice.
func (r *raftNode) servers() []raft.Server { return r.GetConfiguration().Configuration().Servers }

// serverIDs returns the ids of the servers in the newest configuration and these others, sorted by name, each once.
func (r *raftNode) serverIDs(others ...string) []string {
	ids := slices.Clone(others)
	for _, s := range r.servers() {
		ids = append(ids, string(s.ID))
	}
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(cmp.Compare(nameOf(a), nameOf(b)), cmp.Compare(a, b)) })
	return slices.Compact(ids)
}

// server returns the server with this id in the newest configuration, or else a nonvoter without an ID.
func (r *raftNode) server(id string) raft.Server {
	for _, s := range r.servers() {
		if string(s.ID) == id {
			return s
		}
	}
	return raft.Server{Suffrage: raft.Nonvoter}
}

// isServer reports whether the newest configuration has this id.
func (r *raftNode) isServer(id string) bool { return r.server(id).ID != "" }

// isVoter reports whether a server votes in the newest configuration.
func (r *raftNode) isVoter(id string) bool { return r.server(id).Suffrage == raft.Voter }

// voters returns the ids of the voters in the newest configuration, sorted.
func (r *raftNode) voters() []string {
	ids := consensus.Voters(r.servers())
	slices.Sort(ids)
	return ids
}

// formed reports whether this node belongs to a cluster: it has a raft configuration.
func (r *raftNode) formed() bool { return len(r.servers()) > 0 }

// await waits for the result of a request to raft, until ctx or the node ends. When raft shuts down, it may never answer.
// Then await leaves behind the goroutine that waits for the future.
func (r *raftNode) await(ctx context.Context, future raft.Future) error {
	answered := make(chan error, 1)
	go func() { answered <- future.Error() }()
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.ctx.Done():
		return raft.ErrRaftShutdown
	}
}

// awaitMainLoop waits until raft's main loop has finished what it is doing, or ctx or the node ends.
func (r *raftNode) awaitMainLoop(ctx context.Context) {
	// The main loop answers this request in every state, and writes nothing for it. The answer does not matter.
	r.await(ctx, r.VerifyLeader())
}

// lastApplied returns the newest entry in this node's tables.
func (r *raftNode) lastApplied() consensus.Position {
	s := r.fsm.State()
	if stamp, ok := r.disk.Log.Stamp(s.Index); ok && stamp.Term == s.Term {
		return consensus.Position{Index: s.Index, Term: s.Term, Checksum: stamp.Checksum[:]}
	}
	return consensus.Position{Index: s.Index, Term: s.Term} // a snapshot has replaced the entry
}

// propose appends a command to the log of this node, which must be the leader, and returns its position once it is
// committed. The error is peer.ErrNotDone if the command is certainly not in the log. With any other error it may be there.
func (r *raftNode) propose(ctx context.Context, command []byte) (consensus.Position, error) {
	future := r.Apply(command, enqueueTimeout)
	err := r.await(ctx, future)
	if stuck := r.transfers.add(err); stuck != nil {
		r.events.Add(event.TransferStuck)
		r.fail(stuck)
	}
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return consensus.Position{}, dict.WithKind(peer.ErrNotDone, err)
	}
	if err == nil {
		err, _ = future.Response().(error)
	}
	if err != nil {
		return consensus.Position{}, err
	}
	stamp, ok := r.disk.Log.Stamp(future.Index())
	if !ok {
		return consensus.Position{}, raft.ErrLogNotFound
	}
	return consensus.Position{Index: future.Index(), Term: stamp.Term}, nil
}

// waitApplied returns when this node has applied a committed entry. The leader tells a follower only with its next message,
// up to 50 ms later, that an entry is committed. So waitApplied tells this node's raft as soon as the entry is in its log.
func (r *raftNode) waitApplied(ctx context.Context, at consensus.Position) error {
	for r.fsm.State().Index < at.Index {
		last, added := r.disk.Log.Added()
		if last >= at.Index {
			r.notifyCommitted(at)
			return r.fsm.WaitIndex(ctx, at.Index)
		}
		select {
		case <-added:
		case <-time.After(retryPause): // check again: the entry may have arrived in a snapshot
		case <-ctx.Done():
			return fmt.Errorf("entry %d is committed but has not reached this node: %w", at.Index, context.Cause(ctx))
		}
	}
	return r.fsm.Err()
}

// notifyCommitted tells this node's raft that an entry in its log is committed, before the leader's next message does. The
// entries before it are committed too, by the Log Matching Property (raft paper, section 5.3).
func (r *raftNode) notifyCommitted(at consensus.Position) {
	term := r.CurrentTerm()
	address, leader := r.LeaderWithID()
	if leader == "" || string(leader) == r.id || r.CurrentTerm() != term {
		return // wait for the leader's message
	}
	r.transport.sendToRaft(&raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(address)},
		Term:      term, PrevLogEntry: at.Index, PrevLogTerm: at.Term, LeaderCommitIndex: at.Index,
	})
}
