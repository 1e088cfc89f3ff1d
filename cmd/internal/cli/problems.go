package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"postraft/dict/plural"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// maxWarnedProblems is how many problems of a change are printed on standard error.
const maxWarnedProblems = 20

// A changeResult is the JSON result of a change that has no other details.
type changeResult struct {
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

// reviewed makes a client keep the review of its last change in a.review. runE prints that review.
func (a *app) reviewed(agent *client.Client) *client.Client {
	agent.OnReview = func(review api.Review) { a.review = review }
	return agent
}

// changeClient returns a client for a change that is a dry run if dryRun is set.
func (a *app) changeClient(dryRun bool) *client.Client {
	agent := a.reviewed(a.client())
	agent.DryRun = dryRun
	return agent
}

// reportReview prints the problems of a command's change on standard error. err is the command's result.
func (a *app) reportReview(err error) {
	refusal, isClassified := errors.AsType[*api.Error](err)
	if isClassified && refusal.Review != nil {
		a.review = *refusal.Review
		if a.json {
			a.printJSON(refusedResult{Refused: refusal.Text, Review: a.review}) // The refusal matters more than a failure to print.
		}
	}
	a.warnOfProblems(a.review)
}

// warnOfProblems prints the problems of a change, and what was not checked, on standard error.
func (a *app) warnOfProblems(review api.Review) {
	for i, problem := range review.Problems {
		if i == maxWarnedProblems {
			a.warnf("and %d more problems, which --json lists", len(review.Problems)-i)
			break
		}
		a.warnf("%s", problem)
	}
	for _, notice := range review.Notices {
		a.warnf("%s", notice)
	}
	if review.Unchecked > 0 {
		a.warnf("%s left unchecked; to look for problems in all, run: postraft check", plural.Count(review.Unchecked, "entry", "entries"))
	}
}

// printDryRun prints the result of a dry run: the document with --json, and otherwise the preview.
func (a *app) printDryRun(document any) error {
	a.warnOfRefusal()
	if a.json {
		return a.printJSON(document)
	}
	a.writePreviewEntries(a.stdout)
	a.writePreviewRoutes(a.stdout)
	a.printf("dry run: nothing was changed")
	return nil
}

// warnOfRefusal says why the change of a dry run would be refused, if it would.
func (a *app) warnOfRefusal() {
	if a.review.Preview != nil && a.review.Preview.Refused != "" {
		a.warnf("without --dry-run this would be refused: %s", a.review.Preview.Refused)
	}
}

// writePreviewEntries writes the line TABLE<tab>KEY<tab>OLD -> NEW for each entry in the preview.
func (a *app) writePreviewEntries(out io.Writer) {
	preview := a.review.Preview
	if preview == nil {
		return
	}
	for _, e := range preview.Entries {
		key := formatField(fsm.ToBytes(e.Key, e.KeyBase64))
		before := previewValue(e.Old, "(none)") + formatDetails(e.OldNote, e.OldExpires)
		after := previewValue(e.New, "(deleted)") + formatDetails(e.NewNote, e.NewExpires)
		fmt.Fprintf(out, "%s\t%s\t%s -> %s\n", e.Table, key, before, after)
	}
	if preview.MoreEntries > 0 {
		fmt.Fprintf(out, "and %d more\n", preview.MoreEntries)
	}
}

func previewValue(value *string, absent string) string {
	if value == nil {
		return absent
	}
	return formatLastField([]byte(*value))
}

// writePreviewRoutes writes what becomes of mail for the addresses in the preview.
func (a *app) writePreviewRoutes(out io.Writer) {
	if a.review.Preview == nil {
		return
	}
	for _, route := range a.review.Preview.Routes {
		fmt.Fprintf(out, "mail for %s\n  before: %s\n  after:  %s\n", oneLine(route.Address), oneLine(route.Before), oneLine(route.After))
	}
	if a.isInteractive() {
		a.writeEffects(resultWriter(a.config.Stderr))
	}
}

// writeEffects writes who gains and who loses mail. That is for people; a script finds it in the JSON.
func (a *app) writeEffects(out io.Writer) {
	const maxShown = 20
	effects := a.review.Preview.Effects
	for _, effect := range effects[:min(len(effects), maxShown)] {
		subject := "the mail for " + oneLine(effect.Address)
		writeShift(out, subject, effect.Now)
		if effect.AfterExpiry != nil {
			writeShift(out, subject+" after an expiry", *effect.AfterExpiry)
		}
		if effect.Unknown {
			fmt.Fprintf(out, "who gets %s is not known\n", subject)
		}
		if effect.Caution == api.BlocksDomain {
			fmt.Fprintf(out, "this blocks the hosted domain %s\n", oneLine(effect.Address))
		}
	}
	if len(effects) > maxShown || len(effects) > 0 && a.review.Preview.MoreEffects {
		fmt.Fprintln(out, "the mail for further addresses may change too")
	}
}

func writeShift(out io.Writer, subject string, shift api.Shift) {
	if len(shift.Gains) > 0 {
		fmt.Fprintf(out, "gains %s: %s\n", subject, oneLine(strings.Join(shift.Gains, ", ")))
	}
	if len(shift.Loses) > 0 {
		fmt.Fprintf(out, "loses %s: %s\n", subject, oneLine(strings.Join(shift.Loses, ", ")))
	}
}
