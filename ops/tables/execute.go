package tables

import (
	"context"
	"errors"

	"postraft/fsm"
)

// An Operation is a requested change of one or more tables. It may keep state between attempts,
// so a value must be executed only once.
type Operation interface {
	// Targets returns the tables and keys that the request names. They are known without reading
	// any table or upload. The plan may touch more.
	Targets() []Target

	// validate checks the request itself, independently of the state of the tables.
	validate() error

	// plan computes the effect of the operation on the current tables. attempt counts from 1.
	// The error fsm.ErrConflict asks for another attempt.
	plan(ctx context.Context, n Node, attempt int) (*Plan, error)
}

// A Target is a table, or one key of a table, that a request names.
type Target struct {
	Table string
	Key   []byte // nil if the request names only the table
}

// tableTargets returns one Target for each table name.
func tableTargets(names ...string) []Target {
	targets := make([]Target, len(names))
	for i, name := range names {
		targets[i] = Target{Table: name}
	}
	return targets
}

// ExecuteOptions control Node.Execute.
type ExecuteOptions struct {
	// DryRun plans and checks the operation, but does not commit it.
	DryRun bool

	// Check is called with each plan before it is committed, and refuses it by returning an
	// error. It is called again whenever a concurrent write invalidates the plan. Nil accepts
	// every plan.
	Check func(*Plan) error
}

// A Result describes what an operation has done, or would do in a dry run.
type Result struct {
	Tables []string // the tables that the plan covers

	// Index is the raft index of the change. It is 0 if nothing was committed.
	Index uint64

	// The remaining fields are set by the operations named beside them.
	Found    bool         // WriteEntry: the entry to delete existed
	Import   ImportResult // ImportTable, RestoreTable, ApplyStep
	Replaced Replaced     // ReplaceRecipient
	Reverted Event        // UndoEntry: the change that was undone
	Undone   Undone       // UndoChange
}

// Execute carries out an operation atomically. It retries after conflicts with concurrent writers
// until ctx ends. If the check refuses the plan, the result describes the refused change.
func (n Node) Execute(ctx context.Context, op Operation, opts ExecuteOptions) (Result, error) {
	if err := op.validate(); err != nil {
		return Result{}, err
	}
	for attempt := 1; ; attempt++ {
		result, err := n.attempt(ctx, op, opts, attempt)
		if !errors.Is(err, fsm.ErrConflict) {
			return result, err
		}
	}
}

// attempt plans, checks and commits once. It returns fsm.ErrConflict if the plan is outdated.
func (n Node) attempt(ctx context.Context, op Operation, opts ExecuteOptions, attempt int) (Result, error) {
	plan, err := op.plan(ctx, n, attempt)
	if err != nil {
		return Result{}, err
	}
	for _, table := range plan.Tables {
		plan.result.Tables = append(plan.result.Tables, table.Name)
	}
	plan.result.Import.DryRun = opts.DryRun
	plan.result.Replaced.DryRun = opts.DryRun

	var refusal error
	if opts.Check != nil {
		refusal = opts.Check(plan)
	}
	if refusal == nil && !opts.DryRun {
		err := plan.commit(ctx)
		return plan.result, err
	}

	// No commit will verify what the check has read, so it must have read current tables.
	if plan.mayBeStale && len(plan.pinned) > 0 {
		return Result{}, fsm.ErrConflict
	}
	return plan.result, refusal
}
