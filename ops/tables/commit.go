package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
)

// log returns the way into the raft log for the caller of the node.
func (n Node) log() commit.Log {
	return commit.Log{Node: n.Node, Token: n.Token, User: n.User}
}

// commit replicates the plan. It returns fsm.ErrConflict if the plan is outdated.
func (p *Plan) commit(ctx context.Context) error {
	change := &commit.Change{
		Log:          p.node.log(),
		Memory:       p.node.Memory,
		State:        p.state,
		Now:          p.now,
		Way:          p.way,
		Dependencies: p.dependencies,
		Bases:        p.bases,
		Command:      p.command,
		DropsOthers:  p.dropsOthers,
		Forced:       p.Forced,
		IsContended:  p.attempt == afterConflict,
		OnRelease:    p.releaseEntries,
	}
	for _, table := range p.Tables {
		change.Tables = append(change.Tables, &table.payload)
	}

	result, err := change.Send(ctx)
	if result.Status == fsm.TooMuch {
		// The state machine has enforced max-removal on an import. err says so too, but cannot name the table and the remedy.
		return removalLimitError(p.result.Import.Table, result.Text, nil)
	}
	if _, needsUpgrade := errors.AsType[*commit.UpgradeError](err); needsUpgrade {
		return &Refusal{Reason: ErrUpgradeNeeded, Text: err.Error()}
	}
	if _, changesSettings := p.command.(*fsm.Set); changesSettings && errors.Is(err, dict.ErrFull) {
		return cacheTooLargeError(p.node.TableMemory())
	}
	if err != nil {
		return err
	}
	p.recordCommit(result)
	return nil
}

// recordCommit completes the result of the plan with what only the state machine knows.
func (p *Plan) recordCommit(result fsm.Result) {
	if len(p.Tables) == 0 {
		return // Only bases were stored, so there is no change that an index could name.
	}
	// The result of each kind of operation repeats the index.
	p.result.Index = result.Index
	p.result.Replaced.Index = result.Index
	p.result.Undone.Index = result.Index
	p.result.Applied.Index = result.Index
	p.result.Import.Version = result.Index

	// An unconditional import may have replaced a newer version than it was planned for.
	if result.PreviousVersion != 0 {
		p.result.Import.Was = result.PreviousVersion
	}
	// Another writer may have deleted the key since the plan was made.
	if slices.Contains(result.Ops, fsm.OpAbsent) {
		p.result.Found = false
		p.result.Changed = false
	}
}

// releaseEntries lets go of the new entries. The plan cannot be inspected afterwards.
func (p *Plan) releaseEntries() {
	for _, table := range p.Tables {
		table.changes = changeset.None
	}
	if p.onRelease != nil {
		p.onRelease()
	}
}

// The reply to a change contains a Raft index, which clients use in two ways: they wait until other relays have applied it, and they
// pass it to undo. The index of the change itself serves both purposes.
//
// A request that changes nothing, such as the import of an unchanged file, has no such index. The node's newest index is good enough for
// waiting, but it may be another client's change, which an undo would then revert. So that reply gets the index of a log entry that has
// changed nothing.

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
			error: fmt.Errorf("no entry had to be changed, but the cluster has not confirmed that (%v): %w", err, dict.ErrRetry),
			cause: "the cluster has not confirmed that the entries are already as requested",
		}
	}
	return result.Index, nil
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
