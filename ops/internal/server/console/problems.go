package console

import (
	"net/url"
	"regexp"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
)

// maxShownProblems is how many problems of a change a page lists.
const maxShownProblems = 20

// A problemsView lists problems, each with its cause and a way out.
type problemsView struct {
	Problems  []problemView
	More      int // problems that are not listed
	Unchecked int // entries that were not checked
}

// A problemView is one problem.
type problemView struct {
	api.Problem
	Advice string // the hint, as a sentence for a person without a shell

	// Correction is the value of the parameter "correct" that applies Suggestion. It is empty if there is none.
	Correction string

	// Link leads to the page on which the entry can be changed. It is empty if the problem is in the configuration.
	Link string
}

func newProblemsView(review api.Review, limit int) *problemsView {
	view := &problemsView{Unchecked: review.Unchecked, More: max(0, len(review.Problems)-limit)}
	for _, problem := range review.Problems[:len(review.Problems)-view.More] {
		view.Problems = append(view.Problems, newProblemView(problem))
	}
	return view
}

func newProblemView(problem api.Problem) problemView {
	view := problemView{Problem: problem, Advice: wording.Hint(problem)}
	query := url.Values{"key": {problem.Key}}
	if problem.Suggestion != "" && !strings.Contains(problem.Mistake+problem.Suggestion, " ") {
		view.Correction = problem.Mistake + " " + problem.Suggestion
		query.Set("correct", view.Correction)
	}
	switch {
	case problem.Table == "" || problem.Key == "":
	case problem.Line > 0:
		view.Link = "/tables/" + problem.Table + "?" + url.Values{"q": {strings.TrimSpace(problem.Key)}}.Encode()
	default:
		view.Link = "/tables/" + problem.Table + "/entry?" + query.Encode()
	}
	return view
}

// problemsWarning returns the warning about the problems that a dry run has found, or nil if there are none.
func problemsWarning(result service.Result) *warning {
	if len(result.Review.Problems) == 0 {
		return nil
	}
	return &warning{
		Field:    "problems",
		Title:    "This change would cause problems",
		Confirm:  "I accept these problems",
		Problems: newProblemsView(result.Review, maxShownProblems),
	}
}

// addOutcome adds what every dry run can object to. It returns the refusal of the change, if there is one. The console never
// overrides a table's policy for problems.
func (v *review) addOutcome(r *request, result service.Result) error {
	if result.Refusal != nil {
		v.Refused = true
		r.problems = newProblemsView(result.Review, maxShownProblems)
		return result.Refusal
	}
	if w := problemsWarning(result); w != nil {
		v.Warnings = append(v.Warnings, w)
	}
	return nil
}

// corrected returns a text with the correction that the request asks for, if any. The person sees the result before it is saved.
func (r *request) corrected(text string) string {
	mistake, suggestion, ok := strings.Cut(r.field("correct"), " ")
	if !ok {
		return text
	}
	pattern, err := regexp.Compile(`(?i)(^|[\s,;<"])` + regexp.QuoteMeta(mistake) + `($|[\s,;>"])`)
	if err != nil {
		return text // The mistake is not UTF-8, or absurdly long.
	}
	return pattern.ReplaceAllString(text, "${1}"+strings.ReplaceAll(suggestion, "$", "$$")+"${2}")
}

// problemsPage lists the problems that the tables have now.
type problemsPage struct {
	*problemsView
	Notices []string // say what could not be checked
}

func (problemsPage) template() string { return "problems" }
func (problemsPage) title() string    { return "Problems" }

// showProblems checks all tables that the caller may read.
func showProblems(r *request) (response, error) {
	found, err := r.Session.Check(r.Context(), nil)
	if err != nil {
		return response{}, err
	}
	page := problemsPage{problemsView: newProblemsView(found, previewSize)}
	for _, notice := range found.Notices {
		// The cause that follows the colon is for an operator.
		summary, _, _ := strings.Cut(notice, ": ")
		page.Notices = append(page.Notices, wording.Sentence(summary))
	}
	return show(page), nil
}
