package cli

import (
	"context"
	"os"
	"slices"

	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/client"
)

// Without --apply, --yes or --lines, adopt shows a preview. It is planned by the same code as --apply, from the same observations, so
// the two cannot disagree. The preview only needs less: neither root nor a running agent.

// plannedChanges is the part of the JSON preview that says how --apply would change the configuration.
type plannedChanges struct {
	FrontEnd   []string `json:"front_end"`
	Change     []string `json:"change"`
	PostraftCF []string `json:"postraft_cf"`
}

// runPreview prints what --apply would do, followed by the commands for a migration by hand.
func (c *adoptCommand) runPreview(ctx context.Context) error {
	relay, err := adopt.InspectRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	m, err := c.planPreview(ctx, relay)
	if err != nil {
		return err
	}
	m.steps, err = relay.Steps(ctx, m.plan)
	if err != nil {
		m.steps = stepsWithNote("the changes of --apply are unknown: " + api.Classify(err).Text)
	}
	byHand, err := c.planByHandInstead(ctx, relay, m)
	if err != nil {
		return err
	}

	if c.json {
		return c.printJSON(c.previewResult(m, byHand))
	}
	c.printOverview(m)
	c.printTableNotes(m)
	c.printOutcomes(m)
	c.printChanges(m, m.steps)
	if isPending(m) || len(m.plan.Shared()) > 0 {
		c.printf("Nothing was changed. --apply carries out this plan.")
	} else {
		c.printf("There is nothing to change.")
	}
	c.printByHandInstead(m, byHand)
	for _, warning := range without(byHand.steps.Warnings, m.steps.Warnings) {
		c.warnf("%s", warning)
	}
	if notes := c.previewNotes(m, byHand); len(notes) > 0 {
		c.printBlankLine()
		c.printNotes(notes)
	}
	return nil
}

// stepsWithNote returns steps that change nothing.
func stepsWithNote(note string) *adopt.Steps {
	return &adopt.Steps{FrontEnd: []string{}, Change: []string{}, PostraftCF: []string{}, Back: []string{}, Notes: []string{note}}
}

// isPending reports whether --apply would change anything.
func isPending(m *migration) bool {
	return !m.steps.IsEmpty() || m.plan.Settings.IsUnfinished()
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

// planByHandInstead returns the migration by hand that has the same options as a previewed one.
func (c *adoptCommand) planByHandInstead(ctx context.Context, relay *adopt.Relay, m *migration) (*migration, error) {
	var agent *client.Client
	if m.status != nil {
		agent = c.bulkClient(m.plan.TotalBytes())
	}
	plan, err := relay.PlanByHand(ctx, m.plan, agent)
	if err != nil {
		return nil, err
	}
	if plan == nil {
		return &migration{plan: &adopt.Plan{Settings: m.plan.Settings}, steps: stepsWithNote("these options need --apply")}, nil
	}
	c.stepsConfig.Aliases = relay.Status.Aliases
	steps, err := plan.Steps(ctx, plan.Verified(), c.stepsConfig)
	if err != nil {
		return nil, err
	}
	return &migration{plan: plan, steps: steps}, nil
}

// previewResult returns the JSON of a preview. Scripts run its commands, so those are the ones by hand.
func (c *adoptCommand) previewResult(m, byHand *migration) adoptResult {
	steps := *byHand.steps
	steps.Notes = c.previewNotes(m, byHand)
	steps.Warnings = slices.Concat(m.steps.Warnings, without(steps.Warnings, m.steps.Warnings))
	steps.Template = m.steps.Template
	steps.FileEdits = m.steps.FileEdits
	steps.Pending = steps.Pending || isPending(m)

	result := c.jsonResult(m)
	result.Steps = &steps
	result.Apply = &plannedChanges{FrontEnd: m.steps.FrontEnd, Change: m.steps.Change, PostraftCF: m.steps.PostraftCF}
	return result
}

// previewNotes returns the general notes of both migrations, each once.
func (c *adoptCommand) previewNotes(m, byHand *migration) []string {
	notes := c.generalNotes(m)
	if os.Geteuid() != 0 {
		notes = append(notes, "--apply needs root, and then also migrates the tables that this user cannot read")
	}
	return append(notes, without(byHand.steps.Notes, notes)...)
}

// printByHandInstead prints the commands of a migration by hand, and the tables that only it can migrate.
func (c *adoptCommand) printByHandInstead(m, byHand *migration) {
	others := &migration{plan: &adopt.Plan{Tables: onlyByHand(m.plan, byHand.plan)}}
	if len(others.plan.Tables) > 0 {
		c.printf("\nA migration by hand treats these tables differently:\n")
		c.printGrid(adoptGrid(others))
		c.printTableNotes(others)
		for _, table := range others.plan.Tables {
			if !table.Check.Equal() {
				c.printComparison(table.Raft, table.Name.String(), table.Check, maxShownDifferences)
			}
		}
	}
	if !byHand.steps.IsEmpty() {
		c.printf("\nTo migrate by hand instead, without mirrors and without the standby, --yes imports the tables and verifies them. " +
			"The following steps come after that.")
		c.printCommands(byHand)
	}
}

// onlyByHand returns the tables that --apply leaves as they are, and that a migration by hand has read or tried to read.
func onlyByHand(applied, byHand *adopt.Plan) []*adopt.Table {
	var tables []*adopt.Table
	for _, table := range byHand.Tables {
		i := slices.IndexFunc(applied.Tables, func(twin *adopt.Table) bool { return twin.Name == table.Name })
		if i < 0 || applied.Tables[i].Raft != "" || applied.Tables[i].Source != nil {
			continue
		}
		if table.Raft != "" || len(without(table.Notes, applied.Tables[i].Notes)) > 0 {
			tables = append(tables, table)
		}
	}
	return tables
}

// without returns the lines that are not among others.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}
