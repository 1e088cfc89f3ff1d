package entrycmd

// This file has what "postraft put" and "postraft delete" share: their flags, and the report after the write. A person at a terminal gets a
// confirmation, which is a sentence about the change and the command that undoes it. A script gets output only with --json or --dry-run.

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/client"
)

// writeCommand implements "postraft put" and "postraft delete", which share most flags.
type writeCommand struct {
	*app.App
	noFold bool
	force  bool
	dryRun bool

	members       []string         // to add to the alias, or to remove from it
	details       api.EntryDetails // of put
	onlyTemporary bool             // of delete
}

func (c *writeCommand) addFlags(cmd *cobra.Command) {
	c.AddWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	app.AddDryRunFlag(cmd, &c.dryRun)
	app.AddOverrideSourceFlag(cmd, &c.force)
}

// finish reports the successful write that agent has just made, and waits for the other nodes if the operator has asked for that.
func (c *writeCommand) finish(ctx context.Context, agent *client.Client, table string, key []byte) error {
	if c.dryRun {
		return c.reportDryRun(agent)
	}
	if err := c.reportWrite(ctx, agent, table, key); err != nil {
		return err
	}
	return c.WaitAllIfRequested(ctx, agent.Index())
}

func (c *writeCommand) reportDryRun(agent *client.Client) error {
	if err := c.PrintDryRun(app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review}); err != nil {
		return err
	}
	for _, entry := range c.Preview().Entries {
		if entry.Old != nil && entry.New != nil && c.mayHaveMeantMember(*entry.Old, *entry.New) {
			c.Tell(memberAdvice, "")
			break
		}
	}
	return nil
}

func (c *writeCommand) reportWrite(ctx context.Context, agent *client.Client, table string, key []byte) error {
	if c.JSON {
		return c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review})
	}
	if !c.ShowsConfirmations() {
		return nil
	}
	switch {
	case agent.Changed():
		c.confirmChange(ctx, table, key, agent.Index())
	case len(c.members) > 0:
		c.PrintConfirmation(app.Confirmationf("Nothing was changed, because %s already has those members.", screen.FormatField(key)))
	default:
		c.PrintConfirmation(app.Confirmationf("Nothing was changed, because %s already has that value.", screen.FormatField(key)))
	}
	return nil
}

// confirmChange confirms the change of a key at a raft index, with its old and new value if the table's history has them.
func (c *writeCommand) confirmChange(ctx context.Context, table string, key []byte, index uint64) {
	var undoFlags []string
	if c.force {
		undoFlags = c.UndoFlags(ctx, table)
	}
	event, isKnown := findEvent(ctx, c.App, table, key, index)
	if !isKnown {
		done := app.Confirmationf("Saved the change of %s in %s.", screen.FormatField(key), table)
		c.PrintConfirmation(done.WithUndo(entryUndoCommand(c.App, table, key).With(undoFlags...)))
		return
	}
	done := describeWrite(table, event, time.Now())
	if event.New != nil && c.mayHaveMeantMember(string(event.Old), string(event.New)) {
		done = done.WithAdvice(memberAdvice)
	}
	c.PrintConfirmation(done.WithUndo(undoCommandForEvent(ctx, c.App, table, event).With(undoFlags...)))
}

const memberAdvice = "To add a recipient and keep the others, use --member."

// mayHaveMeantMember reports whether a put drops recipients. Somebody who replaces "ann@example.com, bob@example.com" by "eve@example.com"
// may have meant to add that address.
func (c *writeCommand) mayHaveMeantMember(before, after string) bool {
	isPlainPut := len(c.members) == 0 && !c.onlyTemporary
	return isPlainPut && dropsMembers(before, after)
}
