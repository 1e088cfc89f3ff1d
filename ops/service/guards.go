package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A guard is a rule that every authorized change must pass, whoever submits it and in whatever way.
// It refuses the change by returning an error. In a dry run, that error becomes Result.Refusal.
//
// A guard runs again whenever a concurrent write invalidates the plan, so it must have no side effects.
// It must read tables only through the plan, which makes the commit conditional on what it has read.
// It may return fsm.ErrConflict to be run again with current tables.
type guard func(r *inspection) error

// An inspection is what a guard decides on.
type inspection struct {
	ctx     context.Context // of the submission
	session *Session
	options WriteOptions
	plan    *tables.Plan
}

// standardGuards returns the guards in the order in which they run.
func standardGuards() []guard {
	return []guard{
		guardTenant,
		guardDeferName,
		guardLocalTargets,
		guardSourceOwnership,
		guardFileOwnership,
		guardDrift,
		guardLimits,
	}
}

// eachTable calls check for each table of the plan, and returns the first error.
func (r *inspection) eachTable(check func(table *tables.TableChange) error) error {
	for _, table := range r.plan.Tables {
		if err := check(table); err != nil {
			return err
		}
	}
	return nil
}

// guardDeferName refuses to create a table under the name of the defer lookup, because Postfix would never see its entries. A snapshot
// file may be older than that rule, and must still be restored whole.
func guardDeferName(r *inspection) error {
	if r.plan.IsSnapshotRestore() {
		return nil
	}
	return r.eachTable(func(table *tables.TableChange) error {
		if table.Creates && table.Name == dict.DeferTable {
			return api.Errorf(api.Usage, "the name %s is reserved for the lookup that defers mail for new domains", table.Name).
				Advise("choose another name")
		}
		return nil
	})
}

// guardSourceOwnership refuses a change that the next sync of its table would overwrite. Notes and temporary values survive that.
func guardSourceOwnership(r *inspection) error {
	if r.options.OverrideSource {
		return nil
	}
	return r.eachTable(func(table *tables.TableChange) error {
		refusal := r.session.service.checkNotSourceOwned(table.Name)
		if refusal == nil || !table.KeepsPermanentValues() {
			return refusal
		}
		table.Changes() // The verdict rests on the old values, so the commit must depend on them.
		return nil
	})
}

// guardDrift refuses an apply whose files conflict with what others have changed, or may do so.
func guardDrift(r *inspection) error {
	drift := r.plan.CheckDrift()
	if drift == nil {
		return nil
	}
	what := plural.Count(drift.Len(), "entry", "entries")
	refusal := api.ReasonDrift.Errorf("both the files and others have changed %s since the last apply", what)
	// A rule has no key. It is also listed if only its place is in doubt, which no put can settle.
	if slices.ContainsFunc(drift.Reverts, func(reversal tables.Reversal) bool { return reversal.Key == "" }) {
		refusal = api.ReasonDrift.Errorf("the files cannot be merged with %s that others have changed since the last apply: "+
			"both sides have changed the same line, or the order of their rules is in doubt", what).
			AdviseUnchanged("copy each change of the table into its file, with the narrower of two rules first")
	}
	if len(drift.UnknownBase) > 0 {
		refusal = api.ReasonDrift.Errorf("it would overwrite %s that others may have changed: "+
			"the state of %s after the last apply is unknown", what, strings.Join(drift.UnknownBase, ", ")).
			AdviseUnchanged("export the table into its file with --notes, apply that, and then repeat your edit")
	}
	refusal.Drift = drift
	return refusal
}

// guardLimits enforces the limits that are properties of the tables, such as max-removal.
func guardLimits(r *inspection) error {
	return r.session.node.CheckLimits(r.plan)
}

// checkNotSourceOwned returns an error if a table is synchronized from a source.
func (s *Service) checkNotSourceOwned(table string) error {
	warning, owned := s.sourceWarning(table)
	if !owned {
		return nil
	}
	return api.ReasonSourceOwned.Errorf("%s", warning.Text).About(api.Subject{Table: table})
}

// sourceWarning returns the warning for a change of a table that is synchronized from a source. ok is
// false if the table has no source.
func (s *Service) sourceWarning(table string) (warning api.Warning, ok bool) {
	source, ok := s.config.Sources.SourceOf(table)
	if !ok {
		return api.Warning{}, false
	}
	return api.Warning{
		Kind:  api.WarnSourceOwned,
		Table: table,
		Text:  fmt.Sprintf("table %s is synchronized from %s, which would undo the change within %s", table, source.Source, source.Every),
	}, true
}

// CheckWritable returns an error unless the caller could change entries of a table without overriding
// its source or its watched file. Front ends use it to decide whether to offer a change.
func (s *Session) CheckWritable(table string) error {
	if err := s.CheckTemporaryWritable(table); err != nil {
		return err
	}
	if err := s.service.checkNotSourceOwned(table); err != nil {
		return err
	}
	return s.service.checkNotWatched(table)
}

// CheckTemporaryWritable is CheckWritable for temporary values and notes, which a source and a watched file leave in place.
func (s *Session) CheckTemporaryWritable(table string) error {
	return s.authorizeTable(submission{Request: tables.Request{SparesTokens: true}}, table)
}

// OverwriteWarnings returns the watched files and the source that would overwrite a change of a table.
func (s *Session) OverwriteWarnings(table string) []api.Warning {
	if !s.rights.CanSeeTable(table) {
		return nil
	}
	var warnings []api.Warning
	if warning, ok := s.service.watchedFileWarning(table); ok {
		warnings = append(warnings, warning)
	}
	if warning, ok := s.service.sourceWarning(table); ok {
		warnings = append(warnings, warning)
	}
	return warnings
}
