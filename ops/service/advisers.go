package service

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// An Adviser follows one change through Submit, and tells the caller what to know about it. For example, one warns that a watched file
// will overwrite the change. Guards are the same on every node, whereas the features supply most advisers.
//
// Whatever an adviser says about a change, it must say about the dry run too, in the same words. Submit calls its methods one at a time.
type Adviser interface {
	// Inspect sees each plan of the change, after the guards. The last plan is the one that is committed. Inspect must follow the rules
	// for a guard, and can refuse the change like one.
	Inspect(ctx context.Context, plan *tables.Plan) error

	// Report adds to the result after the commit or the dry run. It sees what the advisers before it have added.
	Report(ctx context.Context, result *Result)
}

// A NewAdviser returns the adviser for a change that is submitted now. It is called concurrently.
type NewAdviser func(session *Session, opts WriteOptions) Adviser

// A Reporter is an Adviser that needs only the result.
type Reporter func(ctx context.Context, result *Result)

// Inspect accepts every plan.
func (Reporter) Inspect(context.Context, *tables.Plan) error { return nil }

// Report calls the function.
func (r Reporter) Report(ctx context.Context, result *Result) { r(ctx, result) }

// WarnOfChangedTables returns an adviser whose warnings depend only on which tables change.
func WarnOfChangedTables(warn func(changed ...string) []api.Warning) NewAdviser {
	return func(*Session, WriteOptions) Adviser {
		return Reporter(func(_ context.Context, result *Result) {
			if result.Changed {
				result.Warnings = append(result.Warnings, warn(result.Tables...)...)
			}
		})
	}
}

// newAdvisers returns the advisers for one change, in the order of their warnings.
func (s *Session) newAdvisers(opts WriteOptions) []Adviser {
	advisers := []Adviser{
		&planWarner{find: s.localTargetWarnings},
		&planWarner{find: s.cachedRejectionsOf},
		Reporter(s.reportOverwrites),
		Reporter(reportEvictions),
		&revertedEditWarner{relays: s.service.config.Relays},
	}
	for _, newAdviser := range s.service.config.Advisers {
		advisers = append(advisers, newAdviser(s, opts))
	}
	return advisers
}

// A planWarner is an Adviser whose warnings follow from the plan.
type planWarner struct {
	find     func(context.Context, *tables.Plan) []api.Warning
	warnings []api.Warning // for the latest plan
}

func (w *planWarner) Inspect(ctx context.Context, plan *tables.Plan) error {
	w.warnings = w.find(ctx, plan)
	return nil
}

func (w *planWarner) Report(_ context.Context, result *Result) {
	result.Warnings = append(result.Warnings, w.warnings...)
}

// reportOverwrites warns about each table of a change that a watched file will overwrite.
func (s *Session) reportOverwrites(_ context.Context, result *Result) {
	for _, name := range result.Overwritable {
		if warning, ok := s.service.watchedFileWarning(name); ok {
			result.Warnings = append(result.Warnings, warning)
		}
	}
}

// reportEvictions warns about each table that loses entries which the caller has not named.
func reportEvictions(_ context.Context, result *Result) {
	for _, name := range result.Full {
		result.Warnings = append(result.Warnings, api.Warning{
			Kind:    api.WarnEviction,
			Table:   name,
			Version: result.Index,
			Text:    fmt.Sprintf("table %s has reached its max-entries, so each new entry deletes the oldest one", name),
		})
	}
}

// IsHashTable reports whether a part of a plan concerns a table of fixed keys, which the plan may also create.
func IsHashTable(plan *tables.Plan, change *tables.TableChange) bool {
	table := plan.Peek(change.Name)
	if table == nil {
		table = change.After()
	}
	return table != nil && table.Type == dict.TypeHash
}
