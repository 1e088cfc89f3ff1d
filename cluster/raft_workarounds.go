package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/event"
	"postraft/dict/base/wait"
)

// This file works around faults of hashicorp/raft. Each workaround can be deleted when raft has fixed the fault.

// maxRPCsInFlight is how many messages to one follower may be unanswered. More than one means pipelining, which can
// deadlock (issues 611 and 612).
const maxRPCsInFlight = 1

// SetHeartbeatHandler implements raft.Transport. It does nothing, which the interface allows. The handler would change
// raft's term and state from another goroutine than raft's main loop (issue 695).
func (*transport) SetHeartbeatHandler(func(raft.RPC)) {}

// limitCommit lowers the commit index in a message to the last entry that the message vouches for (raft paper, figure 2,
// AppendEntries, rule 5). Raft 1.8 lowers it only to the end of the follower's log. It would then apply entries that a former
// leader has left there, in place of the committed ones.
func limitCommit(m *raft.AppendEntriesRequest) {
	m.LeaderCommitIndex = min(m.LeaderCommitIndex, m.PrevLogEntry+uint64(len(m.Entries)))
}

// admitCandidate lets raft judge a candidate by its term and log alone, if this node's configuration may be outdated (raft
// dissertation, section 4.1). Raft refuses every candidate that is not a voter in that configuration. A node that was down while
// voters were added would never vote for them, even if they need its vote.
//
// Raft uses the id in the header only for that check, and an empty id in a pre-vote does not pass it. So the id is replaced by
// that of a known voter. The vote itself is recorded under the header's address, which contains the real id.
//
// Only a candidate whose log is newer than this node's can know a newer configuration. All others remain subject to raft's
// check, so a removed server cannot raise the term of a node that knows of the removal.
func (t *transport) admitCandidate(header *raft.RPCHeader, candidateLast consensus.Position) {
	voters := t.raft.voters()
	if len(voters) == 0 || slices.Contains(voters, string(header.ID)) {
		return
	}
	if candidateLast.IsNewerThan(t.raft.lastEntry()) {
		header.ID = []byte(voters[0])
	}
}

// lastEntry returns the position of the last entry in this node's log or snapshot.
func (r *raftNode) lastEntry() consensus.Position {
	index := r.LastIndex()
	if stamp, ok := r.disk.Log.Stamp(index); ok {
		return consensus.Position{Index: index, Term: stamp.Term}
	}
	term, _ := strconv.ParseUint(r.Stats()["last_snapshot_term"], 10, 64) // Raft has formatted the number.
	return consensus.Position{Index: index, Term: term}
}

// maxMessageBytes limits the entries in one message. A message must arrive within the transport's timeout, or raft sends it
// again from the beginning. 256 KiB arrive in time even at 0.2 Mbit/s. A larger entry is sent alone.
const maxMessageBytes = 256 << 10

// truncateEntries removes the entries that exceed maxMessageBytes. Raft reads from the same request which entries were
// sent, and sends the others in the next message.
func truncateEntries(m *raft.AppendEntriesRequest) (keptBytes int) {
	for i, e := range m.Entries {
		if keptBytes+len(e.Data) > maxMessageBytes && i > 0 {
			m.Entries = m.Entries[:i]
			break
		}
		keptBytes += len(e.Data)
	}
	return keptBytes
}

// sendEntries sends a failed message again before it reports an error to raft. Raft itself
// doubles its pause after each error, up to ten seconds, and does not notice that a follower is back. A restarted node
// would wait that long for new entries.
func (t *transport) sendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if t.raft.CurrentTerm() != args.Term { // a new leader may have changed the log while raft made the message
		return raft.ErrLeadershipLost
	}
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 250*time.Millisecond) {
		*resp = raft.AppendEntriesResponse{}
		err := t.NetworkTransport.AppendEntries(id, target, args, resp)
		if err == nil || !t.shouldResend(id, args) {
			return err
		}
		wait.Sleep(t.raft.ctx, pause)
	}
}

// shouldResend reports whether to send a failed message again. Heartbeats are not sent again: raft sends the next one soon,
// and uses errors to notice a lost follower.
func (t *transport) shouldResend(id raft.ServerID, m *raft.AppendEntriesRequest) bool {
	return !isHeartbeat(m) && t.raft.ctx.Err() == nil && t.raft.disk.Err() == nil && t.raft.isServer(string(id)) &&
		t.raft.leads() && t.raft.CurrentTerm() == m.Term
}

func isHeartbeat(m *raft.AppendEntriesRequest) bool {
	return m.PrevLogEntry == 0 && m.LeaderCommitIndex == 0 && len(m.Entries) == 0
}

