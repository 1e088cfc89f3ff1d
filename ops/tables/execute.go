package tables

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// An operation that meets concurrent writers is planned again, after a pause that doubles from firstPause to longestPause. It fails
// after maxAttempts. One that is slow to plan fails sooner: after minAttempts, once they have taken retryTime.
const (
	minAttempts  = 3
	maxAttempts  = 20
	retryTime    = 5 * time.Second
	firstPause   = 500 * time.Microsecond
	longestPause = 200 * time.Millisecond
)

// errCheckUnfinished means that a request has timed out or ended while its change was being planned and checked. Nothing was changed.
var errCheckUnfinished = fmt.Errorf("the change was still being checked, which may wait for a database: %w", dict.ErrRetry)

// An Operation is a requested change of one or more tables. It may keep state between attempts,
// so a value must be executed only once.
type Operation interface {
	// Targets returns the tables and keys that the request names. They are known without reading
	// any table or upload. The plan may touch more.
	Targets() []Target

	// request says who may ask for the operation, and what it expects.
	request() Request

	// validate checks the request itself, independently of the state of the tables.
	validate() error

	// plan adds the effect of the operation on the plan's tables to the plan. It sends nothing.
	plan(p *Plan) error
}

// Validate returns the error with which Execute would reject an operation whatever the tables hold.
func Validate(op Operation) error {
	return op.validate()
}

// A loader is an Operation that has to read an upload before its first plan.
type loader interface {
	load(ctx context.Context, n Node) error
}

// Execute finds these by type assertion. Without that, it would plan an import that has no entries.
var (
	_ loader = (*ImportTable)(nil)
	_ loader = (*ImportTables)(nil)
	_ loader = (*ApplyStep)(nil)
)

// A Target is a table, or one key of a table, that a request names.
type Target struct {
	Table string
	Key   []byte // nil if the request names only the table
}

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

	// If is what the caller expects of the tables. Nil expects nothing.
	If Precondition

	// Check is called with each plan before it is committed, and refuses it by returning an
	// error. It is called again whenever a concurrent write invalidates the plan. Nil accepts
	// every plan.
	Check func(*Plan) error

	// UseOf says what Postfix does with a table. It is called only if the plan depends on the answer. Nil knows no use.
	UseOf func(table string) TableUse
}

// A Result describes what an operation has done, or would do in a dry run.
type Result struct {
	Tables []string // the tables that the plan covers

	// Overwritable lists those of the tables whose change an import would revert.
	Overwritable []string

	// Full lists those of the tables that are no caches, and lose other entries to make room for the written ones.
	Full []string

	// Changed is false if the tables already were as the operation asks.
	Changed bool

	// Index is the raft index of the change. It is 0 if nothing was committed.
	Index uint64

	// ReplyIndex is the index for the client: Index, or else that of an entry without a change. A node that has applied it shows the
	// result of the operation. It is 0 after a dry run.
	ReplyIndex uint64

	// The remaining fields are set by the operations named beside them.
	Found    bool         // WriteEntry: the entry to delete existed; EditMembers: the alias exists
	Tag      string       // WriteEntry, EditMembers: fsm.TagOf the new item
	Import   ImportResult // ImportTable, RestoreTable, ApplyStep
	Lost     int          // ApplyStep: the removed entries that count toward max-removal
	Lifted   int          // Unban: the keys on which a ban was lifted
	Replaced Replaced     // ReplaceRecipient
	Reverted Event        // UndoEntry: the change that was undone
	Undone   Undone       // UndoChange
	Applied  Applied      // ApplyDirectory

	Restored      []RestoredTable // LoadSnapshot
	SkippedTokens bool            // LoadSnapshot: the cluster keeps its tokens, although the snapshot has different ones
}

// setIndex records the index of the commit, which the result of each kind of operation repeats.
func (r *Result) setIndex(index uint64) {
	r.Index = index
	r.Replaced.Index = index
	r.Undone.Index = index
	r.Applied.Index = index
	r.Import.Version = index
}

// Execute carries out an operation atomically. If the check refuses the plan, the result describes the refused change.
func (n Node) Execute(ctx context.Context, op Operation, opts ExecuteOptions) (Result, error) {
	if err := op.validate(); err != nil {
		return Result{}, err
	}
	if upload, ok := op.(loader); ok {
		if !opts.DryRun {
			for _, target := range op.Targets() {
				n.EvictVersionsOnShortage(target.Table)
			}
		}
		if err := upload.load(ctx, n); err != nil {
			return Result{}, err
		}
	}
	request := op.request()
	opts.If = IfAll(append(request.preconditions, opts.If)...)
	e := execution{node: n, op: op, opts: opts}

	// The tables of this node are usually current, so a small change first does without the round trip of a barrier. A node that is
	// known to lag pays for one, because the warnings about a change must take account of a write that another node has just made.
	if request.isSmall && !opts.DryRun && !n.IsCatchingUp() {
		result, err := e.attempt(ctx, withoutBarrier)
		if !errors.Is(err, fsm.ErrConflict) {
			return result, err
		}
	}
	return e.retry(ctx)
}

