package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cmd/internal/setup"
	"postraft/dict/source"
	"postraft/ops/adopt"
	"postraft/ops/api"
)

func (c *adoptCommand) relayConfig() adopt.RelayConfig {
	return adopt.RelayConfig{
		Steps:   c.stepsConfig,
		Agent:   c.client(),
		Wait:    c.wait,
		OnStage: c.printStage,
		DataDir: c.configuredDataDir(),
	}
}

// configuredDataDir returns the data directory that the environment or the configuration file gives the agent, or "" if that is not
// known. A file with another run directory belongs to another agent.
func (a *app) configuredDataDir() string {
	if dir := a.getenv(dataDirVariable); dir != "" {
		return dir
	}
	dirs, err := setup.ConfiguredDirs("", a.config.Environ)
	if err != nil || filepath.Clean(dirs.Run) != filepath.Clean(a.runDir) {
		return "" // The agent may be down because of this error, which must not block the way back.
	}
	return dirs.Data
}

// printStage announces a stage of the migration.
func (c *adoptCommand) printStage(name string) {
	if c.isShort() {
		c.printf("... %s", name)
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
	if c.json {
		return c.printJSON(plan.TemplateLines(steps))
	}
	c.printLines(plan.TemplateLines(steps))
	if !steps.IsEmpty() {
		c.warnf("this relay does not have all these lines yet; run postraft adopt --apply before you deploy them")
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

	m, err := c.planApply(ctx, relay)
	if err != nil {
		return err
	}
	if err := c.reviewPlan(ctx, relay, m); err != nil {
		return err
	}
	outcome, err := c.carryOut(ctx, relay, m)
	if err != nil {
		for _, note := range relay.Discard(ctx, m.plan) {
			c.warnf("%s", note)
		}
		return err
	}

	m.steps.Notes = slices.Concat(m.steps.Notes, outcome.Notes, outcome.Remarks)
	if c.leave {
		c.findOtherInstances(ctx, m)
		m.steps.Notes = append(m.steps.Notes, m.plan.Leftovers(ctx, c.postfix, c.stepsConfig, relay.Status.Mirrors)...)
	}
	return c.printApplied(m, outcome)
}

// carryOut copies the tables, and changes the configurations.
func (c *adoptCommand) carryOut(ctx context.Context, relay *adopt.Relay, m *migration) (*adopt.Outcome, error) {
	if err := c.copyTables(ctx, m); err != nil {
		return nil, err
	}
	// A revert may have chosen another file for a table since the plan was shown.
	steps, err := relay.Steps(ctx, m.plan)
	if err != nil {
		return nil, err
	}
	m.steps = steps
	return relay.Apply(ctx, m.plan, steps)
}

// printText prints a line, unless the output is JSON.
func (c *adoptCommand) printText(format string, args ...any) {
	if !c.json {
		c.printWrapped(fmt.Sprintf(format, args...))
	}
}

// planApply reads the tables, and compares them with the raft tables. It changes nothing.
func (c *adoptCommand) planApply(ctx context.Context, relay *adopt.Relay) (*migration, error) {
	if c.leave {
		return c.planLeave(ctx, relay)
	}
	plan, err := relay.NewPlan(c.options)
	if err != nil {
		return nil, err
	}
	return c.loadAndCompare(ctx, relay, plan)
}

// reviewPlan shows the plan, and returns an error unless it can and may be carried out.
func (c *adoptCommand) reviewPlan(ctx context.Context, relay *adopt.Relay, m *migration) error {
	if c.isShort() {
		c.printShortTables(m)
	} else if !c.json {
		c.printOverview(m)
		c.printTableNotes(m)
	}
	if err := m.plan.CheckConflicts(); err != nil {
		return err
	}
	steps, err := relay.Steps(ctx, m.plan)
	if err != nil {
		return err
	}
	isWatched, err := c.offerToWatch(m, steps)
	if err != nil {
		return err
	}
	if isWatched {
		steps, err = relay.Steps(ctx, m.plan)
		if err != nil {
			return err
		}
	}
	if c.isShort() {
		c.printShortChanges(m, steps)
	} else if !c.json {
		c.printChanges(m, steps)
	}

	switch {
	case c.yes || steps.IsEmpty() && !relay.Settings.IsUnfinished():
		return nil
	case c.json:
		return notConfirmedError()
	case c.leave:
		return c.confirm("Migrate this relay back to its original tables now?")
	default:
		return c.confirm("Migrate this relay now?")
	}
}

// offerToWatch asks a person whether the agent should watch the generated files, and reports whether it has added them to the plan.
func (c *adoptCommand) offerToWatch(m *migration, steps *adopt.Steps) (bool, error) {
	if c.yes || !c.isInteractive() || len(steps.Generated) == 0 {
		return false, nil
	}
	c.printWrapped("These tables seem to be generated by another program: " + strings.Join(steps.Generated, ", ") + ". If the agent " +
		"watches them, Postfix keeps reading them here, and the other relays get each change. Otherwise their changes will have no effect.")
	isAccepted, err := c.offer("Watch these files, and let the agent read them?")
	if err != nil || !isAccepted {
		return false, err
	}
	m.plan.Options.Watch = slices.Concat(m.plan.Options.Watch, steps.Generated)
	return true, nil
}

func (c *adoptCommand) printChanges(m *migration, steps *adopt.Steps) {
	if !c.leave && len(m.plan.Shared()) > 0 {
		c.printBlankLine()
		c.printWrapped("Unless a reason is given above, a table is looked up only a few times per message. " +
			"As proxy:raft: it then costs little, and its changes take effect at once.")
	}
	c.printSection("This is added to the agent's settings:", steps.PostraftCF)
	c.printSection("Postfix's configuration is changed as by these commands:", slices.Concat(steps.FrontEnd, steps.Change))
	if c.verbose {
		for _, file := range m.plan.Diff(steps) {
			c.printSection("This is the change of "+file.Name+":", file.Unified)
		}
	}
	c.printSection("These edits of original files are carried over:", steps.FileEdits)
	c.printRemarks(steps)
	c.printBlankLine()
	if m.plan.Settings.IsUnfinished() {
		c.printf("An earlier run has not finished. This one continues from there.")
	}
}

// copyTables imports the tables or writes their files, and fails unless all answers are equal.
func (c *adoptCommand) copyTables(ctx context.Context, m *migration) error {
	shownNotes := map[*adopt.Table]int{}
	for _, table := range m.plan.Tables {
		shownNotes[table] = len(table.Notes)
	}
	copyAndVerify := c.importAndVerify
	if c.leave {
		// The raft tables may have changed while the operator was asked.
		if err := m.plan.CompareFiles(ctx, c.postfix, c.exportClient(m)); err != nil {
			return err
		}
		m.copied = true
		copyAndVerify = c.exportAndVerify
	}
	if err := copyAndVerify(ctx, m); err != nil {
		return err
	}

	if c.isShort() {
		c.printDifferences(m)
	} else if !c.json {
		c.printOutcomes(m)
	}
	for _, table := range m.plan.Tables {
		for _, note := range table.Notes[shownNotes[table]:] {
			c.printText("%s: %s", table.Name, note)
		}
	}
	for _, table := range m.plan.Shared() {
		if !table.Check.Equal() && !c.options.Force {
			alternative := "as a last resort keep it out of the cluster with --except"
			if c.leave {
				alternative = "switch anyway with --force"
			}
			return api.Errorf(api.NotFound, "%s and the raft table %s: %s", table.Name, table.Raft, table.Check.Failure()).
				Advise("the configuration was not changed; correct the table and repeat the command, or %s", alternative)
		}
	}
	return nil
}

func (c *adoptCommand) printApplied(m *migration, outcome *adopt.Outcome) error {
	if c.json {
		result := c.jsonResult(m)
		result.Outcome = outcome
		return c.printJSON(result)
	}

	if c.isShort() {
		c.printShortResult(m, outcome)
		c.printSection(gapHeading, outcome.GapCommands)
		return nil
	}

	c.printBlankLine()
	result, canRevert := c.describeResult(m, outcome)
	if canRevert {
		result += " " + revertAdvice
	}
	c.printWrapped(result)
	for _, backup := range outcome.Backups {
		c.printf("The previous configuration is in %s", backup)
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
	c.printSection(gapHeading, outcome.GapCommands)
	return nil
}

const gapHeading = "During an outage, this relay would reject recipients that were added on other relays. To defer them instead, run:"

const revertAdvice = "To revert, run: postraft adopt --leave --apply"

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

func hasFallback(table *adopt.Table) bool {
	return table.Fallback != ""
}

func staysOnServer(table *adopt.Table) bool {
	return table.Raft == "" && source.IsServerType(table.Name.Type)
}
