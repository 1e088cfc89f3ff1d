package service

import (
	"context"
	"iter"
	"slices"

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

	// MaxChangePercent limits the share of a table's entries that may be changed or removed. Zero
	// means no limit.
	MaxChangePercent float64
}

// A Result describes a change that was made, or that would be made if it were not a dry run.
type Result struct {
	tables.Result

	// Warnings reports what will overwrite the change later.
	Warnings []api.Warning

	// Refusal is set only after a dry run. It is the error with which a guard would refuse the change.
	Refusal error

	// Preview is set only after a dry run. It yields each table name with an entry that would change.
	Preview iter.Seq2[string, fsm.Change]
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
	check := func(plan *tables.Plan) error {
		if err := s.authorizePlan(change, plan); err != nil {
			return err
		}
		refusal := s.runGuards(ctx, change, plan)
		if !change.DryRun || s.Memory().Err() != nil {
			return refusal
		}
		result.Refusal = refusal
		result.Preview = previewOf(plan)
		return nil
	}
	executed, err := s.node.Execute(ctx, change.Op, tables.ExecuteOptions{DryRun: change.DryRun, Check: check})
	if err != nil {
		return Result{}, err
	}

	result.Result = executed
	result.Warnings = s.overwriteWarnings(change, executed.Tables)
	return result, nil
}

// runGuards returns the refusal of the first guard that objects to a plan.
func (s *Session) runGuards(ctx context.Context, change Change, plan *tables.Plan) error {
	review := &review{
		ctx:     ctx,
		session: s,
		change:  change,
		plan:    plan,
	}
	for _, guard := range s.service.guards {
		if err := guard(review); err != nil {
			return err
		}
	}
	return nil
}

// previewOf yields the entries that a plan would change.
func previewOf(plan *tables.Plan) iter.Seq2[string, fsm.Change] {
	return func(yield func(string, fsm.Change) bool) {
		for _, table := range plan.Tables {
			for change := range table.Changes() {
				if !yield(table.Name, change) {
					return
				}
			}
		}
	}
}

// overwriteWarnings warns about each table of a change that a watched file will overwrite.
func (s *Session) overwriteWarnings(change Change, changed []string) []api.Warning {
	switch change.Op.(type) {
	case *tables.ImportTable, *tables.ApplyStep, *tables.AlterTable:
		// Importing the watched file by hand is the usual way to get past a refusal, and the
		// settings of a table do not come from its file.
		return nil
	}
	names := slices.Clone(changed)
	for _, target := range change.Op.Targets() {
		if !slices.Contains(names, target.Table) {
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
