// Package writequeue collects the writes of a node into batches, and tracks how far each write has come.
//
// Any number of callers add writes and wait for them. One sender takes a batch at a time, has the leader commit it as one command,
// and reports the outcome. This package sends nothing itself.
//
// Invariant: a write in the state Waiting or Refused is in no raft log. Only then may its caller be told that nothing has happened.
//
//	Waiting ──> Sent ──> Done      this node has applied the batch
//	            Sent ──> Refused   the leader has rejected the batch
//	            Sent ──> Waiting   the batch certainly had no effect, so the write joins a later batch
//
// A write can also end while it is Waiting or Sent: its caller gives up, or the sender never learns the effect of the batch.
package writequeue

import (
	"time"

	"postraft/fsm"
)

// A State says how far a write or a batch has come.
type State int

// The package comment shows the transitions between these states.
const (
	Waiting State = iota // the write is in no log; if its caller gives up, it never happens
	Sent                 // a leader may have the write in its log; it may happen even if its caller gives up
	Refused              // the write is in no log, and the leader will not take it until an operator acts
	Done                 // this node has applied the write
)

// An Outcome is the state of a write or a batch, with its result or the reason why it has none.
type Outcome struct {
	State  State
	Result fsm.Result // only for Done
	Cause  error      // why the state is not Done
}

// A Write is one caller's change. It has a Command, or Ops, or neither if the caller only needs a round trip through the log.
// The caller sets the exported fields before Queue.Add, and must not change them afterwards.
type Write struct {
	Command  *fsm.Command // becomes a batch of its own
	Ops      []fsm.Op     // share a batch with the ops of other writes
	Bytes    int          // estimated memory of the Command or the Ops
	Deadline time.Time    // when the caller will give up

	added   time.Time
	firstOp int           // index of Ops[0] among the ops of the batch
	outcome Outcome       // guarded by Queue.mu while the write is in the queue
	ended   chan struct{} // closed when Queue.EndBatch takes the write out of the queue
}

// Ended returns a channel that is closed when the sender has finished with the write. It is valid after Queue.Add.
func (w *Write) Ended() <-chan struct{} {
	return w.ended
}

// Outcome returns how the write has ended. It may be called once Ended is closed, or after Queue.GiveUp.
func (w *Write) Outcome() Outcome {
	return w.outcome
}

// end gives the write its share of the outcome of its batch, and wakes its caller.
func (w *Write) end(batch Outcome) {
	w.outcome = batch
	if batch.State == Done && w.Command == nil && batch.Result.Status == fsm.Applied {
		w.outcome.Result.Ops = batch.Result.Ops[w.firstOp : w.firstOp+len(w.Ops)]
	}
	close(w.ended)
}
