// Package validation checks the syntax of every change, whether it comes from the console, the command or the API. A flaw, such as a
// recipient without a domain, never refuses the change, because a table may hold any bytes. The console asks for a confirmation, and
// other clients get a warning.
package validation

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/tables"
)

const (
	// maxValidatedInCommit and maxValidatedInDryRun limit the changed entries per table, so that a bulk import stays fast.
	maxValidatedInCommit = 10_000
	maxValidatedInDryRun = 250_000

	// maxListedFlaws limits service.Validation.Flaws.
	maxListedFlaws = 1000

	// maxFlawWarnings keeps the warnings within the size that proxies allow for a header.
	maxFlawWarnings = 3
)

// findings are the result of validating one plan.
type findings struct {
	service.Validation
	guessed []string     // the tables whose use is only a guess
	sample  targetSample // see addNearMisses
	before  *fsm.State   // the tables without the change
}

// Advise returns the adviser that sets service.Result.Validation. It leaves out what is a problem already, so it must follow the review.
func Advise(relays *site.Site) service.NewAdviser {
	return func(session *service.Session, opts service.WriteOptions) service.Adviser {
		return &adviser{desk: helpdesk.New(session, relays), options: opts}
	}
}

type adviser struct {
	desk    *helpdesk.Desk
	options service.WriteOptions
	found   findings // for the latest plan
}

func (a *adviser) Inspect(ctx context.Context, plan *tables.Plan) error {
	a.found = validate(ctx, a.desk, plan, a.options)
	return nil
}

func (a *adviser) Report(ctx context.Context, result *service.Result) {
	a.found.addNearMisses(ctx, a.desk)
	result.Validation = a.found.Validation
	result.Warnings = append(result.Warnings, a.found.warnings(result.Review.Problems)...)
}

// validate returns the flaws of a plan. Nobody would read those of a background job.
func validate(ctx context.Context, desk *helpdesk.Desk, plan *tables.Plan, opts service.WriteOptions) findings {
	var found findings
	if desk.Rights().IsJob() {
		return found
	}
	limit := maxValidatedInCommit
	if opts.DryRun {
		limit = maxValidatedInDryRun
	}
	found.before = desk.Node().FSM().State()
	roles := desk.Roles(ctx)
	for _, table := range plan.Tables {
		// The use of a table that no relay names has to be guessed from its entries, which is too slow for every write.
		hasRole := roles.IsConfigured(table.Name) || opts.DryRun
		if !hasRole || !service.IsHashTable(plan, table) {
			continue
		}
		if !roles.IsConfigured(table.Name) {
			found.guessed = append(found.guessed, table.Name)
		}
		entries := validator{Values: roles.Of(table.Name).Values, RestrictionClasses: roles.RestrictionClasses}
		found.add(table.Name, entries, table.PeekChanges(), limit)
		found.add(table.Name, entries, table.PeekCoveredChanges(), limit)
	}
	return found
}

// add validates the first changes of a table.
func (v *findings) add(table string, entries validator, changes iter.Seq[fsm.Change], limit int) {
	validated := 0
	for change := range changes {
		at := api.Place{Table: table, Key: string(change.Key)}
		for _, flaw := range entries.Flaws(change) {
			flaw.Place = at
			v.addFlaw(flaw)
		}
		v.sample.add(at, entries.AddedTargets(change))
		validated++
		if validated == limit {
			return
		}
	}
}

func (v *findings) addFlaw(flaw service.Flaw) {
	if len(v.Flaws) == maxListedFlaws {
		v.Unlisted++
		return
	}
	flaw.Text = strings.Clone(flaw.Text) // One member of a list would keep the whole list in memory.
	v.Flaws = append(v.Flaws, flaw)
}

// warnings returns the flaws for the command and the API. A script cannot dismiss a false alarm, so valid shorthand and guesses are left
// out. So are the flaws of syntax in entries for which the reply already has a problem.
func (v findings) warnings(problems []api.Problem) []api.Warning {
	var warnings []api.Warning
	for _, flaw := range v.Flaws {
		isSameEntry := func(problem api.Problem) bool { return problem.Table == flaw.Table && problem.Key == flaw.Key }
		isRepeated := flaw.Suggestion == "" && slices.ContainsFunc(problems, isSameEntry)
		if flaw.IsShorthand || slices.Contains(v.guessed, flaw.Table) || isRepeated {
			continue
		}
		if len(warnings) == maxFlawWarnings {
			return append(warnings, api.Warning{Kind: api.WarnFlawedEntry, Text: "further entries look wrong too"})
		}
		warnings = append(warnings, api.Warning{
			Kind:  api.WarnFlawedEntry,
			Table: flaw.Table,
			Text:  fmt.Sprintf("the entry %.100q in table %s looks wrong: %.100q %s", flaw.Key, flaw.Table, flaw.Text, flaw.Complaint),
		})
	}
	return warnings
}
