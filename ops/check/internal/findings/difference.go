package findings

// A review follows only the changed entries, so it can miss a distant effect of a change. Two audits of the whole site, one before the
// change and one after it, cannot: a problem that only the later one has is new. This file merges those problems into the review's.

import (
	"fmt"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// MergeNewProblems adds the problems that only the later of two audits has, and removes the review's own versions of them. Nothing can be
// added afterwards.
func (f *Collector) MergeNewProblems(before, after *Collector) {
	existing := before.stableKeys()
	newKinds := map[api.ProblemKind]bool{}
	for i, problem := range after.Report.Problems {
		// Closing a relay for all but a few senders is an improvement, which must not be refused.
		isImprovement := problem.Kind == api.OpenRelay && after.OpenToAll < before.OpenToAll
		if problem.Kind != api.Unchecked && !existing[after.stableKey(i)] && !isImprovement {
			f.AddUnredacted(problem, after.causes[i])
			newKinds[problem.Kind] = true
		}
	}
	if f.Site.IsRestricted() {
		return // The audit may blame an entry that this caller cannot see, so the review's findings stay.
	}

	// The review and the audit can blame different entries for one problem. Only the audit's version is kept.
	f.removeIf(func(problem api.Problem) bool {
		return newKinds[problem.Kind] && !after.has(idOf(problem))
	})
}

// stableKey returns a key by which the problem at a position can be recognized in another version of the tables. Unlike a problemID, it
// has no line number, and no address that merely serves as an example, because both change with the surrounding entries.
func (f *Collector) stableKey(position int) string {
	problem := f.Report.Problems[position]
	switch {
	case problem.Kind == api.DomainNotHosted:
		return fmt.Sprintln(problem.Kind, mailaddr.Domain(problem.Key))
	case problem.Key == "":
		return fmt.Sprintln(problem.Kind, problem.Table, f.causes[position])
	default:
		return fmt.Sprintln(problem.Kind, problem.Table, problem.Key)
	}
}

func (f *Collector) stableKeys() map[string]bool {
	all := map[string]bool{}
	for position := range f.Report.Problems {
		all[f.stableKey(position)] = true
	}
	return all
}
