package tables

// The reply to a change contains a Raft index, which clients use in two ways: they wait until other relays have applied it, and they
// pass it to undo. The index of the change itself serves both purposes.
//
// A request that changes nothing, such as the import of an unchanged file, has no such index. The node's newest index is good enough for
// waiting, but it may be another client's change, which an undo would then revert. So that reply gets the index of a log entry that has
// changed nothing.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
)

// replyIndex returns Result.ReplyIndex for a plan that has been carried out.
func (p *Plan) replyIndex(ctx context.Context) (uint64, error) {
	if p.result.Index != 0 {
		return p.result.Index, nil
	}
	state := p.node.FSM().State()
	if !endsWithChange(p.node.FSM().History(), state) {
		return state.Index, nil // This is the usual case, because a barrier has preceded the plan.
	}

	// Unlike a barrier, a command never shares its log entry with the writes of other clients.
	result, err := p.node.log().ApplyIf(ctx, fsm.WayUnknown, nil, &fsm.Write{})
	if err != nil {
		return 0, summarizedError{
			error: noChangeUnconfirmedError{cause: err},
			cause: "the cluster has not confirmed that the entries are already as requested",
		}
	}
	return result.Index, nil
}

// A noChangeUnconfirmedError says that the empty log entry for a reply could not be written.
type noChangeUnconfirmedError struct {
	cause error
}

func (e noChangeUnconfirmedError) Error() string {
	text := fmt.Sprintf("no entry had to be changed, but the cluster has not confirmed that (%v)", e.cause)
	if errors.Is(e.cause, clustererr.ErrNoLeader) {
		return text // The cause says "try again later" already.
	}
	return fmt.Sprintf("%s: %v", text, dict.ErrRetry)
}

// Unwrap returns dict.ErrRetry. Whatever the cause is, the request has changed nothing and can be repeated.
func (e noChangeUnconfirmedError) Unwrap() error {
	return dict.ErrRetry
}

// endsWithChange reports whether an undo might revert the newest log entry of a state. Postfix's writes to its caches cannot be undone.
func endsWithChange(history *fsm.History, state *fsm.State) bool {
	for _, name := range history.Names() {
		records, _ := history.Records(state, name)
		for _, record := range slices.Backward(records) {
			if record.Index != state.Index {
				break
			}
			if !record.ByCache() {
				return true
			}
		}
	}
	return false
}
