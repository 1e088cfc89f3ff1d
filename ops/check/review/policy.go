package review

import (
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/tables"
)

const (
	// bulkEntries is the size from which an import takes so long to examine that it gets limits of its own.
	bulkEntries = 100_000

	// editBudget limits the examination of an ordinary change, which needs that long only if a relay's SQL or LDAP tables are slow.
	editBudget = 2 * time.Second

	// The examination of a bulk import may add one part in bulkBudgetDivisor to its duration, and at least minBulkBudget.
	bulkBudgetDivisor = 6
	minBulkBudget     = 100 * time.Millisecond

	// See policy.conditionalAttempts.
	conditionalEditAttempts = 3
	conditionalBulkAttempts = 1
)

// A policy says how strictly one plan is reviewed, and how much effort that is worth. It follows from the setting --on-problem of each
// table in the plan:
//
//	ignore   the table's changes are not examined
//	warn     problems are reported, and the examination is cut short if it would hold up the change
//	refuse   problems anywhere in the plan refuse it, so the examination takes as long as it needs
type policy struct {
	service.WriteOptions
	examined      []*tables.TableChange // those whose setting is not "ignore"
	refusingTable string                // the first whose setting is "refuse"; empty if there is none
	isBulk        bool
}

func policyFor(plan *tables.Plan, request service.WriteOptions) policy {
	p := policy{WriteOptions: request, isBulk: plan.Imported() >= bulkEntries}
	for _, table := range plan.Tables {
		setting := dict.WarnOfProblems
		if current := plan.Peek(table.Name); current != nil {
			setting = current.Settings.OnProblem
		}
		if setting == dict.RefuseProblems && p.refusingTable == "" {
			p.refusingTable = table.Name
		}
		if setting != dict.IgnoreProblems && !dict.IsReserved(table.Name) {
			p.examined = append(p.examined, table)
		}
	}
	return p
}

func (p policy) refusesProblems() bool {
	return p.refusingTable != "" && !p.AcceptProblems
}

// waitsForFindings reports whether the findings matter more to the caller than the time that they take.
func (p policy) waitsForFindings() bool {
	return p.DryRun || p.ReviewCompletely
}

// expectsCompleteness reports whether somebody relies on the review, and must therefore learn which relays it has left out. Others are
// not told: during an upgrade, a notice after each change would only teach them to ignore it.
func (p policy) expectsCompleteness() bool {
	return p.waitsForFindings() || p.refusingTable != ""
}

// timeBudget returns how long an examination that cannot refuse the plan may take. elapsed is how long the change has taken so far.
func (p policy) timeBudget(viewer Viewer, elapsed time.Duration) time.Duration {
	switch {
	case p.waitsForFindings():
		return api.MaxTimeout
	case p.isBulk && !viewer.IsJob():
		return max(minBulkBudget, elapsed/bulkBudgetDivisor) // A person is waiting for the upload.
	default:
		return editBudget
	}
}

// conditionalAttempts returns how many attempts to commit depend on all tables that the examination has read. Later attempts do not, and
// may miss a new problem. Otherwise a table that changes all the time could keep the change from ever being committed.
func (p policy) conditionalAttempts() int {
	switch {
	case p.DryRun:
		return 0
	case p.isBulk:
		return conditionalBulkAttempts
	default:
		return conditionalEditAttempts
	}
}
