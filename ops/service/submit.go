package service

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// WriteOptions apply to every kind of change.
type WriteOptions struct {
	// DryRun evaluates the change and reports its result, but does not commit it. It must not change any other option, because it has
	// to meet the same guards and advisers as the change.
	DryRun bool

	// If is what the caller expects of the tables. If it does not hold, the error has the kind api.Changed.
	If tables.Precondition

	// OverrideSource allows changing a table that is filled from a source or a watched file, although the next
	// import will overwrite the change.
	OverrideSource bool

	// IsEdit says that an import only saves a person's edit of the table's own text. A watched table always refuses it, as it does a put.
	IsEdit bool

	// AcceptProblems makes the change even if it would break mail and the policy of a table is to refuse that.
	AcceptProblems bool

	// ReviewCompletely looks for problems as long as a dry run would. It is for a caller that makes no dry run first, and prefers
	// complete warnings to a fast change.
	ReviewCompletely bool

	// SkipEffects leaves the effects on mail out of the preview of a dry run. It is for a caller that traces them itself.
	SkipEffects bool
}

// A submission is what is known about a change before it has a plan. It lacks the operation, so that no rule can depend on its type.
type submission struct {
	tables.Request
	WriteOptions
	targets []tables.Target
}

func newSubmission(op tables.Operation, opts WriteOptions) submission {
	return submission{Request: tables.RequestOf(op), WriteOptions: opts, targets: op.Targets()}
}

// A Result describes a change that was made, or that would be made if it were not a dry run.
type Result struct {
	tables.Result

	// Warnings reports what will overwrite the change later, what delays its effect, and whether it evicts entries.
	Warnings []api.Warning

	// Validation has the entries whose syntax looks wrong. Warnings summarizes it.
	Validation Validation

	// Review has the problems that the change introduces.
	Review api.Review

	// Refusal is set only after a dry run. It is the error with which a guard would refuse the change; see Explain.
	Refusal error

	// Preview is set only after a dry run; see tables.Plan.Preview.
	Preview iter.Seq2[string, fsm.Change]

	// Tokens is set only by RestoreSnapshot. It lists the tokens that change.
	Tokens []api.RestoredToken

	plan *tables.Plan // set only after a dry run
}

// A Validation has the flaws in the entries that a change writes.
type Validation struct {
	Flaws    []Flaw
	Unlisted int // the number of further flaws
}

// A Flaw is a key, or a part of a value, that does not look like what its table expects.
type Flaw struct {
	api.Place
	Text      string // as it is written
	Complaint string // the rest of a sentence that starts with Text

	// IsShorthand is true if Postfix completes the text, as it turns "root" into root@$myorigin. Postmasters write that on purpose,
	// whereas in a form it is usually an unfinished input.
	IsShorthand bool

	// Suggestion is the address that was probably meant, if the flaw is a near miss of a hosted domain. Otherwise it is empty.
	Suggestion string
}

// PreviewDigest identifies what a dry run would change; see tables.IfPreview.
func (r Result) PreviewDigest() string {
	return tables.PreviewDigest(r.Preview)
}

// Submit is the write path: it authorizes an operation, checks it against all guards, commits it, and lets the advisers report on it.
//
// The guards see the exact effect of the change. If a concurrent writer modifies something that a guard
// has read, the commit fails and the change is planned and checked again.
func (s *Session) Submit(ctx context.Context, op tables.Operation, opts WriteOptions) (Result, error) {
	return s.submitWith(ctx, op, opts)
}

// submitWith is Submit with further advisers, which only this operation needs.
func (s *Session) submitWith(ctx context.Context, op tables.Operation, opts WriteOptions, further ...Adviser) (Result, error) {
	change := newSubmission(op, opts)
	if err := s.admit(change); err != nil {
		return Result{}, err
	}
	if s.Memory() == nil {
		// A background job has no request whose reservation it could use.
		s = s.WithMemory(s.NewReservation())
		defer s.Memory().Release()
	}

	var result Result
	advisers := append(s.newAdvisers(opts), further...)
	check := func(plan *tables.Plan) error {
		if err := s.authorizePlan(change, plan); err != nil {
			return err
		}
		refusal := s.inspect(&inspection{session: s, options: opts, plan: plan, ctx: ctx}, advisers)
		if !opts.DryRun || s.Memory().Err() != nil {
			return refusal
		}
		result.Refusal = refusal
		result.Preview = plan.Preview()
		result.plan = plan
		return nil
	}
	executed, err := s.node.Execute(ctx, op, tables.ExecuteOptions{
		DryRun: opts.DryRun,
		If:     opts.If,
		Check:  check,
		UseOf:  func(table string) tables.TableUse { return UseOf(s.service.config.Relays.Usage(ctx), table) },
	})
	if err != nil {
		return Result{}, err
	}

	result.Result = executed
	s.replyIndex.Store(executed.ReplyIndex)
	if opts.DryRun {
		result.Review.Preview = newPreview(result.Preview)
		fillInPermanentValues(result.Review.Preview, result.plan)
	}
	if result.Refusal != nil {
		result.SetRefusal(result.Refusal)
	}
	for _, adviser := range advisers {
		adviser.Report(ctx, &result)
	}
	return result, nil
}

// ReplyIndex returns the Raft index for the reply to the session's request. After a change, that is tables.Result.ReplyIndex, which
// never names the change of another client. Otherwise it is the newest index that this node has applied.
func (s *Session) ReplyIndex() uint64 {
	return cmp.Or(s.replyIndex.Load(), s.AppliedIndex())
}

// inspect shows a plan to the guards and then to the advisers, and returns the first refusal. A dry run continues after that, so that it
// reports the problems of a change that is refused for another reason.
func (s *Session) inspect(r *inspection, advisers []Adviser) error {
	checks := slices.Clone(s.service.guards)
	for _, adviser := range advisers {
		checks = append(checks, func(r *inspection) error { return adviser.Inspect(r.ctx, r.plan) })
	}
	var refusal error
	for _, check := range checks {
		err := check(r)
		if err != nil && (!r.options.DryRun || s.Memory().Err() != nil) {
			return err
		}
		if refusal == nil {
			refusal = err
		}
	}
	return refusal
}

// UseOf says what the relays do with a table.
func UseOf(usage catalog.Usage, table string) tables.TableUse {
	uses := usage.Uses(table)
	switch {
	case len(uses) == 0:
		return tables.UnknownUse
	case slices.ContainsFunc(uses, func(use catalog.Use) bool { return !catalog.Of(use).IsCache() }):
		return tables.MailUse
	default:
		return tables.CacheUse
	}
}
