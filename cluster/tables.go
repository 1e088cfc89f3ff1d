package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/freshness"
	"postraft/cluster/internal/writequeue"
	"postraft/dict"
	"postraft/fsm"
)

// This file has the methods with which other packages read and change the tables of a node.

const (
	writeTimeout = 10 * time.Second // for writes whose caller sets no deadline
	opOverhead   = 64               // estimated memory of a waiting op, without key and value
)

// ErrStale says that lookups are deferred because of max-staleness.
var ErrStale = fmt.Errorf("node has had no contact with a leader for longer than max-staleness: %w", dict.ErrRetry)

// ErrCannotCatchUp says that other nodes have newer tables, but that no leader reaches this node. That can last as long as a fault of
// the network.
var ErrCannotCatchUp = freshness.ErrCannotCatchUp

// CheckServing returns an error while this node must not answer lookups in a table. An empty name means the tables without a
// max-staleness of their own.
func (n *Node) CheckServing(table string) error {
	return n.checkServing(n.maxStaleness(table))
}

// checkServing is CheckServing for a given limit of staleness, where 0 means no limit.
func (n *Node) checkServing(limit time.Duration) error {
	err := n.lookups.view.Load().Check(n.lookups.now())
	if err != nil && !errors.Is(err, ErrCannotCatchUp) {
		return err
	}
	if limit > 0 && n.raft.sinceContact() > limit {
		return ErrStale
	}
	return err
}

// CheckServingStale is CheckServing for a caller that copes with stale tables, of which Outage tells it. A node that is behind may
// answer such a caller, provided that its tables were once complete, and current within max-staleness.
func (n *Node) CheckServingStale(table string) error {
	return n.checkServingStale(n.maxStaleness(table))
}

// CheckServingCache is like CheckServingStale, but ignores the max_staleness of the node. Only that of the table applies.
//
// It is for the caches of Postfix, such as that of postscreen(8), where an outdated answer does no harm.
func (n *Node) CheckServingCache(name string) error {
	var limit time.Duration
	if table, exists := n.fsm.State().Table(name); exists {
		limit = table.Settings.MaxStaleness
	}
	return n.checkServingStale(limit)
}

func (n *Node) checkServingStale(limit time.Duration) error {
	err := n.checkServing(limit)
	if !errors.Is(err, freshness.ErrBehind) {
		return err
	}
	currentAt := n.lookups.view.Load().CurrentAt() // 0 after a start, when the age of the tables is unknown
	if limit > 0 && (currentAt == 0 || n.uptime()-currentAt > limit) {
		return err
	}
	return nil
}

// maxStaleness returns the stricter one of the node's and the table's limit, or 0 if neither has one.
func (n *Node) maxStaleness(name string) time.Duration {
	limit := n.cfg.MaxStaleness
	table, exists := n.fsm.State().Table(name)
	if exists && table.Settings.MaxStaleness > 0 && (limit == 0 || table.Settings.MaxStaleness < limit) {
		return table.Settings.MaxStaleness
	}
	return limit
}

// CheckComplete returns an error if a key that this node's tables lack may well exist. Callers of CheckServing must call it before
// they answer "not found" or list a table.
func (n *Node) CheckComplete() error {
	if n.lookups.isKnownBehind() {
		return freshness.ErrBehind
	}
	if n.isLockedOut() {
		return errLockedOut
	}
	return nil
}

// isLockedOut reports whether the cluster continues without this node, because it refuses the node's secret or certificate.
func (n *Node) isLockedOut() bool {
	refusal := n.survey.activeRefusal()
	return refusal != nil && refusal.LockedOut
}

// An Outage is a period in which a node has no proof that the changes of the cluster reach it, so that all its tables are stale.
type Outage struct {
	Reason string    // a clause, such as "this node has no contact with a leader"
	Since  time.Time // when the tables were last known to be current, or else when the node was opened
}

// Outage returns the outage in which this node is, if any. A proof outlasts an ordinary election, so that is none. Without an
// outage, the call costs one reading of the clock.
func (n *Node) Outage() (Outage, bool) {
	view := n.lookups.view.Load()
	now := freshness.Moment{Clock: n.uptime(), Applied: n.fsm.State().Index}
	if !view.IsStale(now) && !n.isLockedOut() {
		return Outage{}, false
	}

	outage := Outage{Since: n.openedAt.Add(view.CurrentAt())}
	switch {
	case n.disk.Err() != nil:
		outage.Reason = "this node cannot write to its disk"
	case n.survey.activeRefusal() != nil:
		outage.Reason = "the secret or certificate of this node does not match that of other nodes"
	case n.raft.leaderID() != "":
		outage.Reason = "this node has not caught up with the leader"
	default:
		outage.Reason = "this node has no contact with a leader"
	}
	return outage, true
}

// Outages returns a number that grows whenever an outage begins. It is at least 1, because a node starts in an outage. A caller that
// compares it with an earlier result also notices an outage that has ended in between.
func (n *Node) Outages() uint64 {
	return n.lookups.view.Load().Outages()
}

// WaitReady returns when this node answers lookups.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.lookups.received:
	case <-ctx.Done():
	case <-n.ctx.Done():
	}
	for why := n.CheckServing(""); why != nil; why = n.CheckServing("") {
		if err := n.raft.backOff(ctx); err != nil {
			return fmt.Errorf("%w (stopped waiting: %w)", why, err)
		}
	}
	return nil
}

