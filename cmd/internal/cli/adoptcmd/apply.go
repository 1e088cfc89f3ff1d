package adoptcmd

import (
	"context"
	"fmt"
	"slices"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/source"
)

func (c *adoptCommand) relayConfig() adopt.RelayConfig {
	return adopt.RelayConfig{
		Steps:    c.stepsConfig,
		Agent:    c.Client(),
		Wait:     c.wait,
		OnStage:  c.printStage,
		OnMerge:  c.reportMerge,
		OnReview: c.WarnOfProblems,
		DataDir:  c.ConfiguredDataDir(),
	}
}

// printStage announces a stage of the migration.
func (c *adoptCommand) printStage(name string) {
	if c.WantsShortForm() {
		c.Printf("... %s", name)
		return
	}
	c.printText("Next: %s", name)
}

// printTemplate implements --lines template. The lines are those of a repair, so they are right even after a template has undone the
// migration, and name no raft table that has yet to be imported.
func (c *adoptCommand) printTemplate(ctx context.Context) error {
	relay, err := adopt.OpenRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	defer relay.Close()
	plan, err := relay.NewPlan(adopt.Options{Repair: true, Keep: true})
	if err != nil {
		return err
	}
	if err := checkAlreadyImported(plan); err != nil {
		return err
	}
	steps, err := relay.Steps(ctx, plan)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(plan.TemplateLines(steps))
	}
	c.printLines(plan.TemplateLines(steps))
	if !steps.IsEmpty() {
		c.Warnf("this relay does not have all these lines yet; before you deploy them, run: %s", c.suggestAdopt("--apply"))
	}
	return nil
}

// runApply implements "postraft adopt --apply", in both directions.
func (c *adoptCommand) runApply(ctx context.Context) error {
	relay, err := adopt.OpenRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	defer relay.Close()
	if c.leave {
		return c.applyRevert(ctx, relay)
	}
	return c.applyMigration(ctx, relay)
}

// applyMigration lists the steps of "adopt --apply". Nothing is changed until the operator has confirmed the plan.
func (c *adoptCommand) applyMigration(ctx context.Context, relay *adopt.Relay) error {
	plan, err := relay.NewPlan(c.options)
	if err != nil {
		return err
	}
	m, err := c.loadAndCompare(ctx, relay, plan)
	if err != nil {
		return err
	}
	c.printTables(m, c.printShortTables)
	if err := plan.CheckConflicts(); err != nil {
		return err
	}
	if err := c.decideOnGeneratedFiles(plan); err != nil {
		return err
	}
	steps, err := relay.Steps(ctx, plan)
	if err != nil {
		return err
	}
	if err := c.confirmSteps(relay, m, steps, migrationQuestion(m, steps)); err != nil {
		return err
	}
	outcome, err := c.copyAndSwitch(ctx, relay, m, c.importAndVerify, "as a last resort keep it out of the cluster with --except")
	if err != nil {
		c.WarnOfEach(relay.Discard(ctx, plan))
		c.warnOfUnprintedMerges()
		return err
	}
	return c.printApplied(m, outcome)
}

// applyRevert lists the steps of "adopt --leave --apply". Nothing is changed until the operator has confirmed the plan.
func (c *adoptCommand) applyRevert(ctx context.Context, relay *adopt.Relay) error {
	m, err := c.planLeave(ctx, relay)
	if err != nil {
		return err
	}
	c.printTables(m, c.printShortLeaveTables)
	steps, err := relay.Steps(ctx, m.plan)
	if err != nil {
		return err
	}
	if err := c.confirmSteps(relay, m, steps, "Migrate this relay back to its original tables now?"); err != nil {
		return err
	}
	outcome, err := c.copyAndSwitch(ctx, relay, m, c.exportCurrentEntries, "switch anyway with --force")
	if err != nil {
		return err
	}
	c.findOtherInstances(ctx, m)
	m.steps.Notes = append(m.steps.Notes, m.plan.Leftovers(ctx, c.postfix, c.stepsConfig, relay.Status.Mirrors)...)
	return c.printApplied(m, outcome)
}

// printText prints a line, unless the output is JSON.
func (c *adoptCommand) printText(format string, args ...any) {
	if !c.JSON {
		c.PrintWrapped(fmt.Sprintf(format, args...))
	}
}

// printTables prints what becomes of each table. printShort prints the short form.
func (c *adoptCommand) printTables(m *migration, printShort func(*migration)) {
	if c.WantsShortForm() {
		printShort(m)
	} else if !c.JSON {
		c.printOverview(m)
		c.printTableNotes(m)
	}
}

// confirmSteps makes steps those of a migration, prints them, and returns an error unless they may be made.
func (c *adoptCommand) confirmSteps(relay *adopt.Relay, m *migration, steps *adopt.Steps, question string) error {
	m.steps = steps
	if c.WantsShortForm() {
		c.printShortChanges(m, steps)
	} else if !c.JSON {
		c.printChanges(m, steps)
	}
	switch {
	case c.yes || steps.IsEmpty() && !relay.Settings.IsUnfinished():
		return nil
	case c.JSON:
		return screen.NotConfirmedError()
	default:
		return c.Confirm(question)
	}
}

