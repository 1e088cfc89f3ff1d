package tables

import (
	"context"
	"errors"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
	"postraft/ops/tables/opresult"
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
		return &opresult.Refusal{Reason: opresult.ErrUpgradeNeeded, Text: err.Error()}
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
	p.result.setIndex(result.Index)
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
