package app

// This file prints the review of a change. That is the part of the agent's reply which lists the problems that the change causes, such as an
// alias that leads nowhere. For a dry run, it also has a preview of the entries and of the mail that would change.

import (
	"errors"
	"fmt"
	"io"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// maxWarnedProblems is how many problems of a change are printed on standard error.
const maxWarnedProblems = 20

// A ChangeResult is the JSON result of a change that has no other details.
type ChangeResult struct {
	Index   uint64 `json:"index"`   // 0 after a dry run
	Changed bool   `json:"changed"` // false if everything already was as requested
	DryRun  bool   `json:"dry_run,omitempty"`
	api.Review
}

// A refusedResult is the JSON result of a change that was refused for its problems.
type refusedResult struct {
	Refused string `json:"refused"`
	api.Review
}

// Reviewed makes a client keep the review of its last change in a.Review. RunE prints that review.
func (a *App) Reviewed(agent *client.Client) *client.Client {
	agent.OnReview = func(review api.Review) { a.Review = review }
	return agent
}

// ChangeClient returns a client for a change that is a dry run if dryRun is set.
func (a *App) ChangeClient(dryRun bool) *client.Client {
	agent := a.Reviewed(a.Client())
	agent.DryRun = dryRun
	return agent
}

// reportReview prints the problems of a command's change on standard error. err is the command's result.
func (a *App) reportReview(err error) {
	refusal, isClassified := errors.AsType[*api.Error](err)
	if isClassified && refusal.Review != nil {
		a.Review = *refusal.Review
		if a.JSON {
			a.PrintJSON(refusedResult{Refused: refusal.Text, Review: a.Review}) // The refusal matters more than a failure to print.
		}
	}
	a.WarnOfProblems(a.Review)
}

// WarnOfProblems prints the problems of a change, and what was not checked, on standard error.
func (a *App) WarnOfProblems(review api.Review) {
	var hidden int
	if a.ShowsConfirmations() && len(review.Problems) > 0 {
		groups := describe.GroupProblems(review.Problems)
		hidden = len(groups) - maxWarnedProblems
		a.PrintWarning(describe.FormatProblems(a.Stderr, "Warning", groups[:min(len(groups), maxWarnedProblems)]))
	} else {
		hidden = len(review.Problems) - maxWarnedProblems
		for _, problem := range review.Problems[:min(len(review.Problems), maxWarnedProblems)] {
			a.Warnf("%s", problem)
		}
	}
	if hidden > 0 {
		a.Warnf("and %s, which --json lists", plural.Count(hidden, "more problem", "more problems"))
	}
	a.WarnOfEach(review.Notices)
	if review.Unchecked > 0 {
		a.Warnf("%s left unchecked; to look for problems in all, run: %s", plural.Count(review.Unchecked, "entry", "entries"), a.Suggest("check"))
	}
}

// PrintDryRun prints the result of a dry run: the document with --json, and otherwise the preview. Only a terminal gets the sentences in
// lead; see PrintPreview.
func (a *App) PrintDryRun(document any, lead ...string) error {
	switch {
	case a.JSON:
		return a.PrintJSON(document)
	case a.PreviewsForPerson():
		a.PrintPreview(lead...)
	default:
		a.WritePreview(a.Out)
		a.Printf("dry run: nothing was changed")
	}
	return nil
}

// PreviewsForPerson reports whether a dry run must use PrintPreview. Otherwise it keeps to the lines that scripts parse.
func (a *App) PreviewsForPerson() bool {
	return !a.JSON && screen.IsTerminal(a.Stdout)
}

// PrintPreview prints the whole result of a dry run for a person. It opens with the sentences in lead, which say what the command would do
// to whole tables.
func (a *App) PrintPreview(lead ...string) {
	describe.PrintPreview(a.Screen, lead, a.Preview())
}

// Preview returns the preview of the command's change, which is empty if the agent has sent none.
func (a *App) Preview() api.Preview {
	if a.Review.Preview == nil {
		return api.Preview{}
	}
	return *a.Review.Preview
}

// WritePreview writes the line TABLE<tab>KEY<tab>OLD -> NEW for each entry in the preview, and then its routes. Scripts parse it.
func (a *App) WritePreview(out io.Writer) {
	preview := a.Preview()
	for _, e := range preview.Entries {
		key := screen.FormatField(fsm.ToBytes(e.Key, e.KeyBase64))
		before := describe.ValueOr(e.Old, "(none)") + describe.Details(e.OldNote, e.OldExpires)
		after := describe.ValueOr(e.New, "(deleted)") + describe.Details(e.NewNote, e.NewExpires)
		fmt.Fprintf(out, "%s\t%s\t%s -> %s\n", e.Table, key, before, after)
	}
	if preview.MoreEntries > 0 {
		fmt.Fprintf(out, "and %d more\n", preview.MoreEntries)
	}
	a.WritePreviewRoutes(out)
}

// WritePreviewRoutes writes what becomes of mail for the addresses in the preview. Scripts parse it.
func (a *App) WritePreviewRoutes(out io.Writer) {
	for _, route := range a.Preview().Routes {
		fmt.Fprintf(out, "mail for %s\n  before: %s\n  after:  %s\n",
			screen.OneLine(route.Address), screen.OneLine(route.Before), screen.OneLine(route.After))
	}
}
