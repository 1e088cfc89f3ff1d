package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/client"
)

// runLeave implements "postraft adopt --leave", which migrates from raft tables back to files.
func (c *adoptCommand) runLeave(ctx context.Context) error {
	settings, err := c.readPostfixSettings(ctx)
	if err != nil {
		return err
	}
	status, agentErr := c.client().Status(ctx)
	plan, err := adopt.NewLeaveWithOptions(settings, adopt.Options{Names: c.options.Names, Mirrors: status.Mirrors}, status.Aliases)
	if err != nil {
		return err
	}

	m := &migration{plan: plan, copied: c.yes}
	m.setAgent(status, agentErr)
	c.findOtherInstances(ctx, m)
	if err := c.exportAndVerify(ctx, m); err != nil {
		return err
	}
	if c.lines == linesChange {
		if err := checkAlreadyExported(plan); err != nil {
			return err
		}
	}

	m.steps = plan.LeaveSteps(c.stepsConfig)
	if agentErr != nil && m.steps.IsEmpty() {
		return agentErr // Only the agent knows whether it serves this Postfix through aliases on its own sockets.
	}
	m.steps.Notes = append(m.steps.Notes, plan.Leftovers(ctx, c.postfix, c.stepsConfig, status.Mirrors)...)
	if err := c.printMigration(m); err != nil {
		return err
	}
	if len(plan.Verified()) < len(plan.Tables) {
		return api.Errorf(api.NotFound, "some answers differ").Advise("review them before you change main.cf")
	}
	return nil
}

// findOtherInstances notes the Postfix instances besides this one that use the agent. If that fails, "postraft leave" still asks.
func (c *adoptCommand) findOtherInstances(ctx context.Context, m *migration) {
	if m.status == nil {
		return
	}
	instances, _ := c.dependentInstances(ctx)
	own := c.postfixInfo(m).ConfigDirectory
	m.otherInstances = slices.DeleteFunc(instances, func(name string) bool { return name == own || !filepath.IsAbs(name) })
}

// leaveNotes says what remains to be done after the way back.
func (c *adoptCommand) leaveNotes(m *migration) []string {
	var notes []string
	if !c.apply {
		notes = append(notes, "later changes of the raft tables are not written to the files; to see them, run: postraft table diff NAME FILE")
	}
	switch {
	case len(m.otherInstances) > 0:
		return append(notes, "keep the agent running, because other Postfix instances use it: "+strings.Join(m.otherInstances, ", "))
	case m.status == nil:
		return notes
	case c.apply:
		return append(notes, "Postfix on this host no longer uses postraft; to remove the node, run: postraft leave")
	default:
		return append(notes,
			"once you have run these commands, Postfix on this host no longer uses postraft; only then remove the node with: postraft leave")
	}
}

// exportAndVerify compares the files with the raft tables, and rewrites them if --yes was given.
func (c *adoptCommand) exportAndVerify(ctx context.Context, m *migration) error {
	agent := c.exportClient(m)
	if err := m.plan.CompareFiles(ctx, c.postfix, agent); err != nil {
		return err
	}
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
		return c.client()
	}
	var totalBytes int64
	for _, table := range m.status.Tables {
		totalBytes += table.Bytes
	}
	return c.bulkClient(totalBytes)
}

// checkAlreadyExported returns an error unless every file answers like its raft table. Caches are
// not exported.
func checkAlreadyExported(plan *adopt.Plan) error {
	for _, table := range plan.Tables {
		if table.Cache || table.State == adopt.Equal && table.Check.Equal() {
			continue
		}
		return api.Errorf(api.BadData, "%s does not answer as the raft table %s does", table.Name, table.Raft).
			Advise("write its files first: postraft adopt --leave --yes")
	}
	return nil
}

// leaveGrid lists what becomes of each raft table.
func leaveGrid(plan *adopt.Plan) *grid {
	g := newGrid("TABLE", "IN", "BECOMES", "ITS FILES")
	for _, table := range plan.Tables {
		g.add(postfixName(table.Raft), describePlaces(table), table.Name, describeFiles(table))
	}
	return g
}

func describeFiles(table *adopt.Table) string {
	switch {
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