// An addressChange holds up the goroutine of raft that replicates to one server.
type addressChange struct {
	id   raft.ServerID
	held chan struct{} // waitForChange takes a value to say that it waits; closed after the change
}

// changeAddress gives a server another address; a voter stays a voter. The caller must hold raftNode.reconfiguring.
//
// Raft's main loop overwrites its record of the server. The replicating goroutine reads that record without a lock, just after
// AppendEntries has returned (issue 681). Therefore AppendEntries does not return during the change.
func (t *transport) changeAddress(ctx context.Context, id raft.ServerID, address raft.ServerAddress) raft.Future {
	c := &addressChange{id, make(chan struct{})}
	t.changing.Store(c)
	defer close(c.held)
	select { // the goroutine may have returned a moment ago
	case c.held <- struct{}{}:
	case <-time.After(100 * time.Millisecond):
	}
	committed := t.raft.AddNonvoter(id, address, 0, enqueueTimeout)
	t.raft.awaitMainLoop(ctx) // The main loop writes the address.
	return committed
}

// waitForChange returns when the address of a server is not being changed.
func (t *transport) waitForChange(id raft.ServerID) {
	if c := t.changing.Load(); c != nil && c.id == id {
		for range c.held {
		}
	}
}

// acceptAfterSnapshot lets raft accept entries that follow this node's snapshot. Raft looks for the entry before them only in the
// log, unless that is empty. After a lost answer it would reject the repeated message, and get the snapshot again and again.
func (t *transport) acceptAfterSnapshot(m *raft.AppendEntriesRequest) {
	_, inLog := t.raft.disk.Log.Stamp(m.PrevLogEntry)
	if !inLog && m.PrevLogEntry > 0 && t.raft.snapshotEndsWith(m.PrevLogEntry, m.PrevLogTerm) {
		m.PrevLogEntry = 0
	}
}

func (r *raftNode) snapshotEndsWith(index, term uint64) bool {
	s := r.Stats()
	return s["last_snapshot_index"] == fmt.Sprint(index) && s["last_snapshot_term"] == fmt.Sprint(term)
}

// hasEntriesOf reports whether this node has all entries of the present leader's snapshot already. Raft would install that snapshot
// and delete the entries after it, against figure 13, rule 6 of the raft paper.
func (r *raftNode) hasEntriesOf(m *raft.InstallSnapshotRequest) bool {
	has := r.snapshotEndsWith(m.LastLogIndex, m.LastLogTerm)
	if stamp, inLog := r.disk.Log.Stamp(m.LastLogIndex); inLog { // after a crash, a conflicting log can stand beside the snapshot
		has = stamp.Term == m.LastLogTerm
	}
	return has && m.Term == r.CurrentTerm()
}

// installSnapshot passes a snapshot to raft, and waits for the answer. Raft deletes the log, but remembers where the log ended.
// If that is after the snapshot, raft would need one snapshot after the other (issue 697). A restart prevents that.
func (t *transport) installSnapshot(r raft.RPC, m *raft.InstallSnapshotRequest) {
	if t.raft.hasEntriesOf(m) {
		_, err := io.Copy(io.Discard, r.Reader)
		r.Respond(&raft.InstallSnapshotResponse{Term: m.Term, Success: true}, err)
		return
	}
	answered := make(chan raft.RPCResponse, 1)
	t.pass(raft.RPC{Command: r.Command, Reader: r.Reader, RespChan: answered})
	select {
	case a := <-answered:
		r.RespChan <- a
		if done, ok := a.Response.(*raft.InstallSnapshotResponse); ok && done.Success && t.raft.LastIndex() > m.LastLogIndex {
			t.raft.events.Add(event.SnapshotLoop)
			t.raft.fail(fmt.Errorf("a snapshot has replaced a longer log: %w", ErrRestart))
		}
	case <-t.raft.ctx.Done():
	}
}

// stuckTransferAfter is how long a leadership transfer may refuse writes before it counts as stuck.
const stuckTransferAfter = 10 * time.Second

// A transferTimer measures how long raft has refused writes because of a leadership transfer. Raft can leave the mark of a
// transfer in place for ever, and refuse every write (issue 696). A restart ends that.
type transferTimer struct {
	mu    sync.Mutex
	since time.Time // when the first write was refused; zero if the latest one was not
}

// add takes the result of a write from raft. It returns an ErrRestart if a transfer is stuck.
func (t *transferTimer) add(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !errors.Is(err, raft.ErrLeadershipTransferInProgress):
		t.since = time.Time{}
	case t.since.IsZero():
		t.since = time.Now()
	case time.Since(t.since) > stuckTransferAfter:
		return fmt.Errorf("a leadership transfer did not finish within %v: %w", stuckTransferAfter, ErrRestart)
	}
	return nil
}
