package console

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// One mistake raises one question. If a forward goes to bob@exmaple.com, the mistyped domain is the mistake. That this address would also
// get the mail for the person's lists is a consequence, which goes away with the correction.
//
// A warning is a box with a list of items. Each item has subjects, which are the addresses that it is about. A warning is a consequence if
// each of its items shares a subject with the mistake. It is then shown in the box of the mistake, and has no checkbox of its own.

// addSubjects records the subjects of one item of a warning. It must be called once for each item.
func (w *warning) addSubjects(subjects ...string) {
	var folded []string
	for _, subject := range subjects {
		if subject != "" {
			folded = append(folded, strings.ToLower(subject))
		}
	}
	w.subjects = append(w.subjects, folded)
}

// surpriseSubjects returns the subjects of an unexpected effect on the mail for an address: that address, and the recipients who lose its
// mail. Recipients who gain the mail are subjects only of the two cautions that warn about where the mail goes.
func surpriseSubjects(s people.Surprise) []string {
	subjects := append([]string{s.Effect.Address}, s.Effect.Now.Loses...)
	if s.Caution == api.SharesMail || s.Caution == api.Ineffective {
		subjects = append(subjects, s.Effect.Now.Gains...)
	}
	return subjects
}

// problemSubjects returns the subjects of a problem that the review of a change has found.
func problemSubjects(problem api.Problem) []string {
	if problem.Kind == api.IneffectiveKey || problem.Kind == api.DomainNotHosted {
		return []string{keySubject(problem.Key)}
	}
	subjects := []string{problem.Key, problem.Mistake}
	if problem.Scope != nil {
		subjects = append(subjects, problem.Examples...)
	}
	return subjects
}

// keySubject returns the subject of an item that objects to a key itself. It equals no address, so that the entry "ann@exmaple.com
// bob@@example.com" raises two questions: correcting the key does not correct the value.
func keySubject(key string) string {
	return "the key " + key
}

// foldConsequences moves each consequence into the first mistake that explains it, and returns the remaining warnings.
func foldConsequences(warnings []*warning) []*warning {
	isFolded := map[*warning]bool{}
	for _, mistake := range warnings {
		if !mistake.isMistake || isFolded[mistake] {
			continue
		}
		isSubject := map[string]bool{}
		for _, subject := range slices.Concat(mistake.subjects...) {
			isSubject[subject] = true
		}
		for _, other := range warnings {
			if other != mistake && !isFolded[other] && other.isOnlyAbout(isSubject) {
				mistake.Consequences = slices.Concat(mistake.Consequences, []*warning{other}, other.Consequences)
				isFolded[other] = true
			}
		}
	}
	return slices.DeleteFunc(warnings, func(w *warning) bool { return isFolded[w] })
}

// isOnlyAbout reports whether a warning has items, and each of them has a subject in the given set.
func (w *warning) isOnlyAbout(isSubject map[string]bool) bool {
	for _, subjects := range w.subjects {
		if !slices.ContainsFunc(subjects, func(subject string) bool { return isSubject[subject] }) {
			return false
		}
	}
	return len(w.subjects) > 0
}
