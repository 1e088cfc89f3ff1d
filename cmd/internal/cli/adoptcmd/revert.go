package adoptcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/client"
)

// runLeave implements "postraft adopt --leave" without --apply. It prints the commands of a revert, and with --yes writes the files.
func (c *adoptCommand) runLeave(ctx context.Context) error {
	relay, err := adopt.InspectRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	m, err := c.planLeave(ctx, relay)
	if err != nil {
		return err
	}
	m.copied = c.yes
	c.findOtherInstances(ctx, m)
	if err := c.exportAndVerify(ctx, m); err != nil {
		return err
	}
	if c.lines == linesChange && !c.options.Force {
		if err := c.checkAlreadyExported(m.plan); err != nil {
			return err
		}
	}

	m.steps = m.plan.LeaveSteps(c.stepsConfig)
	if m.agentErr != nil && m.steps.IsEmpty() {
		return m.agentErr // Only the agent knows whether it serves this Postfix through aliases on its own sockets.
	}
	m.steps.Notes = append(m.steps.Notes, m.plan.Leftovers(ctx, c.postfix, c.stepsConfig, relay.Status.Mirrors)...)
	if c.WantsShortForm() && !c.yes && c.lines == "" {
		c.printShortLeavePreview(m)
	} else if err := c.printMigration(m); err != nil {
		return err
	}
	if c.needsAgent() && !c.options.Force && len(m.plan.Verified()) < len(m.plan.Tables) {
		return api.Errorf(api.NotFound, "some answers differ").Advise("review them before you change main.cf")
	}
	return nil
}

// planLeave plans the revert, and compares the original tables with the raft tables. It changes nothing.
func (c *adoptCommand) planLeave(ctx context.Context, relay *adopt.Relay) (*migration, error) {
	plan, err := relay.NewLeave(c.options.Names)
	if err != nil {
		return nil, err
	}
	plan.Options.Force = c.options.Force
	m := &migration{plan: plan}
	m.setAgent(relay.Status, relay.AgentError())
	if err := plan.CompareFiles(ctx, c.postfix, c.exportClient(m)); err != nil {
		return nil, err
	}
	return m, nil
}

// findOtherInstances notes the Postfix instances besides this one that use the agent. If that fails, "postraft leave" still asks.
func (c *adoptCommand) findOtherInstances(ctx context.Context, m *migration) {
	if m.status == nil {
		return
	}
	instances, _ := c.DependentInstances(ctx)
	own := c.postfixInfo(m).ConfigDirectory
	m.otherInstances = slices.DeleteFunc(instances, func(name string) bool { return name == own || !filepath.IsAbs(name) })
}

// leaveNotes says what remains to be done after the revert.
func (c *adoptCommand) leaveNotes(m *migration) []string {
	var notes []string
	if !c.apply {
		notes = append(notes, "later changes of the raft tables are not written to the files; to see them, run: "+
			c.Suggest("table diff NAME FILE").String())
	}
	switch {
	case len(m.otherInstances) > 0:
		return append(notes, "keep the agent running, because other Postfix instances use it: "+strings.Join(m.otherInstances, ", "))
	case m.status == nil:
		return notes
	case c.apply:
		return append(notes, "Postfix on this host no longer uses postraft; to remove the node, run: "+
			c.Suggest("leave").String())
	default:
		return append(notes,
			"once you have run these commands, Postfix on this host no longer uses postraft; only then remove the node with: "+
				c.Suggest("leave").String())
	}
}

// exportCurrentEntries reads the raft tables again, which may have changed while the operator was asked, and then calls exportAndVerify.
func (c *adoptCommand) exportCurrentEntries(ctx context.Context, m *migration) error {
	if err := m.plan.CompareFiles(ctx, c.postfix, c.exportClient(m)); err != nil {
		return err
	}
	m.copied = true
	return c.exportAndVerify(ctx, m)
}

