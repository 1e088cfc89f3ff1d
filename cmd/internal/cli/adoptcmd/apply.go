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
	plan, err := relay.NewMigration(adopt.Options{Repair: true, Keep: true})
	if err != nil {
		return err
	}
	if err := checkAlreadyImported(plan); err != nil {
		return err
	}
	steps, err := plan.Steps(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(plan.TemplateLines(steps))
	}
	c.printLines(plan.TemplateLines(steps))
	if obstacle := plan.DeferLookupObstacle(); obstacle != "" {
		c.Warnf("these lines cannot have the lookup that keeps mail for a new domain from bouncing, because %s; then print them again", obstacle)
	}
	if !steps.IsEmpty() {
		c.Warnf("this relay does not have all these lines yet; before you deploy them, run: %s", c.suggestAdopt("--apply"))
	}
	return nil
}

// applyMigration lists the steps of "adopt --apply". Nothing is changed until the operator has confirmed the plan.
func (c *adoptCommand) applyMigration(ctx context.Context) error {
	relay, err := adopt.OpenRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	defer relay.Close()
	plan, err := relay.NewMigration(c.options)
	if err != nil {
		return err
	}
	m, err := c.loadAndCompare(ctx, relay, plan)
	if err != nil {
		return err
	}
	if c.WantsShortForm() {
		c.printShortTables(m)
	} else if !c.JSON {
		c.printTables(m)
	}
	// This check precedes the notes, because its error explains a conflict, and a note would do that again.
	if err := m.Plan.CheckConflicts(); err != nil {
		return err
	}
	if c.WantsShortForm() {
		c.printShortTableAdvice(m)
	} else if !c.JSON {
		c.printTableNotes(m.Tables())
	}
	if err := c.decideOnGeneratedFiles(m); err != nil {
		return err
	}
	m.steps, err = plan.Steps(ctx)
	if err != nil {
		return err
	}
	if c.WantsShortForm() {
		c.printShortChanges(m.progress)
	} else if !c.JSON {
		c.printCostOfLookups(m)
		c.printChanges(m.progress)
	}
	if err := c.confirmSteps(m.progress, migrationQuestion(m)); err != nil {
		return err
	}
	outcome, err := c.importAndSwitch(ctx, m)
	if err != nil {
		c.WarnOfEach(plan.Discard(ctx))
		c.warnOfUnprintedMerges()
		return err
	}
	return c.printApplied(m, outcome)
}

// importAndSwitch imports the tables, and changes the configurations if all answers are equal.
func (c *adoptCommand) importAndSwitch(ctx context.Context, m *migration) (*adopt.Outcome, error) {
	shown := m.Tables()
	if err := c.importAndVerify(ctx, m); err != nil {
		return nil, err
	}
	if c.WantsShortForm() {
		c.printDifferences(m.Shared())
	} else if !c.JSON {
		c.printOutcomes(m)
	}
	c.printNewNotes(shown, m.Tables())
	if err := checkAnswers(m.Shared(), "as a last resort keep it out of the cluster with --except"); err != nil {
		return nil, err
	}

	steps, err := m.Steps(ctx)
	if err != nil {
		return nil, err
	}
	steps.LimitMergesTo(m.steps) // Somebody may have changed a file while the question was open.
	m.steps = steps
	outcome, err := m.Apply(ctx, steps)
	if err != nil {
		return nil, err
	}
	steps.Notes = slices.Concat(steps.Notes, outcome.Notes, outcome.Remarks)
	return outcome, nil
}

// printText prints a line, unless the output is JSON.
func (c *adoptCommand) printText(format string, args ...any) {
	if !c.JSON {
		c.PrintWrapped(fmt.Sprintf(format, args...))
	}
}

// confirmSteps returns an error unless the steps may be carried out.
func (c *adoptCommand) confirmSteps(p *progress, question string) error {
	switch {
	case c.yes || p.steps.IsEmpty() && !p.relay.Settings.IsUnfinished():
		return nil
	case c.JSON:
		return screen.NotConfirmedError()
	default:
		return c.Confirm(question)
	}
}

// printCostOfLookups explains why the tables without a note get no mirror.
func (c *adoptCommand) printCostOfLookups(m *migration) {
	if len(m.Shared()) > 0 {
		c.PrintBlankLine()
		c.PrintWrapped("Unless a reason is given above, a table is looked up only a few times per message. " +
			"As proxy:raft: it then costs little, and its changes take effect at once.")
	}
}

