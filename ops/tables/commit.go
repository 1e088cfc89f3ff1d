package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file turns a plan into commands for the state machine.
//
// An fsm.Commit can express every plan with its exact conditions. But once it is in the log, earlier releases cannot read that log,
// and a cluster that still has such a node refuses it. So a plan is sent as a command of an earlier release if that has the same
// effect; see released.go. A condition can always be replaced by a wider one, at the price of needless conflicts.

// commit replicates the plan. It returns fsm.ErrConflict if the plan is outdated.
func (p *Plan) commit(ctx context.Context) error {
	p.widenReadsOfOthers()
	var result fsm.Result
	var err error
	switch {
	case p.command != nil:
		p.widenReads()
		result, err = p.node.applyIf(ctx, p.way, p.versionsRead(), p.command)
	case p.isBlindWrite():
		result, err = p.commitBlindWrite(ctx)
	default:
		result, err = p.commitStaged(ctx)
	}
	if result.Status == fsm.TooMuch {
		return removalLimitError(p.result.Import.Table, result.Text, nil)
	}
	if err != nil {
		return err
	}

	p.result.Index = result.Index
	p.result.Replaced.Index = result.Index
	p.result.Undone.Index = result.Index
	p.result.Applied.Index = result.Index
	p.result.Import.Version = result.Index
	if result.PreviousVersion != 0 {
		p.result.Import.Was = result.PreviousVersion
	}
	return nil
}

// isBlindWrite reports whether the plan writes one value, whatever the key has.
func (p *Plan) isBlindWrite() bool {
	return len(p.Tables) == 1 && p.Tables[0].isBlind && len(p.readsOf(p.Tables[0].Name).keys) == 0
}

// commitBlindWrite commits a plan with one log entry, which it can share with other writers.
func (p *Plan) commitBlindWrite(ctx context.Context) (fsm.Result, error) {
	table := p.Tables[0]
	write := fsm.Op{Kind: fsm.OpUpdate, Way: p.way, Table: table.Name}
	for change := range table.stored {
		write.Key = change.Key
		write.Value = change.New
	}
	if write.Value == nil {
		write.Kind = fsm.OpDelete
	}
	p.widenReads()
	result, err := p.node.writeOne(ctx, write, p.versionsRead())
	if err != nil {
		return result, err
	}
	status, err := result.OpStatus(table.Name)
	if status == fsm.OpAbsent {
		p.result.Found = false
		p.result.Changed = false
	}
	return result, err
}

// commitStaged sends the plan in chunks, and then the command that applies them.
func (p *Plan) commitStaged(ctx context.Context) (fsm.Result, error) {
	if !p.profitsFromNarrowReads() {
		p.widenReads()
	}
	stage, err := p.newStage()
	if err != nil {
		return fsm.Result{}, err
	}
	if stage.isUnconditional() {
		p.releaseEntries()
	}
	result, err := p.node.sendStage(ctx, p.way, stage)
	if !errors.Is(err, cluster.ErrRefused) {
		return result, err
	}

	// Some node is too old for the command.
	if !stage.isUnconditional() && !p.dropsTable() {
		stage, err = p.oldestStage()
		if err != nil {
			return fsm.Result{}, err
		}
		result, err = p.node.sendStage(ctx, p.way, stage)
	}
	if errors.Is(err, cluster.ErrRefused) {
		return result, &Refusal{
			Reason: ErrUpgradeNeeded,
			Text:   fmt.Sprintf("%v; to %s, upgrade all relays", err, stage.purpose()),
		}
	}
	return result, err
}

// profitsFromNarrowReads reports whether a condition on the versions of the tables would fail more often than the plan's own, or
// whether only an fsm.Commit spares the sending of whole tables. Without temporary values, every write changes a permanent value.
func (p *Plan) profitsFromNarrowReads() bool {
	return p.needsCommitCommand() || slices.ContainsFunc(p.Tables, func(table *TableChange) bool {
		setsItemsAgain := p.attempt == afterConflict && table.action != fsm.ActionEdit && hasAny(table.stored)
		return p.Peek(table.Name).HasMetadata() || setsItemsAgain
	})
}

// needsCommitCommand reports whether the actions of the plan call for an fsm.Commit, whatever its conditions are.
func (p *Plan) needsCommitCommand() bool {
	return p.mixesActions() || p.dropsTable()
}

func (p *Plan) dropsTable() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.action == fsm.ActionDrop })
}

func (p *Plan) mixesActions() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.action != p.Tables[0].action })
}

// widenReadsOfOthers replaces the reads of the tables that the plan does not write by reads of their versions.
func (p *Plan) widenReadsOfOthers() {
	for name, reads := range p.reads {
		if !slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.Name == name }) {
			reads.version = true
		}
	}
}

// widenReads replaces the conditions that only an fsm.Commit has by conditions on versions.
func (p *Plan) widenReads() {
	for _, table := range p.Tables {
		if table.hasNarrowReads() {
			p.Read(table.Name)
		}
	}
}

// versionsRead returns the versions that the commit depends on, by table name.
func (p *Plan) versionsRead() map[string]uint64 {
	versions := map[string]uint64{}
	for name, reads := range p.reads {
		if reads.version {
			versions[name] = versionOf(p.Peek(name))
		}
	}
	return versions
}