// exportAndVerify writes the files if --yes was given, and compares their answers with those of the raft tables.
func (c *adoptCommand) exportAndVerify(ctx context.Context, m *migration) error {
	agent := c.exportClient(m)
	if m.copied {
		if err := m.plan.Export(ctx, c.postfix, agent, c.configDir); err != nil {
			return err
		}
	}
	if !c.needsAgent() {
		return nil
	}
	return c.verifyPlan(ctx, m.plan, agent)
}

// exportClient returns a client that has time for all tables.
func (c *adoptCommand) exportClient(m *migration) *client.Client {
	if m.status == nil {
		return c.Client()
	}
	var totalBytes int64
	for _, table := range m.status.Tables {
		totalBytes += table.Bytes
	}
	return c.BulkClient(totalBytes)
}

// checkAlreadyExported returns an error unless every file answers like its raft table. Caches are
// not exported.
func (c *adoptCommand) checkAlreadyExported(plan *adopt.Plan) error {
	for _, table := range plan.Tables {
		if table.Cache || table.State == adopt.Equal && table.Check.Equal() {
			continue
		}
		return api.Errorf(api.BadData, "%s does not answer as the raft table %s does", table.Name, table.Raft).
			Advise("write its files first: %s", c.suggestAdopt("--leave", "--yes"))
	}
	return plan.CheckOriginals()
}

// printShortLeavePreview prints what --leave --apply would do, without the commands and notes for a revert by hand.
func (c *adoptCommand) printShortLeavePreview(m *migration) {
	c.printShortLeaveTables(m)
	c.printDifferences(m)
	c.printShortChanges(m, m.steps)
	if m.steps.IsEmpty() {
		c.Printf("There is nothing to change.")
		c.printNotes(m.steps.Notes)
		return
	}
	c.PrintBlankLine()
	c.PrintWrapped("Nothing was changed. To migrate back, add --apply. For the commands and all notes, add --verbose.")
}

// printShortLeaveTables prints what becomes of each raft table. It keeps all notes about the tables, because they say what a file will lack.
func (c *adoptCommand) printShortLeaveTables(m *migration) {
	c.PrintWrapped(fmt.Sprintf("Tables in %s: %d to migrate back.", c.postfixInfo(m).ConfigDirectory, len(m.plan.Tables)))
	if m.status == nil {
		c.Printf("The agent is down.")
	}
	if len(m.plan.Tables) > 0 {
		g := screen.NewGrid("TABLE", "BECOMES", "ITS FILES")
		for _, table := range m.plan.Tables {
			g.Add(table.Raft, c.shortName(m, table), describeFiles(table))
		}
		c.PrintBlankLine()
		c.PrintFittedGrid(g)
	}
	c.printTableNotes(m)
	c.PrintBlankLine()
}

// leaveGrid lists what becomes of each raft table.
func leaveGrid(plan *adopt.Plan) *screen.Grid {
	g := screen.NewGrid("TABLE", "IN", "BECOMES", "ITS FILES")
	for _, table := range plan.Tables {
		g.Add(describe.PostfixName(table.Raft), describeParameters(table), table.Name, describeFiles(table))
	}
	return g
}

func describeFiles(table *adopt.Table) string {
	switch {
	case table.Cache && !table.Check.Equal():
		return "DOES NOT WORK: " + table.Check.Failure()
	case table.Cache && table.Check != nil:
		return "the server answers"
	case table.Cache:
		return "keeps its current entries"
	case table.State == adopt.Equal && table.MissingNotes() > 0:
		return fmt.Sprintf("to be written: have all entries, but lack %d notes", table.MissingNotes())
	case table.State == adopt.Equal:
		return "have all entries"
	case table.Source == nil:
		return "to be made"
	default:
		// The counts describe an import of the file, so the export adds what that would remove.
		counts := table.Counts
		return fmt.Sprintf("to be written: %d entries added, %d changed, %d removed", counts.Removed, counts.Changed, counts.Added)
	}
}