func (c *adoptCommand) printChanges(p *progress) {
	steps := p.steps
	c.printSection("This is added to the agent's settings:", steps.PostraftCF)
	c.printSection("Postfix's configuration is changed as by these commands:", slices.Concat(steps.FrontEnd, steps.Change))
	if len(steps.Reasons) > 0 {
		c.PrintBlankLine()
		c.printNotes(steps.Reasons)
	}
	if c.Verbose {
		for _, file := range p.relay.Diff(steps) {
			c.printSection("This is the change of "+file.Name+":", file.Unified)
		}
	}
	c.printSection("These edits of original files are carried over:", steps.FileEdits)
	c.printRemarks(steps)
	c.PrintBlankLine()
	if p.settings.IsUnfinished() {
		c.Printf("An earlier run has not finished. This one continues from there.")
	}
}

// printNewNotes prints the notes that the tables have gained since they were shown. Both lists describe the same tables.
func (c *adoptCommand) printNewNotes(shown, current []*adopt.Table) {
	for i, table := range current {
		for _, note := range table.Notes[len(shown[i].Notes):] {
			c.printText("%s: %s", table.Name, note)
		}
	}
}

// checkAnswers returns an error for the first table that answers differently from its raft table. alternative is advice for that case.
func checkAnswers(tables []*adopt.Table, alternative string) error {
	for _, table := range tables {
		if !table.Check.Equal() {
			return api.Errorf(api.NotFound, "%s and the raft table %s: %s", table.Name, table.Raft, table.Check.Failure()).
				Advise("the configuration was not changed; correct the table and repeat the command, or %s", alternative)
		}
	}
	return nil
}

func (c *adoptCommand) printApplied(m *migration, outcome *adopt.Outcome) error {
	if c.JSON {
		result := c.jsonResult(m.progress, m.Tables(), c.generalNotes(m))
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
	c.printBackups(outcome)
	c.printNotes(c.generalNotes(m))

	var outages []string
	for _, dependency := range dependenciesToPrint(outcome) {
		outages = append(outages, dependency.String())
		if rehearsal := dependency.RehearsalResult(); rehearsal != "" {
			outages = append(outages, "    "+rehearsal)
		}
		for _, remedy := range dependency.Remedies() {
			outages = append(outages, "    "+remedy)
		}
	}
	c.printSection("What keeps working on this relay:", outages)
	return nil
}

// dependenciesToPrint returns what keeps working in each kind of outage, or nil if the run has changed nothing. An earlier run has then
// printed it, and "postraft status --verbose" still does.
func dependenciesToPrint(outcome *adopt.Outcome) []api.Dependency {
	if !outcome.Changed {
		return nil
	}
	return outcome.Dependencies
}

func (c *adoptCommand) printBackups(outcome *adopt.Outcome) {
	for _, backup := range outcome.Backups {
		c.Printf("The previous configuration is in %s", backup)
	}
}

func (c *adoptCommand) revertAdvice() string {
	return "To revert, run: " + c.suggestAdopt("--leave", "--apply").String()
}

// describeResult returns a sentence that says what --apply has achieved, and whether that is a new migration.
func (c *adoptCommand) describeResult(m *migration, outcome *adopt.Outcome) (result string, canRevert bool) {
	switch {
	case !outcome.Changed:
		return "There was nothing to change.", false
	case len(m.Plan.Options.Watch) > 0:
		return "Postfix reads the watched files itself, and the agent publishes their changes for the other relays.", !c.options.Repair
	case c.options.Repair || len(m.Shared()) == 0 && len(m.steps.FrontEnd) == 0:
		return "The migration of this relay is up to date.", false
	case slices.ContainsFunc(m.Tables(), isCoveredOnServer):
		return "Postfix is migrated. It still queries its database, and postraft answers while that is down.", true
	case len(m.Shared()) == 0:
		return "Postfix is connected to the agent, and can use any raft table as proxy:raft:NAME.", false
	case slices.ContainsFunc(m.Tables(), staysOnServer):
		return "Postfix uses the raft tables, and still queries a server for the others.", true
	default:
		return "Postfix uses the raft tables, and no longer reads the original files.", true
	}
}

func staysOnServer(table *adopt.Table) bool {
	return table.Raft == "" && source.IsServerType(table.Name.Type)
}
