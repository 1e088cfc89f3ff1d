package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// snapshotRestoreCommand implements "postraft snapshot restore".
type snapshotRestoreCommand struct {
	*app
	tables []string
	force  bool
	dryRun bool
}

func newSnapshotRestoreCommand(a *app) *cobra.Command {
	c := &snapshotRestoreCommand{app: a}
	cmd := &cobra.Command{
		Use:   "restore FILE|-",
		Short: "Restore the tables of a snapshot file on all nodes",
		Long: `Verifies a snapshot file, and then atomically restores its tables on all nodes, with their types, entries and settings.
For each table it reports on standard error how many entries were added, changed and removed, and how to undo that.

Without --table, tables that are not in the snapshot are dropped, and a warning names those that a source or a watched file
will overwrite. With --table, restoring a table that is synchronized from a source requires --force.`,
		Example: `  postraft snapshot restore before-upgrade.snapshot --dry-run
  postraft snapshot restore before-upgrade.snapshot --table virtual_alias`,
		Args: exactArgs(1),
		RunE: a.runE(c.run),
	}
	addOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().StringArrayVar(&c.tables, "table", nil, "restore only the table with this `name` (repeatable)")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "show what would be added, changed and removed, and change nothing")
	return cmd
}

func (c *snapshotRestoreCommand) run(ctx context.Context, args []string) error {
	report, err := c.upload(ctx, args[0])
	if err != nil {
		return err
	}
	c.warnOfRefusal()
	switch {
	case c.json:
		return c.printJSON(report)
	case c.dryRun:
		c.printChanges(report)
	default:
		c.printRestored(report)
	}
	return nil
}

func (c *snapshotRestoreCommand) upload(ctx context.Context, name string) (api.RestoreReport, error) {
	in, err := c.openInput(name)
	if err != nil {
		return api.RestoreReport{}, err
	}
	defer in.Close()
	bar := c.startProgress("sending", in.size, countBytes)
	defer bar.finish()

	agent := c.reviewed(c.bulkClient(max(in.size, 0)))
	snapshot := io.TeeReader(in, bar)
	if c.dryRun {
		return agent.DiffSnapshot(ctx, snapshot, c.tables)
	}
	return agent.RestoreSnapshotReport(ctx, snapshot, c.tables, c.force)
}

func (c *snapshotRestoreCommand) printChanges(report api.RestoreReport) {
	for _, table := range report.Changes {
		c.printf("%s", describeRestoredTable(table))
	}
	if report.Preview != nil && report.Preview.AffectsMail {
		c.writePreviewEntries(c.stdout)
		c.writePreviewRoutes(c.stdout)
	}
	c.printf("dry run: nothing was changed")
}

// printRestored prints the details on standard error, because scripts parse the list on standard output.
func (c *snapshotRestoreCommand) printRestored(report api.RestoreReport) {
	for _, name := range report.Tables {
		c.printf("%s: restored", name)
	}
	for _, table := range report.Changes {
		if table.Dropped {
			c.printDropped(table.Table, table.PreviousVersion)
		}
	}

	for _, table := range report.Changes {
		fmt.Fprintln(c.config.Stderr, describeRestoredTable(table))
	}
	undo := undoCommands(report)
	if len(undo) > 0 {
		fmt.Fprintln(c.config.Stderr, "To undo this restore:")
	}
	for _, command := range undo {
		fmt.Fprintln(c.config.Stderr, "  "+command)
	}
}

func describeRestoredTable(table tables.RestoredTable) string {
	text := fmt.Sprintf("%s: %d added, %d changed, %d removed", table.Table, table.Added, table.Changed, table.Removed)
	switch {
	case table.Created:
		return text + " (new table)"
	case table.Dropped:
		return text + " (not in the snapshot, so the table is dropped)"
	default:
		return text
	}
}

// undoCommands returns the commands that revert a restore. Tables depend on each other, so one command reverts them all where it can.
func undoCommands(report api.RestoreReport) []string {
	var commands []string
	hasSameTables := true
	for _, table := range report.Changes {
		hasSameTables = hasSameTables && !table.Created && !table.Dropped
		if command := undoCommandFor(table, report.Index); command != "" {
			commands = append(commands, command)
		}
	}
	if len(commands) <= 1 {
		return commands
	}
	if hasSameTables {
		return []string{fmt.Sprintf("postraft undo --index %d", report.Index)}
	}
	// The states between these commands may have problems, for which the first of them would be refused.
	for i := range commands {
		commands[i] += " --force"
	}
	return commands
}

// undoCommandFor returns the command that reverts the restore of one table, or "" if its entries are unchanged.
func undoCommandFor(table tables.RestoredTable, restoreIndex uint64) string {
	switch {
	case table.Created:
		return "postraft table drop " + table.Table
	case table.Dropped || table.Added+table.Changed+table.Removed > 0:
		return fmt.Sprintf("postraft table restore %s --at-version %d", table.Table, restoreIndex-1)
	default:
		return ""
	}
}
