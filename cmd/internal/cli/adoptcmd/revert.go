package adoptcmd

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/client"
)

// A revert is one run of "adopt --leave".
type revert struct {
	*progress
	*adopt.Revert
	export *adopt.Export // has the entries that the raft tables had when they were last read

	otherInstances []string // the Postfix instances that still use the agent afterwards
}

// runLeave implements "postraft adopt --leave" without --apply. It prints the commands of a revert, and with --yes writes the files.
func (c *adoptCommand) runLeave(ctx context.Context) error {
	relay, err := adopt.InspectRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	r, err := c.planLeave(ctx, relay)
	if err != nil {
		return err
	}
	r.copied = c.yes
	c.findOtherInstances(ctx, r)
	if err := c.exportAndVerify(ctx, r); err != nil {
		return err
	}
	if c.lines == linesChange && !c.options.Force {
		if err := c.checkAlreadyExported(r); err != nil {
			return err
		}
	}

	r.steps = r.StepsByHand()
	if r.agentErr != nil && r.steps.IsEmpty() {
		return r.agentErr // Only the agent knows whether it serves this Postfix through aliases on its own sockets.
	}
	r.steps.Notes = append(r.steps.Notes, r.Leftovers(ctx, c.postfix)...)
	if err := c.printRevert(r); err != nil {
		return err
	}
	if c.needsAgent() && !c.options.Force && len(r.Verified()) < len(r.Tables()) {
		return api.Errorf(api.NotFound, "some answers differ").Advise("review them before you change main.cf")
	}
	return nil
}

// applyRevert lists the steps of "adopt --leave --apply". Nothing is changed until the operator has confirmed the plan.
func (c *adoptCommand) applyRevert(ctx context.Context) error {
	relay, err := adopt.OpenRelay(ctx, c.relayConfig())
	if err != nil {
		return err
	}
	defer relay.Close()
	r, err := c.planLeave(ctx, relay)
	if err != nil {
		return err
	}
	if c.WantsShortForm() {
		c.printShortLeaveTables(r)
	} else if !c.JSON {
		c.printLeaveOverview(r)
	}
	r.steps, err = r.Steps()
	if err != nil {
		return err
	}
	if c.WantsShortForm() {
		c.printShortChanges(r.progress)
	} else if !c.JSON {
		c.printChanges(r.progress)
	}
	if err := c.confirmSteps(r.progress, "Migrate this relay back to its original tables now?"); err != nil {
		return err
	}
	outcome, err := c.exportAndSwitch(ctx, r)
	if err != nil {
		return err
	}
	c.findOtherInstances(ctx, r)
	r.steps.Notes = slices.Concat(r.steps.Notes, outcome.Notes, r.Leftovers(ctx, c.postfix))
	return c.printReverted(r, outcome)
}

// exportAndSwitch writes the files, and changes the configurations if all answers are equal, or if --force was given.
func (c *adoptCommand) exportAndSwitch(ctx context.Context, r *revert) (*adopt.Outcome, error) {
	shown := r.Tables()
	if err := c.exportCurrentEntries(ctx, r); err != nil {
		return nil, err
	}
	tables := r.Tables()
	if c.WantsShortForm() {
		c.printDifferences(tables)
	} else if !c.JSON {
		c.printLeaveComparisons(r)
	}
	c.printNewNotes(shown, tables)
	if !c.options.Force {
		if err := checkAnswers(tables, "switch anyway with --force"); err != nil {
			return nil, err
		}
	}

	// The export may have chosen another file for a table since the plan was shown.
	steps, err := r.Steps()
	if err != nil {
		return nil, err
	}
	r.steps = steps
	return r.Apply(ctx, r.export, steps)
}

// planLeave plans the revert, and compares the original tables with the raft tables. It changes nothing.
func (c *adoptCommand) planLeave(ctx context.Context, relay *adopt.Relay) (*revert, error) {
	planned, err := relay.NewRevert(c.options)
	if err != nil {
		return nil, err
	}
	r := &revert{progress: newProgress(relay, planned.Plan.Settings, relay.AgentError()), Revert: planned}
	r.export, err = r.PrepareExport(ctx, c.postfix, c.exportClient(r))
	if err != nil {
		return nil, err
	}
	return r, nil
}

