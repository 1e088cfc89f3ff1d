package tables

import (
	"context"
	"errors"
	"fmt"

	"postraft/cluster"
	"postraft/fsm"
)

// This file sends a plan to the state machine, in the form that form.go chooses.
//
// Invariant: of all the log entries that a commit sends, only the last one changes a table. So a plan that a cluster with older nodes
// has refused can be sent again in an older form.

// commit replicates the plan. It returns fsm.ErrConflict if the plan is outdated.
func (p *Plan) commit(ctx context.Context) error {
	result, err := p.send(ctx, p.chooseForm())
	if result.Status == fsm.TooMuch {
		// The state machine has enforced max-removal on an import. err says so too, but cannot name the table and the remedy.
		return removalLimitError(p.result.Import.Table, result.Text, nil)
	}
	if err != nil {
		return err
	}
	p.recordCommit(result)
	return nil
}

// recordCommit completes the result of the plan with what only the state machine knows.
func (p *Plan) recordCommit(result fsm.Result) {
	p.result.setIndex(result.Index)
	// An unconditional import may have replaced a newer version than it was planned for.
	if result.PreviousVersion != 0 {
		p.result.Import.Was = result.PreviousVersion
	}
}

func (p *Plan) send(ctx context.Context, chosen form) (fsm.Result, error) {
	switch chosen {
	case formCommand:
		return p.node.applyIf(ctx, p.way, p.requiredVersions(), p.command)
	case formWrite:
		return p.sendWrite(ctx)
	default:
		return p.sendStaged(ctx, chosen)
	}
}

// sendWrite sends a plan in formWrite, which has exactly one key.
func (p *Plan) sendWrite(ctx context.Context) (fsm.Result, error) {
	table := p.Tables[0]
	write := fsm.Op{Kind: fsm.OpUpdate, Way: p.way, Table: table.Name}
	for change := range table.payload.itemWrites {
		write.Key = change.Key
		write.Value = change.New
	}
	if write.Value == nil {
		write.Kind = fsm.OpDelete
	}
	result, err := p.node.writeOne(ctx, write, p.requiredVersions())
	if err != nil {
		return result, err
	}

	// Another writer may have deleted the key since the plan was made.
	status, err := result.OpStatus(table.Name)
	if status == fsm.OpAbsent {
		p.result.Found = false
		p.result.Changed = false
	}
	return result, err
}

// sendStaged sends the plan in chunks, and then the command that applies them.
func (p *Plan) sendStaged(ctx context.Context, chosen form) (fsm.Result, error) {
	stage, err := p.buildStage(chosen)
	if err != nil {
		return fsm.Result{}, err
	}
	switch {
	case stage.isUnconditional():
		// This stage cannot conflict and has no older form, so nothing will need the entries again.
		p.releaseEntries()
		return p.sendOrAskForUpgrade(ctx, stage)
	case p.dropsTable():
		// No older form drops a table together with other changes.
		return p.sendOrAskForUpgrade(ctx, stage)
	default:
		return p.sendOrFallBack(ctx, stage)
	}
}

// sendOrFallBack sends a stage. If some node is too old for it, the plan is sent again in its oldest form.
func (p *Plan) sendOrFallBack(ctx context.Context, stage *stage) (fsm.Result, error) {
	result, err := p.node.sendStage(ctx, p.way, stage)
	if !errors.Is(err, cluster.ErrRefused) {
		return result, err
	}
	// The oldest form may be the one that was just refused. That happens only during an upgrade, and costs one needless attempt.
	oldest, err := p.buildStage(p.fallBackToOldestForm())
	if err != nil {
		return fsm.Result{}, err
	}
	return p.sendOrAskForUpgrade(ctx, oldest)
}

// sendOrAskForUpgrade sends a stage for which there is no older form.
func (p *Plan) sendOrAskForUpgrade(ctx context.Context, stage *stage) (fsm.Result, error) {
	purpose := stage.purpose()
	result, err := p.node.sendStage(ctx, p.way, stage)
	if errors.Is(err, cluster.ErrRefused) {
		return result, &Refusal{
			Reason: ErrUpgradeNeeded,
			Text:   fmt.Sprintf("%v; to %s, upgrade all relays", err, purpose),
		}
	}
	return result, err
}

func (p *Plan) buildStage(chosen form) (*stage, error) {
	switch chosen {
	case formWhole:
		return p.wholeStage(), nil
	case formDifference:
		return p.differenceStage()
	case formEdit:
		return p.editStage()
	default:
		return p.commitStage()
	}
}

// requiredVersions returns the version of each table on the whole of which the plan depends, by name.
func (p *Plan) requiredVersions() map[string]uint64 {
	versions := map[string]uint64{}
	for name, dependency := range p.dependencies {
		if dependency.wholeTable {
			versions[name] = versionOf(p.Peek(name))
		}
	}
	return versions
}

// releaseEntries lets go of everything that refers to the new entries, so that they are freed while they are sent. The plan cannot be
// committed again afterwards.
func (p *Plan) releaseEntries() {
	for _, table := range p.Tables {
		table.changes = noChanges
		table.payload = payload{action: table.payload.action, itemWrites: noChanges}
	}
	if p.hooks.releaseEntries != nil {
		p.hooks.releaseEntries()
	}
}
