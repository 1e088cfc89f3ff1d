package adoptcmd

// This file implements the preview that adopt shows without --apply, --yes or --lines. The code of --apply makes the plan, so the two
// cannot disagree, but a preview needs neither root nor a running agent. It shows what --apply would change, and then the shell commands
// with which an operator can carry out the same plan by hand, except for its mirrors and fallback copies.

import (
	"context"
	"os"
	"slices"

	"postraft/ops/adopt"
	"postraft/ops/api"
)

// A preview is a planned migration, whose steps are those of --apply.
type preview struct {
	*migration
	byHand *adopt.Steps
}

// plannedChanges is the part of the JSON preview that says how --apply would change the configuration.
type plannedChanges struct {
	FrontEnd   []string `json:"front_end"`   // commands that put postraft's proxymap(8) into master.cf
	Change     []string `json:"change"`      // commands that put the raft tables into main.cf and master.cf
	PostraftCF []string `json:"postraft_cf"` // new lines for the agent's configuration
}

// runPreview prints what --apply would do, followed by the commands for a migration by hand.
func (c *adoptCommand) runPreview(ctx context.Context) error {
	relay, err := adopt.InspectRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	plan, err := relay.NewMigration(c.options)
	if err != nil {
		return err
	}
	m, err := c.loadAndCompare(ctx, relay, plan)
	if err != nil {
		return err
	}
	if m.status != nil {
		if err := plan.Verify(ctx, c.postfix, c.BulkClient(plan.TotalBytes())); err != nil {
			return unverifiedError(err)
		}
	}
	m.steps, err = plan.Steps(ctx)
	if err != nil {
		m.steps = stepsWithNote("the changes of --apply are unknown: " + api.Classify(err).Text)
	}
	if c.WantsShortForm() {
		c.printShortPreview(m)
		return nil
	}

	byHand, err := plan.StepsByHand(ctx)
	if err != nil {
		return err
	}
	p := preview{migration: m, byHand: byHand}
	if c.JSON {
		return c.PrintJSON(c.previewResult(p))
	}
	c.printPreview(p)
	return nil
}

// printPreview prints both parts of a preview, and then their notes.
func (c *adoptCommand) printPreview(p preview) {
	c.printOverview(p.migration)
	c.printOutcomes(p.migration)
	c.printCostOfLookups(p.migration)
	c.printChanges(p.progress)
	if p.isPending() || len(p.Shared()) > 0 {
		c.Printf("Nothing was changed. --apply carries out this plan.")
	} else {
		c.Printf("There is nothing to change.")
	}

	if !p.byHand.IsEmpty() {
		c.PrintBlankLine()
		c.PrintWrapped("To migrate by hand instead, without mirrors and fallback copies, --yes imports the tables and verifies them. " +
			"The following steps come after that.")
		c.printCommands(p.byHand, "the raft tables")
	}
	c.WarnOfEach(p.warningsOnlyByHand())
	c.printFinalNotes(c.previewNotes(p))
}

// stepsWithNote returns steps that change nothing, with a note that says why. Their lists are not nil, so that JSON shows them as [].
func stepsWithNote(note string) *adopt.Steps {
	return &adopt.Steps{
		FrontEnd:   []string{},
		Change:     []string{},
		PostraftCF: []string{},
		Back:       []string{},
		Notes:      []string{note},
		Advice:     []string{note},
	}
}

// isPending reports whether --apply would change the configuration, or complete an interrupted migration.
func (m *migration) isPending() bool {
	return !m.steps.IsEmpty() || m.settings.IsUnfinished()
}

// warningsOnlyByHand returns the warnings of the migration by hand that --apply does not have too.
func (p preview) warningsOnlyByHand() []string {
	return without(p.byHand.Warnings, p.steps.Warnings)
}

func (c *adoptCommand) previewResult(p preview) adoptResult {
	automatic := p.steps

	// Scripts run the commands under "steps", so those must be the ones for a migration by hand.
	steps := *p.byHand

	// These fields describe the relay, and so cover both ways to migrate it.
	steps.Notes = c.previewNotes(p)
	steps.Warnings = slices.Concat(automatic.Warnings, p.warningsOnlyByHand())
	steps.Pending = steps.Pending || p.isPending()

	// These describe the result of --apply: the lines for a template, the reasons for its changes, and the edits of files that it imports.
	steps.Template = automatic.Template
	steps.Reasons = automatic.Reasons
	steps.FileEdits = automatic.FileEdits

	result := c.jsonResult(p.progress, p.Tables(), steps.Notes)
	result.Steps = &steps
	result.Apply = &plannedChanges{FrontEnd: automatic.FrontEnd, Change: automatic.Change, PostraftCF: automatic.PostraftCF}
	return result
}

// previewNotes returns the general notes of both ways to migrate, each once.
func (c *adoptCommand) previewNotes(p preview) []string {
	notes := c.generalNotes(p.migration)
	if os.Geteuid() != 0 {
		notes = append(notes, "--apply needs root, and then also migrates the tables that this user cannot read")
	}
	return append(notes, without(p.byHand.Notes, notes)...)
}

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}
