package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/peer"
	"postraft/dict"
	"postraft/fsm"
)

// This file decides what becomes of a write. Callers put their writes into the node's writeQueue. The node's one sender takes a
// batch of them and proposes it to the leader, as one command. All writes of a batch share its state:
//
//	waiting ──> sent ──> done      this node has applied the batch
//	            sent ──> refused   the leader has rejected it
//	            sent ──> waiting   the proposal certainly had no effect
//	            sent ──> sent      the effect is unknown: the sender proposes the same batch again
//
// Done and refused are final. A caller can also give up while its write is waiting or sent. The state then says whether the write
// can still happen.

// A writeState says how far a write has come.
type writeState int

const (
	writeWaiting writeState = iota // the write is in no log; if its caller gives up, it is dropped and never happens
	writeSent                      // a leader may have the write in its log; it may happen even if its caller gives up
	writeRefused                   // the write is in no log, and the leader will not take it until an operator acts
	writeDone                      // this node has applied the write
)

// stateAfter returns the state of a batch after a proposal that has ended with err. repeated says that an earlier proposal of the
// same batch has ended in writeSent.
func stateAfter(err error, repeated bool) writeState {
	switch {
	case err == nil:
		return writeDone
	case repeated: // whatever this leader says, the earlier proposal may be in a log
		return writeSent
	case errors.Is(err, peer.ErrNotDone): // certainly no effect: the node that was asked does not lead, or was not reached
		return writeWaiting
	case errors.Is(err, peer.ErrRefused): // for example, a server's version is too old for the command
		return writeRefused
	}
	return writeSent // the connection broke, the time ran out, or the leader was deposed
}

// An outcome is where a write or a batch stands.
type outcome struct {
	state  writeState
	result fsm.Result // only for writeDone
	cause  error      // why the state is not writeDone
}

// err returns the error for the caller of a write that ends with this outcome.
func (o outcome) err() error {
	switch o.state {
	case writeWaiting:
		return fmt.Errorf("%w: %w", ErrNoLeader, o.cause)
	case writeSent: // the cause is not wrapped: it must not make the caller believe that nothing has happened
		return fmt.Errorf("%w: %v", dict.ErrUnknownOutcome, o.cause)
	case writeRefused: // ErrRetry makes Postfix defer the mail; %.0w hides its text "try again later", as an operator must act
		return fmt.Errorf("%w%.0w", o.cause, dict.ErrRetry)
	}
	return nil
}

// A sender sends the batches of a queue to the leader, one at a time.
type sender struct {
	nodeName string
	queue    *writeQueue
	raft     *raftNode
	peers    *peers
	batchID  fsm.WriteID // of the latest batch: a random session for each start, and a number; each id is applied once
}

// run sends batches until ctx ends.
func (s *sender) run(ctx context.Context) {
	for s.queue.waitForBatch(ctx) == nil && s.raft.waitForLeader(ctx) == nil {
		command, deadline := s.queue.beginBatch() // its writes are writeSent from here on; an empty batch tests the leader
		s.batchID.Seq++
		command.ID, command.Origin.Node = s.batchID, s.nodeName
		batchCtx, cancel := context.WithDeadline(ctx, deadline)
		o := s.send(batchCtx, fsm.EncodeCommand(&command))
		cancel()
		if ctx.Err() != nil {
			return // the node ends, and all callers give up
		}
		s.queue.endBatch(o) // answers the callers; with writeWaiting, their writes stay in the queue
		if o.state != writeDone {
			s.raft.backOff(ctx)
		}
	}
}

// send proposes a command. While the command may or may not be in a log, send proposes it again, perhaps to a new leader.
func (s *sender) send(ctx context.Context, command []byte) outcome {
	for repeated := false; ; repeated = true {
		result, err := s.propose(ctx, command)
		o := outcome{stateAfter(err, repeated), result, err}
		// A refused repetition stays writeSent. It ends all the same: more attempts would only block the next batch.
		if o.state != writeSent || errors.Is(err, peer.ErrRefused) {
			return o
		}
		if s.raft.backOff(ctx) != nil { // the time has run out
			return o
		}
	}
}

// propose has the present leader commit the command of the latest batch, and waits until this node has applied it.
func (s *sender) propose(ctx context.Context, command []byte) (fsm.Result, error) {
	var entry consensus.Position
	answer, err := s.peers.askLeader(ctx, askPropose, command)
	if err == nil {
		err = json.Unmarshal(answer, &entry)
	}
	if err == nil {
		err = s.raft.waitApplied(ctx, entry) // fails only if ctx or the node ends
	}
	if result, applied := s.raft.fsm.Outcome(s.batchID); applied { // also after an error, such as a lost answer
		return result, nil
	}
	if err == nil {
		err = fmt.Errorf("the state machine has no result for entry %d", entry.Index)
	}
	return fsm.Result{}, err
}