// EvictVersionsOnShortage lets the previous versions of a table give way to the work that uses n.Memory, if that work would otherwise be
// refused. It is for an import or a restore, which needs a second copy of the table, and which an old version would block permanently.
func (n Node) EvictVersionsOnShortage(table string) {
	// A caller that is limited to some domains must not cost the others their undo.
	if !n.hasDomains() {
		n.Memory.OnShortage(func() { n.FSM().EvictVersions(table) })
	}
}

// An attemptKind says what has preceded a plan.
type attemptKind int

const (
	withoutBarrier attemptKind = iota // the tables may lack acknowledged changes
	afterBarrier
	afterConflict // a barrier, because a plan for current tables could not be committed
)

// An execution is one call of Execute.
type execution struct {
	node Node
	op   Operation
	opts ExecuteOptions
}

// retry makes attempts with current tables until one ends otherwise than in a conflict.
func (e execution) retry(ctx context.Context) (Result, error) {
	began := time.Now()
	kind := afterBarrier
	pause := firstPause
	for attempts := 1; ; attempts++ {
		if err := e.node.Barrier(ctx); err != nil {
			return Result{}, err
		}
		if err := e.node.WaitForTime(ctx); err != nil {
			return Result{}, err
		}
		result, err := e.attempt(ctx, kind)
		if !errors.Is(err, fsm.ErrConflict) {
			return result, err
		}
		if attempts == maxAttempts || attempts >= minAttempts && time.Since(began) > retryTime {
			return Result{}, fmt.Errorf("%w: the tables were modified during each of %d attempts", opresult.ErrContended, attempts)
		}

		// The pause is random, so that the writers of one key do not meet again.
		if !wait.Sleep(ctx, rand.N(pause)) {
			return Result{}, fmt.Errorf("%w: %w", opresult.ErrContended, context.Cause(ctx))
		}
		kind = afterConflict
		pause = min(2*pause, longestPause)
	}
}

// attempt plans, checks and commits once. It returns fsm.ErrConflict if the plan is outdated or may be so. The caller must then try again
// after a barrier.
func (e execution) attempt(ctx context.Context, kind attemptKind) (Result, error) {
	plan := newPlan(e.node, kind)
	defer plan.memory.Release()
	err := e.decide(plan)

	// A commit verifies what the plan has read. Nothing verifies any other outcome, such as a refusal, so it must come from current tables.
	commits := err == nil && !e.opts.DryRun && plan.needsCommit()
	isUnverified := !commits && plan.MayBeStale()
	needsNewPlan := isUnverified || errors.Is(err, fsm.ErrConflict)
	switch {
	case (commits || needsNewPlan) && ctx.Err() != nil:
		// The commit or the barrier would fail at once, and its error would blame the leader.
		return Result{}, summarizedError{
			error: fmt.Errorf("%w: %w", errCheckUnfinished, context.Cause(ctx)),
			cause: "the check of the change, which may wait for a database, did not end in time",
			hint:  "try again, or with a longer --timeout",
		}
	case needsNewPlan:
		return Result{}, fsm.ErrConflict
	case err != nil || e.opts.DryRun:
		return plan.result, err
	}

	if commits {
		if err := plan.commit(ctx); err != nil {
			return Result{}, err
		}
	}
	if plan.afterCommit != nil {
		if err := plan.afterCommit(ctx); err != nil {
			return plan.result, err
		}
	}
	plan.result.ReplyIndex, err = plan.replyIndex(ctx)
	plan.result.Import.Index = plan.result.ReplyIndex
	return plan.result, err
}

// decide fills the plan, and returns why it must not be committed.
func (e execution) decide(plan *Plan) error {
	plan.isConditional = e.opts.If != nil
	plan.useOf = e.opts.UseOf
	if err := e.op.plan(plan); err != nil {
		return err
	}
	for _, table := range plan.Tables {
		table.addEvictions()
	}
	if e.opts.If != nil {
		if err := e.opts.If(plan); err != nil {
			return err
		}
	}

	result := &plan.result
	for _, table := range plan.Tables {
		result.Tables = append(result.Tables, table.Name)
		isChanged := table.changesAnything()
		result.Changed = result.Changed || isChanged
		// A content that the table already has may not be that of its file either.
		if !table.KeepsPermanentValues() || !isChanged && table.hasImportLimits() {
			result.Overwritable = append(result.Overwritable, table.Name)
		}
	}
	result.Import.Differs = result.Changed
	result.Import.DryRun = e.opts.DryRun
	result.Replaced.DryRun = e.opts.DryRun

	if e.opts.Check == nil {
		return nil
	}
	return e.opts.Check(plan)
}
