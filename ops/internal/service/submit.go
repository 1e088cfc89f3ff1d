package service

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk/people"
	"postraft/ops/internal/feature/review"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/tables"
)

// WriteOptions apply to every kind of change.
type WriteOptions struct {
	// DryRun evaluates the change and reports its result, but does not commit it.
	DryRun bool

	// If is what the caller expects of the tables. If it does not hold, the error has the kind api.Changed.
	If tables.Precondition

	// OverrideSource allows changing a table that is synchronized from a source, although the next
	// sync will overwrite the change.
	OverrideSource bool

	// AcceptProblems makes the change even if it would break mail and the policy of a table is to refuse that.
	AcceptProblems bool

	// MaxChangePercent limits the share of a table's entries that may be changed or removed. Zero
	// means no limit.
	MaxChangePercent float64

	// Intent says what the change is for. It only affects the Outlook of a dry run.
	Intent people.Intent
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

	// Refusal is set only after a dry run. It is the error with which a guard would refuse the change.
	Refusal error

	// Preview is set only after a dry run; see tables.Plan.Preview.
	Preview iter.Seq2[string, fsm.Change]

	// Outlook is set only after a dry run. It says what the change would do to mail, and what of that its intent does not cover.
	Outlook people.Outlook
}

// PreviewDigest identifies what a dry run would change; see tables.IfPreview.
func (r Result) PreviewDigest() string {
	return tables.PreviewDigest(r.Preview)
}

// Submit is the write path: it authorizes an operation, checks it against all guards, and commits it.
//
// The guards see the exact effect of the change. If a concurrent writer modifies something that a guard
// has read, the commit fails and the change is planned and checked again.
func (s *Session) Submit(ctx context.Context, op tables.Operation, opts WriteOptions) (Result, error) {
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
	var closedMailboxes []string
	problems := s.service.reviewer.NewChange(s.viewer(), review.Request{DryRun: opts.DryRun, AcceptProblems: opts.AcceptProblems})
	check := func(plan *tables.Plan) error {
		if err := s.authorizePlan(change, plan); err != nil {
			return err
		}
		refusal := s.runGuards(&inspection{session: s, options: opts, plan: plan, ctx: ctx, problems: problems})
		result.Warnings = slices.Concat(s.localTargetWarnings(ctx, plan), s.cachedRejectionsOf(ctx, plan))
		result.Validation = s.validate(ctx, plan, opts)
		closedMailboxes = s.closedMailboxesIn(ctx, plan)
		if !opts.DryRun || s.Memory().Err() != nil {
			return refusal
		}
		result.Refusal = refusal
		result.Preview = plan.Preview()
		return nil
	}
	executed, err := s.node.Execute(ctx, op, tables.ExecuteOptions{
		DryRun: opts.DryRun,
		If:     opts.If,
		Check:  check,
		UseOf:  func(table string) tables.TableUse { return s.service.useOf(ctx, table) },
	})
	if err != nil {
		return Result{}, err
	}

	result.Result = executed
	result.Warnings = slices.Concat(result.Warnings, s.overwriteWarnings(executed), evictionWarnings(executed))
	if executed.Changed && !opts.DryRun {
		result.Warnings = append(result.Warnings, s.ReloadWarnings(executed.Tables...)...)
		result.Warnings = append(result.Warnings, s.UnusedTableWarnings(executed.Tables...)...)
	}
	if opts.DryRun {
		result.Review = problems.Preview(result.Preview, result.Refusal)
		result.Outlook = s.outlookOf(ctx, result, opts.Intent)
		result.Review.Preview.Effects = result.Outlook.Effects
		result.Review.Preview.MoreEffects = result.Outlook.IsPartial
	} else {
		result.Review = problems.Committed(executed.Tables)
	}
	s.reportClosedMailboxes(&result.Review, closedMailboxes)
	s.addNearMisses(ctx, &result.Validation)
	result.Warnings = append(result.Warnings, result.Validation.warnings(result.Review.Problems)...)
	return result, nil
}

// runGuards returns the refusal of the first guard that objects to a plan. A dry run passes the remaining
// guards too, so that it reports the problems of a change that is refused for another reason.
func (s *Session) runGuards(r *inspection) error {
	var refusal error
	for _, guard := range s.service.guards {
		err := guard(r)
		if err != nil && (!r.options.DryRun || s.Memory().Err() != nil) {
			return err
		}
		if refusal == nil {
			refusal = err
		}
	}
	return refusal
}

// overwriteWarnings warns about each table of a change that a watched file will overwrite.
func (s *Session) overwriteWarnings(result tables.Result) []api.Warning {
	var warnings []api.Warning
	for _, name := range result.Overwritable {
		if warning, ok := s.service.watchedFileWarning(name); ok {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// evictionWarnings warns about each table that loses entries which the caller has not named.
func evictionWarnings(result tables.Result) []api.Warning {
	var warnings []api.Warning
	for _, name := range result.Full {
		warnings = append(warnings, api.Warning{
			Kind:    api.WarnEviction,
			Table:   name,
			Version: result.Index,
			Text:    fmt.Sprintf("table %s has reached its max-entries, so each new entry deletes the oldest one", name),
		})
	}
	return warnings
}

// useOf says what the relays do with a table.
func (s *Service) useOf(ctx context.Context, table string) tables.TableUse {
	uses := s.site.View(ctx).Uses(table)
	switch {
	case len(uses) == 0:
		return tables.UnknownUse
	case slices.ContainsFunc(uses, func(use catalog.Use) bool { return !catalog.Of(use).IsCache() }):
		return tables.MailUse
	default:
		return tables.CacheUse
	}
}
