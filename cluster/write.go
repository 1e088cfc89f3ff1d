package cluster

// This file takes the writes of this node to the leader.
//
// Invariant: a write is applied at most once, and its caller is told that nothing has happened only if the write is certainly in
// no raft log. Whenever that is uncertain, the caller gets dict.ErrUnknownOutcome.
//
//  1. The caller adds its write to a queue of the node, and waits (queueWrite).
//  2. The queue's one sender takes a batch of writes from it, as one command, and gives the command a new ID (sendBatch).
//  3. The sender proposes the command to the leader, and waits until this node has applied it (propose).
//  4. If the effect is unknown, the sender proposes the same command again, perhaps to a new leader (proposeUntilKnown). That is
//     safe, because the state machine applies each ID only once.
//  5. The queue passes the outcome to the callers, which translate it into an error (errorOf).

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/writequeue"
	"postraft/cluster/peer"
	"postraft/dict"
	"postraft/fsm"
)

// queueWrite queues a write and waits for its outcome. It gives the write up when ctx or the node ends.
func (n *Node) queueWrite(ctx context.Context, queue *writequeue.Queue, w *writequeue.Write) (fsm.Result, error) {
	err := queue.Add(w)
	if errors.Is(err, writequeue.ErrNoTimeLeft) {
		return fsm.Result{}, noLeaderError(err)
	}
	if err != nil {
		return fsm.Result{}, err
	}
	select {
	case <-w.Ended():
	case <-ctx.Done():
		queue.GiveUp(w, context.Cause(ctx))
	case <-n.ctx.Done():
		queue.GiveUp(w, ErrClosed)
	}
	outcome := w.Outcome()
	return outcome.Result, errorOf(outcome)
}

// errorOf returns the error for the caller of a write. Every such error is a dict.ErrRetry, so that Postfix defers the message.
func errorOf(o writequeue.Outcome) error {
	switch o.State {
	case writequeue.Done:
		return nil
	case writequeue.Waiting:
		return noLeaderError(o.Cause)
	case writequeue.Refused:
		return refusedWriteError{cause: o.Cause}
	default:
		return &UnconfirmedWriteError{Cause: o.Cause}
	}
}

// An UnconfirmedWriteError says that a write may or may not have been applied.
type UnconfirmedWriteError struct {
	Cause error
}

func (e *UnconfirmedWriteError) Error() string {
	return fmt.Sprintf("%v: %v", dict.ErrUnknownOutcome, e.Cause)
}

// Unwrap returns dict.ErrUnknownOutcome. It hides the cause, which could make the caller believe that nothing has happened.
func (e *UnconfirmedWriteError) Unwrap() error {
	return dict.ErrUnknownOutcome
}

// A refusedWriteError says that the leader has rejected a write. It matches dict.ErrRetry, but leaves out its text "try again
// later", because trying again does not help until an operator has acted.
type refusedWriteError struct {
	cause error
}

func (e refusedWriteError) Error() string {
	return e.cause.Error()
}

func (e refusedWriteError) Unwrap() []error {
	return []error{e.cause, dict.ErrRetry}
}

// A sender sends the batches of a queue to the leader, one at a time.
type sender struct {
	nodeName string
	queue    *writequeue.Queue
	raft     *raftNode
	peers    *peers
	batchID  fsm.WriteID // of the current batch: the session of this sender, and the number of the batch
}

// newSender returns the sender of a queue. Its session is random, so that no ID from before a restart is used again.
func newSender(n *Node, queue *writequeue.Queue) *sender {
	s := &sender{nodeName: n.cfg.Name, queue: queue, raft: n.raft, peers: n.peers}
	rand.Read(s.batchID.Session[:])
	return s
}

// run sends batches until ctx ends, which must be the context of the node.
func (s *sender) run(ctx context.Context) {
	for {
		if err := s.queue.WaitForBatch(ctx); err != nil {
			return
		}
		// Without a leader the writes stay Waiting, so a caller that gives up meanwhile knows that nothing has happened.
		if err := s.raft.waitForLeader(ctx); err != nil {
			return
		}
		outcome := s.sendBatch(ctx)
		if ctx.Err() != nil {
			return // The node has ended, so all callers give up.
		}
		s.queue.EndBatch(outcome)
		if outcome.State != writequeue.Done {
			s.raft.backOff(ctx)
		}
	}
}

// sendBatch begins the next batch, and tries to have it applied until its deadline.
func (s *sender) sendBatch(ctx context.Context) writequeue.Outcome {
	command, deadline := s.queue.BeginBatch()
	s.batchID.Seq++
	command.ID = s.batchID
	command.Origin.Node = s.nodeName

	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return s.proposeUntilKnown(ctx, fsm.EncodeCommand(&command))
}

// proposeUntilKnown proposes the command of the current batch until its effect is known. If it has to stop earlier, the state of
// the outcome is Sent.
func (s *sender) proposeUntilKnown(ctx context.Context, command []byte) writequeue.Outcome {
	state := writequeue.Waiting
	for {
		result, err := s.propose(ctx, command)
		state = stateAfter(state, err)
		outcome := writequeue.Outcome{State: state, Result: result, Cause: err}
		if state != writequeue.Sent {
			return outcome
		}
		if errors.Is(err, peer.ErrRefused) {
			return outcome // The leader would refuse further proposals too, and they would delay the next batch.
		}
		if err := s.raft.backOff(ctx); err != nil {
			return outcome
		}
	}
}

// stateAfter returns the state of a batch after a proposal that has ended with err. previous is the state that its earlier
// proposals have left, or Waiting if there were none.
func stateAfter(previous writequeue.State, err error) writequeue.State {
	switch {
	case err == nil:
		return writequeue.Done
	case previous == writequeue.Sent: // Whatever this leader says, an earlier proposal may be in a log.
		return writequeue.Sent
	case errors.Is(err, peer.ErrNotDone): // The node that was asked is not the leader, or was not reached.
		return writequeue.Waiting
	case errors.Is(err, peer.ErrRefused): // For example, the version of a server is too old for the command.
		return writequeue.Refused
	default: // The connection broke, the time ran out, or the leader was deposed.
		return writequeue.Sent
	}
}

// propose makes one proposal of the current batch, and returns the result that this node's state machine has for it.
func (s *sender) propose(ctx context.Context, command []byte) (fsm.Result, error) {
	entry, err := s.commitAndWait(ctx, command)

	// The state machine is asked even after an error: the command may have been applied although the leader's answer was lost.
	if result, applied := s.raft.fsm.Outcome(s.batchID); applied {
		return result, nil
	}
	if err != nil {
		return fsm.Result{}, err
	}
	return fsm.Result{}, fmt.Errorf("the state machine has no result for entry %d", entry.Index)
}

// commitAndWait has the leader commit a command, and waits until this node has applied the log entry that it returns.
func (s *sender) commitAndWait(ctx context.Context, command []byte) (consensus.Position, error) {
	answer, err := s.peers.askLeader(ctx, askPropose, command)
	if err != nil {
		return consensus.Position{}, err
	}
	var entry consensus.Position
	if err := json.Unmarshal(answer, &entry); err != nil {
		return consensus.Position{}, err
	}
	return entry, s.raft.waitApplied(ctx, entry)
}
