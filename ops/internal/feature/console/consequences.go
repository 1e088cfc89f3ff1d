package console

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk/people"
)

// One mistake raises one question. If a forward goes to bob@exmaple.com, the mistyped domain is the mistake. That this address would also
// get the mail for the person's lists is a consequence, which goes away with the correction.
//
// A warning is a consequence if each of its items concerns an address that the mistake concerns too. It is then shown in the box of the
// mistake, and has no checkbox of its own.

// concerns records the addresses that the latest item of a warning is about.
func (w *warning) concerns(addresses ...string) {
	var folded []string
	for _, address := range addresses {
		if address != "" {
			folded = append(folded, strings.ToLower(address))
		}
	}
	w.subjects = append(w.subjects, folded)
}

// concernsSurprise is concerns for a surprise. Who gains mail counts only where that is what the warning says.
func (w *warning) concernsSurprise(s people.Surprise) {
	addresses := append([]string{s.Effect.Address}, s.Effect.Now.Loses...)
	if s.Caution == api.SharesMail || s.Caution == api.Ineffective {
		addresses = append(addresses, s.Effect.Now.Gains...)
	}
	w.concerns(addresses...)
}

// concernsProblem is concerns for a problem.
func (w *warning) concernsProblem(problem api.Problem) {
	if problem.Kind == api.IneffectiveKey || problem.Kind == api.DomainNotHosted {
		w.concerns(spellingOf(problem.Key))
		return
	}
	addresses := []string{problem.Key, problem.Mistake}
	if problem.Scope != nil {
		addresses = append(addresses, problem.Examples...)
	}
	w.concerns(addresses...)
}

// spellingOf stands for a key as it is written. A mistake in that is unrelated to one in the entry's value.
func spellingOf(key string) string {
	return "the key " + key
}

// foldConsequences moves each consequence into the first mistake that explains it, and returns the remaining warnings.
func foldConsequences(warnings []*warning) []*warning {
	isFolded := map[*warning]bool{}
	for _, mistake := range warnings {
		if !mistake.isMistake || isFolded[mistake] {
			continue
		}
		isConcerned := map[string]bool{}
		for _, address := range slices.Concat(mistake.subjects...) {
			isConcerned[address] = true
		}
		for _, other := range warnings {
			if other != mistake && !isFolded[other] && other.isOnlyAbout(isConcerned) {
				mistake.Consequences = slices.Concat(mistake.Consequences, []*warning{other}, other.Consequences)
				isFolded[other] = true
			}
		}
	}
	return slices.DeleteFunc(warnings, func(w *warning) bool { return isFolded[w] })
}

// isOnlyAbout reports whether each item of a warning concerns one of some addresses.
func (w *warning) isOnlyAbout(isConcerned map[string]bool) bool {
	for _, addresses := range w.subjects {
		if !slices.ContainsFunc(addresses, func(address string) bool { return isConcerned[address] }) {
			return false
		}
	}
	return len(w.subjects) > 0
}
