package service

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"iter"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A Change is a request to change one or more tables.
type Change struct {
	Op tables.Operation

	// DryRun evaluates the change and reports its result, but does not commit it.
	DryRun bool

	// OverrideSource allows changing a table that is synchronized from a source, although the next
	// sync will overwrite the change.
	OverrideSource bool

	// AcceptProblems makes the change even if it would break mail and the policy of a table is to refuse that.
	AcceptProblems bool

	// MaxChangePercent limits the share of a table's entries that may be changed or removed. Zero
	// means no limit.
	MaxChangePercent float64

	// IfPreview, unless empty, is the Result.PreviewDigest of a dry run. The change fails with the kind api.Changed unless it still
	// does the same to the same entries. Changes of other entries do not matter.
	IfPreview string
}

// A Result describes a change that was made, or that would be made if it were not a dry run.
type Result struct {
	tables.Result

	// Warnings reports what will overwrite the change later.
	Warnings []api.Warning

	// Review has the problems that the change introduces.
	Review api.Review

	// Refusal is set only after a dry run. It is the error with which a guard would refuse the change.
	Refusal error

	// Preview is set only after a dry run. It yields each table name with an entry that would change. The permanent
	// and the temporary value of a key are separate entries.
	Preview iter.Seq2[string, fsm.Change]
}

// PreviewDigest identifies what a dry run would change.
func (r Result) PreviewDigest() string {
	return digestOfPreview(r.Preview)
}

func digestOfPreview(preview iter.Seq2[string, fsm.Change]) string {
	hash := sha256.New()
	var encoded []byte
	for table, change := range preview {
		// A duration gives another expiry each time that it is resolved.
		next := change.NewItem()
		next.Expires = time.Unix(0, 0)
		encoded = encoded[:0]
		for _, part := range [][]byte{[]byte(table), change.Key, change.OldItem().Encode(), next.Encode()} {
			encoded = append(binary.AppendUvarint(encoded, uint64(len(part))), part...)
		}
		hash.Write(encoded)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// Submit is the write path: it authorizes a change, checks it against all guards, and commits it.
//
// The guards see the exact effect of the change. If a concurrent writer modifies a table that a guard
// has inspected, the commit fails and the change is planned and checked again.
func (s *Session) Submit(ctx context.Context, change Change) (Result, error) {
	if err := s.admit(change); err != nil {
		return Result{}, err
	}
	if s.Memory() == nil {
		// A background job has no request whose reservation it could use.
		s = s.WithMemory(s.NewReservation())
		defer s.Memory().Release()
	}

	var result Result
	problems := &problemSearch{started: time.Now()}
	check := func(plan *tables.Plan) error {
		if err := s.authorizePlan(change, plan); err != nil {
			return err
		}
		review := &review{session: s, change: change, plan: plan, ctx: ctx, problems: problems}
		if !change.DryRun {
			return s.runGuards(review)
		}
		// No commit will notice that the plan is outdated, or that it cannot be applied.
		if plan.MayBeStale() {
			return fsm.ErrConflict
		}
		if err := checkApplicable(change.Op, plan); err != nil {
			return err
		}
		result.Refusal = s.runGuards(review)
		if s.Memory().Err() != nil {
			return result.Refusal
		}
		result.Preview = previewOf(plan)
		return nil
	}
	executed, err := s.node.Execute(ctx, change.Op, tables.ExecuteOptions{DryRun: change.DryRun, Check: check})
	if err != nil {
		return Result{}, err
	}

	result.Result = executed
	result.Warnings = s.overwriteWarnings(change, executed)
	result.Review = s.reviewOf(change, problems)
	if change.DryRun {
		result.Review.Preview = s.newPreview(result, problems)
	} else {
		s.logProblems(executed.Tables, problems.report)
	}
	return result, nil
}

// runGuards returns the refusal of the first guard that objects to a plan. A dry run passes the remaining
// guards too, so that it reports the problems of a change that is refused for another reason.
func (s *Session) runGuards(r *review) error {
	var refusal error
	for _, guard := range s.service.guards {
		err := guard(r)
		if err != nil && (!r.change.DryRun || s.Memory().Err() != nil) {
			return err
		}
		if refusal == nil {
			refusal = err
		}
	}
	return refusal
}

// previewOf yields the entries that a plan would change.
func previewOf(plan *tables.Plan) iter.Seq2[string, fsm.Change] {
	return func(yield func(string, fsm.Change) bool) {
		for _, table := range plan.Tables {
			for change := range fsm.ByLayer(table.Changes()) {
				if !yield(table.Name, change) {
					return
				}
			}
		}
	}
}

// overwriteWarnings warns about each table of a change that a watched file will overwrite.
func (s *Session) overwriteWarnings(change Change, result tables.Result) []api.Warning {
	switch change.Op.(type) {
	case *tables.ImportTable, *tables.ApplyStep, *tables.AlterTable:
		// Importing the watched file by hand is the usual way to get past a refusal, and the
		// settings of a table do not come from its file.
		return nil
	}
	names := slices.Clone(result.Overwritable)
	for _, target := range change.Op.Targets() {
		if !slices.Contains(names, target.Table) && !slices.Contains(result.Tables, target.Table) {
			names = append(names, target.Table)
		}
	}

	var warnings []api.Warning
	for _, name := range names {
		if warning, ok := s.service.watchedFileWarning(name); ok {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}
