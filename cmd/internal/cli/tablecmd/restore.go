package tablecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/ops/api"
)

type restoreCommand struct {
	*app.App
	version uint64
	dryRun  bool
	force   bool
}

func newRestoreCommand(a *app.App) *cobra.Command {
	c := &restoreCommand{App: a}
	cmd := &cobra.Command{
		Use:   "restore NAME --at-version CHANGE",
		Short: "Restore a previous version of a table",
		Long: `Restores a previous version of a table from this node's history, also if the table was dropped. This reverts all later changes
of the table. "postraft history TABLE" lists the changes. Give --at-version the number of the last one to keep.`,
		Example:           "  postraft table restore virtual_alias --at-version 1234 --dry-run",
		Args:              cobra.MatchAll(app.ExactArgs(1), c.requireVersion),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	app.AddDryRunFlag(cmd, &c.dryRun)
	app.AddOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().Uint64Var(&c.version, "at-version", 0, "number of the last `change` to keep, as shown by history")
	cmd.MarkFlagRequired("at-version")
	return cmd
}

// requireVersion says where to find the version, which cobra's error for a required flag would not.
func (c *restoreCommand) requireVersion(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("at-version") {
		return nil
	}
	return &cmderr.Usage{
		Text: "the flag --at-version is required",
		Hint: "find the change to return to with: " + c.Suggest("history", args[0]).String(),
	}
}

func (c *restoreCommand) run(ctx context.Context, args []string) error {
	result, err := c.Reviewed(c.Client()).RestoreVersion(ctx, args[0], c.version, c.dryRun, c.force)
	if err != nil {
		return err
	}
	if result.Table == dict.TokenTable && result.Added+result.Changed > 0 {
		c.Warnf("the restore revives earlier tokens and rights, even if they were revoked; review them with: %s", c.Suggest("token list"))
	}
	if c.JSON || c.dryRun {
		return c.PrintImport(app.Confirmation{}, api.ImportReply{ImportResult: result}) // Neither shows a confirmation.
	}

	var replaced string
	switch result.Was {
	case 0:
		replaced = "in place of no table"
	case result.Version:
		replaced = "as it was already"
	default:
		replaced = fmt.Sprintf("in place of version %d", result.Was)
	}
	done := c.DescribeImport(fmt.Sprintf("Restored %s to change %d", result.Table, c.version), result, c.undoFlags(ctx, result.Table)...)
	return c.PrintChange(done, result, "%s: as at index %d, %s: %s", result.Table, c.version, replaced, describe.ImportCounts(result))
}

// undoFlags returns the flags with which neither a later change nor a guard of the table blocks the undo of the restore.
func (c *restoreCommand) undoFlags(ctx context.Context, table string) []string {
	if !c.ShowsConfirmations() {
		return nil
	}
	if c.force || c.refusesProblems(ctx, table) {
		// The earlier state may have had problems, and it is still the state to return to.
		return []string{"--keep-modified", "--force"}
	}
	return append([]string{"--keep-modified"}, c.UndoFlags(ctx, table)...)
}

func (c *restoreCommand) refusesProblems(ctx context.Context, table string) bool {
	info, err := c.DetailsClient().Table(ctx, table)
	return err == nil && info.Settings.OnProblem == dict.RefuseProblems
}
