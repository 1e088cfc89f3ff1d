package service

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/role"
	"postraft/ops/tables"
)

// This file validates the syntax of every change, whether it comes from the console, the command or the API. A flaw never refuses the
// change, because a table may hold any bytes. The console asks for a confirmation, and other clients get a warning.

const (
	// maxValidatedInCommit and maxValidatedInDryRun limit the changed entries per table, so that a bulk import stays fast.
	maxValidatedInCommit = 10_000
	maxValidatedInDryRun = 250_000

	// maxListedFlaws limits Validation.Flaws.
	maxListedFlaws = 1000

	// maxFlawWarnings keeps the warnings within the size that proxies allow for a header.
	maxFlawWarnings = 3
)

// A Validation has the flaws in the entries that a change writes.
type Validation struct {
	Flaws    []EntryFlaw
	Unlisted int // the number of further flaws

	guessed []string   // the tables whose use is only a guess
	targets []target   // see addNearMisses
	before  *fsm.State // the tables without the change
}

// An EntryFlaw is a flaw with the entry that has it.
type EntryFlaw struct {
	api.Place
	role.Flaw

	// Suggestion is the address that was probably meant, if the flaw is a near miss of a hosted domain. Otherwise it is empty.
	Suggestion string
}

// validate returns the flaws of a plan. Nobody would read those of a background job.
func (s *Session) validate(ctx context.Context, plan *tables.Plan, opts WriteOptions) Validation {
	var found Validation
	if s.rights.IsJob() {
		return found
	}
	limit := maxValidatedInCommit
	if opts.DryRun {
		limit = maxValidatedInDryRun
	}
	found.before = s.node.FSM().State()
	roles := s.Roles(ctx)
	for _, table := range plan.Tables {
		// The use of a table that no relay names has to be guessed from its entries, which is too slow for every write.
		hasRole := roles.IsConfigured(table.Name) || opts.DryRun
		if !hasRole || !isHashTable(plan, table) {
			continue
		}
		if !roles.IsConfigured(table.Name) {
			found.guessed = append(found.guessed, table.Name)
		}
		validator := role.Validator{Values: roles.Of(table.Name).Values, RestrictionClasses: roles.RestrictionClasses}
		found.add(table.Name, validator, table.PeekChanges(), limit)
		found.add(table.Name, validator, table.PeekCoveredChanges(), limit)
	}
	return found
}

func isHashTable(plan *tables.Plan, change *tables.TableChange) bool {
	table := plan.Peek(change.Name)
	if table == nil {
		table = change.After()
	}
	return table != nil && table.Type == dict.TypeHash
}

// add validates the first changes of a table.
func (v *Validation) add(table string, validator role.Validator, changes iter.Seq[fsm.Change], limit int) {
	validated := 0
	for change := range changes {
		at := api.Place{Table: table, Key: string(change.Key)}
		for _, flaw := range validator.Flaws(change) {
			v.addFlaw(EntryFlaw{Place: at, Flaw: flaw})
		}
		v.addTargets(at, validator.AddedTargets(change))
		validated++
		if validated == limit {
			return
		}
	}
}

func (v *Validation) addFlaw(flaw EntryFlaw) {
	if len(v.Flaws) == maxListedFlaws {
		v.Unlisted++
		return
	}
	v.Flaws = append(v.Flaws, flaw)
}

// warnings returns the flaws for the command and the API. A script cannot dismiss a false alarm, so valid shorthand and guesses are left
// out. So are the flaws of syntax in entries for which the reply already has a problem.
func (v Validation) warnings(problems []api.Problem) []api.Warning {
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
			Text:  fmt.Sprintf("the entry %.100q in table %s looks wrong: %v", flaw.Key, flaw.Table, flaw.Flaw),
		})
	}
	return warnings
}