// releaseEntries lets go of everything that refers to the new entries. The plan cannot be committed again afterwards.
func (p *Plan) releaseEntries() {
	for _, table := range p.Tables {
		table.after = nil
		table.merged = nil
		table.changes = noChanges
		table.stored = noChanges
	}
	if p.release != nil {
		p.release()
	}
}

// newStage returns the commands for the plan, with the conditions that it has now.
func (p *Plan) newStage() (*stage, error) {
	isReleased := !p.needsCommitCommand() && !slices.ContainsFunc(p.Tables, (*TableChange).hasNarrowReads)
	if isReleased && p.Tables[0].action != fsm.ActionEdit || p.dropsOthers {
		return p.wholeStage(), nil
	}
	if p.isDifference() && p.way != fsm.WayCommand {
		return p.differenceStage()
	}

	stage := newStage(p.versionsRead())
	commit := &fsm.Commit{ID: stage.id, Tables: map[string]fsm.TableCommit{}}
	for _, table := range p.Tables {
		parts, err := table.parts()
		if err != nil {
			return nil, err
		}
		stage.parts = append(stage.parts, parts...)
		commit.Tables[table.Name] = table.commitDetails()
	}
	stage.final = commit
	if isReleased {
		stage.final = &fsm.StageEdit{ID: stage.id}
	}
	return stage, nil
}

// hasNarrowReads reports whether the change has a condition that only an fsm.Commit can express.
func (t *TableChange) hasNarrowReads() bool {
	reads := t.plan.readsOf(t.Name)
	if reads.version {
		return false
	}
	readsKeys := len(reads.keys) > 0 || hasAny(t.stored)
	return reads.permanent || reads.text || t.action != fsm.ActionEdit && readsKeys
}

func (t *TableChange) commitDetails() fsm.TableCommit {
	before := t.plan.Peek(t.Name)
	reads := t.plan.readsOf(t.Name)
	details := fsm.TableCommit{Action: t.action, CheckedVersion: t.checkedVersion()}
	if reads.permanent {
		details.IfPermanent = before.PermanentSignature()
	}
	if reads.text {
		details.IfText = before.TextSignature()
	}
	return details
}

// checkedVersion returns the version for which max-removal was checked, if the state machine has to check any other one again.
func (t *TableChange) checkedVersion() *uint64 {
	before := t.plan.Peek(t.Name)
	if t.action != fsm.ActionImport || t.plan.Forced || before != nil && !before.Settings.HasRemovalLimit() {
		return nil
	}
	return new(versionOf(before))
}

// parts returns the three parts that an fsm.Commit expects for a table.
func (t *TableChange) parts() ([]part, error) {
	conditions, err := t.keyConditions()
	if err != nil {
		return nil, err
	}
	keys, err := t.packStored()
	if err != nil {
		return nil, err
	}
	entries := part{table: t.Name, typ: dict.TypeHash, entries: keys.written, items: keys.items}
	switch t.action {
	case fsm.ActionEdit, fsm.ActionDrop:
	case fsm.ActionRestore:
		entries = restoredPart(t.Name, t.after, t.plan.now)
	default:
		entries = t.importedPart()
		entries.items = keys.items
	}
	if entries.items == nil && conditions.Len() > 0 && t.plan.Peek(t.Name).HasMetadata() {
		entries.items = &packed.Table{} // It keeps away the nodes that do not know fsm.IfItem.
	}
	return []part{
		{table: t.Name, typ: dict.TypeHash, entries: conditions},
		{table: t.Name, typ: dict.TypeHash, entries: keys.removed},
		entries,
	}, nil
}

// keyConditions returns the condition of each key that the change has read or writes.
func (t *TableChange) keyConditions() (*packed.Table, error) {
	reads := t.plan.readsOf(t.Name)
	if reads.version {
		return &packed.Table{}, nil
	}
	before := t.plan.Peek(t.Name)
	conditionOf := func(key []byte) []byte {
		if before.HasMetadata() {
			return []byte(fsm.IfItem(before.Item(key)))
		}
		return []byte(fsm.IfValue(before.Item(key).Permanent.Value))
	}

	conditions, err := t.plan.node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.stored {
			if !yield(change.Key, conditionOf(change.Key)) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	editor := conditions.Edit()
	for _, key := range reads.keys {
		editor.Put(key, conditionOf(key))
	}
	return editor.Table(), nil
}

// storedKeys has the keys of TableChange.stored, by what happens to them.
type storedKeys struct {
	removed *packed.Table
	written *packed.Table
	items   *packed.Table // nil if there are none
}

// packStored sorts the keys that get new items. An edit sends a plain item as its bare value.
func (t *TableChange) packStored() (storedKeys, error) {
	isBare := func(change fsm.Change) bool {
		return change.Items == nil && t.action == fsm.ActionEdit
	}
	node := t.plan.node
	written, removed, err := node.packChanges(filter(t.stored, isBare))
	if err != nil {
		return storedKeys{}, err
	}
	keys := storedKeys{removed: removed, written: written}
	if written.Len()+removed.Len() > 0 && !t.plan.Peek(t.Name).HasMetadata() && t.after != nil && !t.after.HasMetadata() {
		return keys, nil // A third comparison of two large tables would find nothing.
	}

	items, err := node.pack(func(yield func(key, value []byte) bool) {
		for change := range t.stored {
			if !isBare(change) && !yield(change.Key, change.NewItem().Encode()) {
				return
			}
		}
	})
	if err == nil && items.Len() > 0 {
		keys.items = items
	}
	return keys, err
}
