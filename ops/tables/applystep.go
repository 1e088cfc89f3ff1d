package tables

// A table can be a replica of a table in another cluster. That cluster sends a series of steps, and this file applies one of them. There
// are two kinds of step:
//
//	full           has all entries (Step.Whole is true)                    It is an ordinary import, which ImportTable does.
//	incremental    has what has changed, such as "put ann, remove bob"     Its cost does not grow with the number of permanent entries.
//
// As for every Operation, Execute calls validate and load once, and then plan for each attempt to commit. Nothing here writes to a table:
// plan only describes the change. If a concurrent write makes the commit fail, Execute plans again.

import (
	"context"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/replica"
)

// ApplyStep is the Operation that applies a Step to the local replica of a table.
type ApplyStep struct {
	Table   string
	Options ImportOptions
	Step    Step

	fullImport *ImportTable // set by validate for a full step; nil for an incremental one
}

// Targets implements Operation.
func (op *ApplyStep) Targets() []Target {
	return tableTargets(op.Table)
}

func (op *ApplyStep) request() Request {
	return Request{Privilege: OperatesCluster, preconditions: op.Options.preconditions(op.Table)}
}

// validate completes the options, and prepares the import of a full step.
func (op *ApplyStep) validate() error {
	op.Options = replicaOptions(op.Options, op.Step)
	if !op.Step.Whole {
		return nil
	}
	op.fullImport = &ImportTable{Table: op.Table, Options: op.Options, Entries: op.Step.Put.All(), step: &op.Step}
	return op.fullImport.validate()
}

// replicaOptions returns the options with which a replica becomes exactly like its original, even if the original is empty.
func replicaOptions(options ImportOptions, step Step) ImportOptions {
	options.Type = step.Type
	options.NoUTF8 = step.NoUTF8
	options.UTF8 = !step.NoUTF8
	options.MayBeEmpty = true
	options.isReplica = true
	return options
}

// load reads the entries of a full step.
func (op *ApplyStep) load(ctx context.Context, n Node) error {
	if op.fullImport == nil {
		return nil
	}
	return op.fullImport.load(ctx, n)
}

// plan adds the change of the replica to an empty plan.
func (op *ApplyStep) plan(p *Plan) error {
	var err error
	if op.fullImport != nil {
		err = op.fullImport.plan(p)
	} else {
		err = op.planIncremental(p)
	}
	if err != nil {
		return err
	}

	// The setting max-removal refuses a change that removes too many entries. Only a permanent entry that is really gone counts toward it,
	// and not one that expires or merely becomes temporary. So the plain count of removals is replaced.
	change := p.Tables[0] // A step changes exactly one table.
	if change.hasImportLimits() && change.limits.removed > 0 {
		lost := replica.CountLost(op.Step, p.Peek(op.Table), change.changes, change.limits.removed)
		change.limits.removed = lost
		p.result.Lost = lost
	}
	return nil
}

// planIncremental adds the changes of an incremental step to the plan.
func (op *ApplyStep) planIncremental(p *Plan) error {
	table := p.Peek(op.Table)
	if !acceptsIncrementalStep(table, op.Step) {
		return changedError(op.Table)
	}
	temporaryChanges, err := replica.TemporaryChanges(op.Step, table, p.now)
	if err != nil {
		return err
	}

	p.Forced = op.Options.Force
	p.way = op.Options.Way // The history records how a change was made.
	change := p.addEdit(op.Table, replica.Changes(op.Step, table, temporaryChanges))
	counts := changeset.Count(change.changes)
	if !op.Step.IsEmpty() {
		p.requireUnchangedReplica(op.Table)
		change.limits = newImportLimits(op.Options, table, nil, counts)
	}
	p.result.Import = incrementalResult(op.Table, table, counts)
	return nil
}

// acceptsIncrementalStep reports whether a step can be applied to a replica key by key. The table is nil if the replica does not exist.
func acceptsIncrementalStep(table *fsm.Table, step Step) bool {
	if table == nil || table.Type != step.Type {
		return false
	}
	if dict.IsPattern(table.Type) {
		return step.IsEmpty() // The rules of a cidr or regexp table are ordered, so only a full step may change them.
	}
	return true
}

// requireUnchangedReplica makes the commit fail if somebody changes the replica after the step was planned.
//
// The first attempt compares the table's version, which is cheap. But every local temporary value, such as a ban, changes the version too,
// and could make all attempts fail. So a retry compares only the permanent values.
func (p *Plan) requireUnchangedReplica(name string) {
	if p.attempt == afterConflict {
		p.dependOnPermanent(name)
	} else {
		p.dependOnWholeTable(name)
	}
}

// incrementalResult returns the summary of an incremental step, given the table before the step.
func incrementalResult(name string, before *fsm.Table, counts changeset.Counts) ImportResult {
	entries := before.Len()
	if before.Type == dict.TypeCIDR {
		entries += before.TemporaryLen() // For this type, Len leaves out the temporary networks.
	}
	return ImportResult{
		Table:     name,
		Added:     counts.Added,
		Changed:   counts.Changed,
		Removed:   counts.Removed,
		Unchanged: max(0, entries-counts.Changed-counts.Removed),
		Version:   before.Version, // The new version is not known until the commit.
		Was:       before.Version,
	}
}