func (c *adoptCommand) printChanges(m *migration, steps *adopt.Steps) {
	if !c.leave && len(m.plan.Shared()) > 0 {
		c.PrintBlankLine()
		c.PrintWrapped("Unless a reason is given above, a table is looked up only a few times per message. " +
			"As proxy:raft: it then costs little, and its changes take effect at once.")
	}
	c.printSection("This is added to the agent's settings:", steps.PostraftCF)
	c.printSection("Postfix's configuration is changed as by these commands:", slices.Concat(steps.FrontEnd, steps.Change))
	if len(steps.Reasons) > 0 {
		c.PrintBlankLine()
		c.printNotes(steps.Reasons)
	}
	if c.Verbose {
		for _, file := range m.plan.Diff(steps) {
			c.printSection("This is the change of "+file.Name+":", file.Unified)
		}
	}
	c.printSection("These edits of original files are carried over:", steps.FileEdits)
	c.printRemarks(steps)
	c.PrintBlankLine()
	if m.plan.Settings.IsUnfinished() {
		c.Printf("An earlier run has not finished. This one continues from there.")
	}
}

// copyAndSwitch calls copyTables, and changes the configurations if all answers are equal. alternative is advice for a table that differs.
func (c *adoptCommand) copyAndSwitch(
	ctx context.Context, relay *adopt.Relay, m *migration, copyTables func(context.Context, *migration) error, alternative string,
) (*adopt.Outcome, error) {
	shownNotes := map[*adopt.Table]int{}
	for _, table := range m.plan.Tables {
		shownNotes[table] = len(table.Notes)
	}
	if err := copyTables(ctx, m); err != nil {
		return nil, err
	}
	if c.WantsShortForm() {
		c.printDifferences(m)
	} else if !c.JSON {
		c.printOutcomes(m)
	}
	for _, table := range m.plan.Tables {
		for _, note := range table.Notes[shownNotes[table]:] {
			c.printText("%s: %s", table.Name, note)
		}
	}
	acceptsFailures := c.leave && c.options.Force // In a migration, --force only concerns generated files.
	for _, table := range m.plan.Shared() {
		if !table.Check.Equal() && !acceptsFailures {
			return nil, api.Errorf(api.NotFound, "%s and the raft table %s: %s", table.Name, table.Raft, table.Check.Failure()).
				Advise("the configuration was not changed; correct the table and repeat the command, or %s", alternative)
		}
	}

	// A revert may have chosen another file for a table since the plan was shown.
	steps, err := relay.Steps(ctx, m.plan)
	if err != nil {
		return nil, err
	}
	steps.LimitDiscardsTo(m.steps) // Somebody may have changed a table while the question was open.
	m.steps = steps
	outcome, err := relay.Apply(ctx, m.plan, steps)
	if err != nil {
		return nil, err
	}
	steps.Notes = slices.Concat(steps.Notes, outcome.Notes, outcome.Remarks)
	return outcome, nil
}

func (c *adoptCommand) printApplied(m *migration, outcome *adopt.Outcome) error {
	if c.JSON {
		result := c.jsonResult(m)
		result.Outcome = outcome
		result.Merges = c.merges
		return c.PrintJSON(result)
	}

	if c.WantsShortForm() {
		c.printShortResult(m, outcome)
		return nil
	}

	c.PrintBlankLine()
	result, canRevert := c.describeResult(m, outcome)
	if canRevert {
		result += " " + c.revertAdvice()
	}
	c.PrintWrapped(result)
	for _, backup := range outcome.Backups {
		c.Printf("The previous configuration is in %s", backup)
	}
	c.printNotes(c.generalNotes(m))

	var outages []string
	for _, dependency := range outcome.Dependencies {
		outages = append(outages, dependency.String())
		if rehearsal := dependency.RehearsalResult(); rehearsal != "" {
			outages = append(outages, "    "+rehearsal)
		}
	}
	c.printSection("What keeps working on this relay:", outages)
	return nil
}

func (c *adoptCommand) revertAdvice() string {
	return "To revert, run: " + c.suggestAdopt("--leave", "--apply").String()
}

// describeResult returns a sentence that says what --apply has achieved, and whether that is a new migration.
func (c *adoptCommand) describeResult(m *migration, outcome *adopt.Outcome) (result string, canRevert bool) {
	switch {
	case !outcome.Changed:
		return "There was nothing to change.", false
	case c.leave:
		return "Postfix uses its original tables again.", false
	case len(m.plan.Options.Watch) > 0:
		return "Postfix reads the watched files itself, and the agent publishes their changes for the other relays.", !c.options.Repair
	case c.options.Repair || len(m.plan.Shared()) == 0 && len(m.steps.FrontEnd) == 0:
		return "The migration of this relay is up to date.", false
	case slices.ContainsFunc(m.plan.Tables, isCoveredOnServer):
		return "Postfix is migrated. It still queries its database, and postraft answers while that is down.", true
	case len(m.plan.Shared()) == 0:
		return "Postfix is connected to the agent, and can use any raft table as proxy:raft:NAME.", false
	case slices.ContainsFunc(m.plan.Tables, staysOnServer):
		return "Postfix uses the raft tables, and still queries a server for the others.", true
	default:
		return "Postfix uses the raft tables, and no longer reads the original files.", true
	}
}

func staysOnServer(table *adopt.Table) bool {
	return table.Raft == "" && source.IsServerType(table.Name.Type)
}
