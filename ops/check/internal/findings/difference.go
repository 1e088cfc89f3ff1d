package findings

// This file compares the findings of two audits, one before a change and one after it.

import (
	"fmt"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// AdoptDifference adds the problems that only the later of two audits has. Nothing can be added afterwards.
func (f *Collector) AdoptDifference(before, after *Collector) {
	existing := before.identities()
	newKinds := map[api.ProblemKind]bool{}
	for i, problem := range after.Report.Problems {
		// Closing a relay for all but a few senders is an improvement, which must not be refused.
		isImprovement := problem.Kind == api.OpenRelay && after.OpenToAll < before.OpenToAll
		if problem.Kind != api.Unchecked && !existing[after.identity(i)] && !isImprovement {
			f.Adopt(problem, after.causes[i])
			newKinds[problem.Kind] = true
		}
	}
	if f.Site.IsRestricted() {
		return // The audit may blame an entry that this caller cannot see, so the review's findings stay.
	}

	// The review and the audit can blame different entries for one problem. Only the audit's version is kept.
	f.removeIf(func(problem api.Problem) bool {
		_, isAudited := after.positions[idOf(problem)]
		return newKinds[problem.Kind] && !isAudited
	})
}

// identity returns what stays the same about the problem at a position while the entries around it change. Line numbers do not, and
// neither does an address that merely serves as an example.
func (f *Collector) identity(position int) string {
	problem := f.Report.Problems[position]
	switch {
	case problem.Kind == api.DomainNotHosted:
		_, domain := model.SplitAddress(problem.Key)
		return fmt.Sprintln(problem.Kind, domain)
	case problem.Key == "":
		return fmt.Sprintln(problem.Kind, problem.Table, f.causes[position])
	default:
		return fmt.Sprintln(problem.Kind, problem.Table, problem.Key)
	}
}

func (f *Collector) identities() map[string]bool {
	all := map[string]bool{}
	for position := range f.Report.Problems {
		all[f.identity(position)] = true
	}
	return all
}