// State returns a consistent view of all tables. It fails if some lookup would fail.
func (n *Node) State() (*fsm.State, error) {
	if err := n.CheckServing(""); err != nil {
		return nil, err
	}
	if err := n.CheckComplete(); err != nil {
		return nil, err
	}
	s := n.fsm.State()
	if s.HasUncommittedTail() {
		return nil, fmt.Errorf("the newest entries of this node's log may be uncommitted: %w", dict.ErrRetry)
	}
	return s, nil
}

// FSM returns the state machine, even while lookups must not be answered.
func (n *Node) FSM() *fsm.FSM { return n.fsm }

// Barrier makes an empty write. When it returns nil, this node has applied every write that any node answered before the call.
func (n *Node) Barrier(ctx context.Context) error {
	_, err := n.write(ctx, n.queue, &writequeue.Write{})
	if errors.Is(err, dict.ErrUnknownOutcome) {
		return fmt.Errorf("%w: the leader did not respond in time", ErrNoLeader)
	}
	return err
}

// IsCatchingUp reports whether this node has received entries from other nodes' writes that it has not applied yet. It is a cheap
// hint that a Barrier is worth its cost. It is false while this node's own writes are under way.
func (n *Node) IsCatchingUp() bool {
	queued, _ := n.queue.Load()
	queuedForCaches, _ := n.cacheQueue.Load()
	return queued+queuedForCaches == 0 && n.raft.LastIndex() > n.fsm.State().Index
}

// Write updates or deletes one entry. It returns the result once this node has applied the change. The caller may reuse the
// key and the value after Write has returned.
func (n *Node) Write(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	op.Key, op.Value = bytes.Clone(op.Key), bytes.Clone(op.Value) // the batch may outlive a caller that gives up
	return n.write(ctx, n.queue, &writequeue.Write{Ops: []fsm.Op{op}, Bytes: len(op.Table) + len(op.Key) + len(op.Value) + opOverhead})
}

// Apply sends a command to the leader. It returns the result once this node has applied the command.
func (n *Node) Apply(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return n.write(ctx, n.queue, &writequeue.Write{Command: c, Bytes: c.Size()})
}

// ApplyCache is like Apply, for a command on behalf of Postfix's caches. These commands have a queue of their own, so an operator's change
// never waits for their round trips to the leader. Anybody on the Internet can cause a flood of them.
//
// Once a call has succeeded, the commands of earlier calls cannot take effect any more, even if their outcome was unknown.
func (n *Node) ApplyCache(ctx context.Context, body fsm.Body) (fsm.Result, error) {
	command := &fsm.Command{Origin: fsm.Origin{Way: fsm.WayProxywrite}, Body: body}
	return n.write(ctx, n.cacheQueue, &writequeue.Write{Command: command, Bytes: command.Size()})
}

func (n *Node) write(ctx context.Context, queue *writequeue.Queue, w *writequeue.Write) (fsm.Result, error) {
	if err := n.checkWrite(w); err != nil {
		return fsm.Result{}, err
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, writeTimeout)
		defer cancel()
	}
	w.Deadline, _ = ctx.Deadline()
	result, err := n.queueWrite(ctx, queue, w)
	if errors.Is(err, ErrNoLeader) {
		if disk := n.disk.Err(); disk != nil { // the reason why this node does not lead
			err = fmt.Errorf("%w: %w", err, disk)
		}
	}
	return result, err
}

// checkWrite returns an error if the result of a write would come from wrong tables, or if the write would make the tables exceed
// their limit. Any node can check the limit, because all nodes have the same tables.
func (n *Node) checkWrite(w *writequeue.Write) error {
	if n.lookups.tables() == freshness.Diverged {
		return freshness.ErrDiverged
	}
	var body fsm.Body = &fsm.Write{Ops: w.Ops}
	if w.Command != nil {
		body = w.Command.Body
	}
	queued, _ := n.queue.Load()
	if m := n.TableMemory(); m.Limit > 0 && !n.fsm.Fits(body, int64(queued), m.Limit) {
		return &FullError{Memory: m, Needed: n.fsm.Growth(body)}
	}
	return nil
}

// WriteWithin returns how long a write that begins now may take, for a client that waits no longer than limit. 0 means that the
// write would be in vain. Some clients have a single thread and many writes, and wait for each. So while no write of this node
// succeeds, they wait no longer than limit in all.
func (n *Node) WriteWithin(limit time.Duration) time.Duration {
	if _, stalledSince := n.queue.Load(); !stalledSince.IsZero() {
		return max(0, limit-time.Since(stalledSince))
	}
	return limit
}

// TableMemory is how much memory the tables use, and how much they may use.
type TableMemory struct {
	Taken int64  // bytes in use, as fsm.State.Size counts them
	Limit int64  // bytes: the lowest MaxTableBytes of all voters that this node knows; 0 means no limit
	Node  string // name of the node with that limit
}

func (m TableMemory) String() string {
	const mb = 1 << 20
	return fmt.Sprintf("they use %.1f MB of memory, and max_table_bytes on %s is %.1f MB", float64(m.Taken)/mb, m.Node,
		float64(m.Limit)/mb)
}

// TableMemory returns how much memory the tables use, and how much they may use.
func (n *Node) TableMemory() TableMemory {
	m := TableMemory{Taken: n.fsm.State().Size()}
	for _, s := range n.raft.servers() {
		member, _ := n.members.Member(string(s.ID))
		if limit := member.MaxBytes; s.Suffrage == raft.Voter && limit > 0 && (limit < m.Limit || m.Limit == 0) {
			m.Limit, m.Node = limit, nameOf(member.ID)
		}
	}
	return m
}