// findOtherInstances notes the Postfix instances besides this one that use the agent. If that fails, "postraft leave" still asks.
func (c *adoptCommand) findOtherInstances(ctx context.Context, r *revert) {
	if r.status == nil {
		return
	}
	instances, _ := c.DependentInstances(ctx)
	own := c.postfixInfo(r.progress).ConfigDirectory
	r.otherInstances = slices.DeleteFunc(instances, func(name string) bool { return name == own || !filepath.IsAbs(name) })
}

// leaveNotes returns the notes of a revert that do not concern a single table, and what remains to be done after it.
func (c *adoptCommand) leaveNotes(r *revert) []string {
	notes := slices.Clone(r.steps.Notes)
	if !c.apply {
		notes = append(notes, "later changes of the raft tables are not written to the files; to see them, run: "+
			c.Suggest("table diff NAME FILE").String())
	}
	switch {
	case len(r.otherInstances) > 0:
		return append(notes, "keep the agent running, because other Postfix instances use it: "+strings.Join(r.otherInstances, ", "))
	case r.status == nil:
		return notes
	case c.apply:
		return append(notes, "Postfix on this host no longer uses postraft; "+c.adviseOnUnusedNode(r.status))
	default:
		return append(notes, "once you have run these commands, Postfix on this host no longer uses postraft; after that, "+
			c.adviseOnUnusedNode(r.status))
	}
}

// adviseOnUnusedNode says what to do with a node that Postfix no longer needs. The only voter of a cluster cannot leave it.
func (c *adoptCommand) adviseOnUnusedNode(status *api.Status) string {
	isOnlyVoter := slices.Equal(status.Voters, []string{status.Name})
	switch {
	case !isOnlyVoter:
		return "to remove the node, run: " + c.Suggest("leave").String()
	case len(status.Alive)+len(status.Failed) > 1:
		return "keep the agent running, because it is the only voter, and the other nodes need it"
	default:
		return "you can stop the agent of this last node, but first save its tables with: " + c.Suggest("snapshot save FILE").String()
	}
}

// exportCurrentEntries reads the raft tables again, which may have changed while the operator was asked, and then calls exportAndVerify.
func (c *adoptCommand) exportCurrentEntries(ctx context.Context, r *revert) error {
	export, err := r.PrepareExport(ctx, c.postfix, c.exportClient(r))
	if err != nil {
		return err
	}
	r.export = export
	r.copied = true
	return c.exportAndVerify(ctx, r)
}

// exportAndVerify writes the files if --yes was given, and compares their answers with those of the raft tables.
func (c *adoptCommand) exportAndVerify(ctx context.Context, r *revert) error {
	if r.copied {
		if err := r.export.Write(ctx, c.configDir); err != nil {
			return err
		}
	}
	if !c.needsAgent() {
		return nil
	}
	if err := r.export.Verify(ctx); err != nil {
		return unverifiedError(err)
	}
	return nil
}

// exportClient returns a client that has time for all tables.
func (c *adoptCommand) exportClient(r *revert) *client.Client {
	if r.status == nil {
		return c.Client()
	}
	var totalBytes int64
	for _, table := range r.status.Tables {
		totalBytes += table.Bytes
	}
	return c.BulkClient(totalBytes)
}

// checkAlreadyExported returns an error unless every file answers like its raft table. Caches are
// not exported.
func (c *adoptCommand) checkAlreadyExported(r *revert) error {
	for _, table := range r.Tables() {
		if table.Cache || table.State == adopt.Equal && table.Check.Equal() {
			continue
		}
		return api.Errorf(api.BadData, "%s does not answer as the raft table %s does", table.Name, table.Raft).
			Advise("write its files first: %s", c.suggestAdopt("--leave", "--yes"))
	}
	return r.Plan.CheckOriginals()
}
