package console

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/console/wording"
)

// maxShownProblems is how many problems of a change a page lists.
const maxShownProblems = 20

// A problemsView lists problems, each with its cause and a way out.
type problemsView struct {
	Problems  []problemView
	More      int // problems that are not listed
	Unchecked int // entries that were not checked
}

type problemView struct {
	api.Problem
	wording.Explanation

	// Correction is the value of the parameter "correct" that applies Suggestion to the form. It is empty if there is none.
	Correction string

	// Link leads to the page on which the entry can be fixed, or else seen. It is empty if the problem is not in a raft table.
	Link   string
	CanFix bool
}

func newProblemsView(r *request, review api.Review, limit int) *problemsView {
	view := &problemsView{Unchecked: review.Unchecked, More: max(0, len(review.Problems)-limit)}
	raftTables := r.Session.TableNames()
	for _, problem := range review.Problems[:len(review.Problems)-view.More] {
		shown := problemView{Problem: problem, Explanation: wording.Explain(problem)}
		if r.formHas(problem.Mistake) {
			shown.Correction = correctionOf(problem.Mistake, problem.Suggestion)
		}
		if problem.Key != "" && slices.Contains(raftTables, problem.Table) {
			shown.CanFix = r.Session.CheckWritable(problem.Table) == nil
			shown.Link = shown.linkToEntry(r)
		}
		view.Problems = append(view.Problems, shown)
	}
	return view
}

func (p problemView) linkToEntry(r *request) string {
	table := "/tables/" + p.Table
	query := url.Values{"key": {p.Key}}
	hasRules := dict.IsPattern(r.Session.TypeOf(p.Table))
	switch {
	case hasRules && p.Line > 0 && p.CanFix:
		return table + "/import"
	case hasRules && p.Line > 0:
		return table + "?" + url.Values{"q": {strings.TrimSpace(p.Key)}}.Encode()
	case !hasRules && p.CanFix && (p.Kind == api.IneffectiveKey || p.Kind == api.DomainNotHosted):
		return table + "/rename?" + query.Encode()
	}
	if correction := correctionOf(p.Mistake, p.Suggestion); correction != "" && p.CanFix {
		query.Set("correct", correction)
	}
	return table + "/entry?" + query.Encode()
}

// splitUnchecked separates the faults in a review from what it has left out. Each result is nil if it would be empty.
func splitUnchecked(r *request, review api.Review, limit int) (faults, unchecked *problemsView) {
	if found := review.Problems.Faults(); len(found) > 0 {
		faults = newProblemsView(r, api.Review{Problems: found}, limit)
	}
	review.Problems = slices.DeleteFunc(slices.Concat(review.Problems, review.Remarks), func(problem api.Problem) bool {
		return problem.Kind != api.Unchecked
	})
	for _, notice := range review.Notices {
		review.Problems = append(review.Problems, api.Problem{Kind: api.Unchecked, Message: notice})
	}
	if len(review.Problems) > 0 || review.Unchecked > 0 {
		unchecked = newProblemsView(r, review, limit)
	}
	return faults, unchecked
}

// mistakePattern matches an address in a list. It is nil if the address is empty, not UTF-8, or absurdly long.
func mistakePattern(address string) *regexp.Regexp {
	pattern, err := regexp.Compile(`(?i)(^|[\s,;<"])` + regexp.QuoteMeta(address) + `($|[\s,;>"])`)
	if address == "" || err != nil {
		return nil
	}
	return pattern
}

// formHas reports whether an address is in one of the fields that a correction applies to.
func (r *request) formHas(address string) bool {
	pattern := mistakePattern(address)
	fields := []string{"key", "value", "afterwards", "text", "address", "to", "old", "new", "successor", "postmaster"}
	return pattern != nil && slices.ContainsFunc(fields, func(name string) bool { return pattern.MatchString(r.Form.Get(name)) })
}

// corrected returns a text with the correction that the request asks for, if any. The person sees the result before it is saved.
func (r *request) corrected(text string) string {
	mistake, suggestion, ok := strings.Cut(r.field("correct"), " ")
	pattern := mistakePattern(mistake)
	if !ok || pattern == nil || !pattern.MatchString(text) {
		return text
	}
	r.hasCorrected = true
	return pattern.ReplaceAllString(text, "${1}"+strings.ReplaceAll(suggestion, "$", "$$")+"${2}")
}

type problemsPage struct {
	OfRelays  []string
	Faults    *problemsView // may be nil
	Unchecked *problemsView // may be nil
}

func (problemsPage) template() string { return "problems" }
func (problemsPage) title() string    { return "Problems" }

// showProblems checks all tables that the caller may read.
func showProblems(r *request) (response, error) {
	found, err := r.reviewer().Check(r.Context(), nil)
	if err != nil {
		return response{}, err
	}
	// The notices are about the relays' files. This page speaks only of the tables that its reader may see.
	found.Notices = nil
	health, err := r.Session.Health()
	if err != nil {
		return response{}, err
	}
	page := problemsPage{OfRelays: wording.Incidents(health.Incidents)}
	page.Faults, page.Unchecked = splitUnchecked(r, found, previewSize)
	return show(page), nil
}
