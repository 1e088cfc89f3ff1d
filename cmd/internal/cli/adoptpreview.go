package cli

import (
	"context"
	"os"
	"slices"

	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/client"
)

// This file implements the preview that adopt shows without --apply, --yes or --lines. The preview has two parts:
//
//  1. What --apply would do. This is planned by the code of --apply, so the two cannot disagree, but it needs neither root nor a
//     running agent.
//  2. The shell commands for a migration by hand with the same options. That is a plan of its own, because it sets up no mirrors.

// A preview has the two ways to migrate this relay.
type preview struct {
	automatic *migration // with --apply
	byHand    *migration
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
	automatic, err := c.planPreview(ctx, relay)
	if err != nil {
		return err
	}
	automatic.steps, err = relay.Steps(ctx, automatic.plan)
	if err != nil {
		automatic.steps = stepsWithNote("the changes of --apply are unknown: " + api.Classify(err).Text)
	}
	if c.isShort() {
		c.printShortPreview(preview{automatic: automatic})
		return nil
	}
	byHand, err := c.planByHandInstead(ctx, relay, automatic)
	if err != nil {
		return err
	}

	p := preview{automatic: automatic, byHand: byHand}
	if c.json {
		return c.printJSON(c.previewResult(p))
	}
	c.printPreview(p)
	return nil
}

// printPreview prints both parts of a preview, and then their notes.
func (c *adoptCommand) printPreview(p preview) {
	c.printOverview(p.automatic)
	c.printTableNotes(p.automatic)
	c.printOutcomes(p.automatic)
	c.printChanges(p.automatic, p.automatic.steps)
	if p.isPending() || len(p.automatic.plan.Shared()) > 0 {
		c.printf("Nothing was changed. --apply carries out this plan.")
	} else {
		c.printf("There is nothing to change.")
	}

	c.printByHandInstead(p)
	for _, warning := range p.warningsOnlyByHand() {
		c.warnf("%s", warning)
	}
	if notes := c.previewNotes(p); len(notes) > 0 {
		c.printBlankLine()
		c.printNotes(notes)
	}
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
func (p preview) isPending() bool {
	return !p.automatic.steps.IsEmpty() || p.automatic.plan.Settings.IsUnfinished()
}

// warningsOnlyByHand returns the warnings of the migration by hand that --apply does not have too.
func (p preview) warningsOnlyByHand() []string {
	return without(p.byHand.steps.Warnings, p.automatic.steps.Warnings)
}

// planPreview loads the tables, and compares them with the raft tables if the agent can answer.
func (c *adoptCommand) planPreview(ctx context.Context, relay *adopt.Relay) (*migration, error) {
	plan, err := relay.NewPlan(c.options)
	if err != nil {
		return nil, err
	}
	if err := plan.Load(ctx, c.postfix); err != nil {
		return nil, err
	}
	m := &migration{plan: plan}
	agentErr := relay.AgentError()
	if agentErr == nil {
		agentErr = c.compareWithAgent(ctx, plan, relay.Status)
	}
	m.setAgent(relay.Status, agentErr)
	if agentErr != nil {
		return m, nil
	}
	if err := c.verifyPlan(ctx, plan, c.bulkClient(plan.TotalBytes())); err != nil {
		return nil, err
	}
	return m, nil
}

// planByHandInstead returns the migration by hand that has the same options as an automatic one. If those options work only with --apply,
// the result has no tables, and a note instead of commands.
func (c *adoptCommand) planByHandInstead(ctx context.Context, relay *adopt.Relay, automatic *migration) (*migration, error) {
	var agent *client.Client // It stays nil if the agent cannot be reached.
	if automatic.status != nil {
		agent = c.bulkClient(automatic.plan.TotalBytes())
	}
	plan, err := relay.PlanByHand(ctx, automatic.plan, agent)
	if err != nil {
		return nil, err
	}
	if plan == nil {
		empty := &adopt.Plan{Settings: automatic.plan.Settings}
		return &migration{plan: empty, steps: stepsWithNote("these options need --apply")}, nil
	}
	c.stepsConfig.Aliases = relay.Status.Aliases
	steps, err := plan.Steps(ctx, plan.Verified(), c.stepsConfig)
	if err != nil {
		return nil, err
	}
	return &migration{plan: plan, steps: steps}, nil
}

// previewResult returns the JSON of a preview.
func (c *adoptCommand) previewResult(p preview) adoptResult {
	automatic := p.automatic.steps

	// Scripts run the commands under "steps", so those must be the ones for a migration by hand.
	steps := *p.byHand.steps

	// These fields describe the relay, and so cover both migrations.
	steps.Notes = c.previewNotes(p)
	steps.Warnings = slices.Concat(automatic.Warnings, p.warningsOnlyByHand())
	steps.Pending = steps.Pending || p.isPending()

	// These describe the result of --apply: the lines for a template of main.cf, and the edits of original files that it imports.
	steps.Template = automatic.Template
	steps.FileEdits = automatic.FileEdits

	result := c.jsonResult(p.automatic)
	result.Steps = &steps
	result.Apply = &plannedChanges{FrontEnd: automatic.FrontEnd, Change: automatic.Change, PostraftCF: automatic.PostraftCF}
	return result
}

// previewNotes returns the general notes of both migrations, each once.
func (c *adoptCommand) previewNotes(p preview) []string {
	notes := c.generalNotes(p.automatic)
	if os.Geteuid() != 0 {
		notes = append(notes, "--apply needs root, and then also migrates the tables that this user cannot read")
	}
	return append(notes, without(p.byHand.steps.Notes, notes)...)
}

// printByHandInstead prints the tables that a migration by hand treats differently, and then its commands.
func (c *adoptCommand) printByHandInstead(p preview) {
	if tables := p.tablesOnlyByHand(); len(tables) > 0 {
		c.printf("\nA migration by hand treats these tables differently:\n")
		c.printTableDetails(tables)
	}
	if !p.byHand.steps.IsEmpty() {
		c.printf("\nTo migrate by hand instead, without mirrors and fallback copies, --yes imports the tables and verifies them. " +
			"The following steps come after that.")
		c.printCommands(p.byHand)
	}
}

// printTableDetails prints the grid, the notes and the failed comparisons of some tables.
func (c *adoptCommand) printTableDetails(tables []*adopt.Table) {
	subset := &migration{plan: &adopt.Plan{Tables: tables}}
	c.printGrid(adoptGrid(subset))
	c.printTableNotes(subset)
	for _, table := range tables {
		if !table.Check.Equal() {
			c.printComparison(table.Raft, table.Name.String(), table.Check, maxShownDifferences)
		}
	}
}

// tablesOnlyByHand returns the tables that --apply skips, but that a migration by hand either migrates or has further notes about.
func (p preview) tablesOnlyByHand() []*adopt.Table {
	automaticTables := p.automatic.plan.Tables
	var tables []*adopt.Table
	for _, byHand := range p.byHand.plan.Tables {
		i := slices.IndexFunc(automaticTables, func(t *adopt.Table) bool { return t.Name == byHand.Name })
		if i < 0 {
			continue
		}
		automatic := automaticTables[i]
		isSkippedByApply := automatic.Raft == "" && automatic.Source == nil
		isMigratedByHand := byHand.Raft != ""
		hasFurtherNotes := len(without(byHand.Notes, automatic.Notes)) > 0
		if isSkippedByApply && (isMigratedByHand || hasFurtherNotes) {
			tables = append(tables, byHand)
		}
	}
	return tables
}

// without returns the lines that are not among others.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}
