package app

// This file connects the run method of a command to cobra, and adds what every command does before and after it.

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/ops/api"
)

// RunE adapts the run method of a command to cobra. It wraps each error in a cmderr.Failure, and
// reports a failure to write the result.
func (a *App) RunE(run func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.flags = cmd.Flags()
		a.InterruptReadsWith(cmd.Context())
		args = withBareTableNames(cmd, args)
		if makesOneChange(cmd) {
			a.write = cmderr.WriteTried
			if a.ShowsConfirmations() {
				a.HoldWarnings()
			}
		}
		err := run(cmd.Context(), args)
		a.ReleaseWarnings()
		a.reportReview(err)
		if IsSwitchedOn(cmd, "dry-run") {
			a.reportRefusal(cmd, err)
		}
		if a.OutputError() != nil && (err == nil || cmderr.IsSilent(err)) {
			err = a.OutputError()
		}
		if err == nil {
			return nil
		}
		failure := &cmderr.Failure{Command: cmderr.CommandName(cmd), Err: err, Write: a.write}
		if len(args) > 0 {
			failure.Argument = args[0]
			failure.Hint = a.argumentHint(cmd, args, err)
		}
		return failure
	}
}

// reportRefusal says why the change of a dry run would be refused, if it would. err is the command's result.
func (a *App) reportRefusal(cmd *cobra.Command, err error) {
	preview := a.Preview()
	if preview.Refused == "" {
		return
	}
	refusal := api.Errorf(api.Refused, "%s", preview.Refused) // The result of an import has only the text.
	if preview.Refusal != nil {
		refusal = preview.Refusal.AsError()
	}
	if err != nil && api.ForOperator(err).Text == refusal.Text {
		return // The dry run itself fails with this refusal, as that of "replace" can.
	}

	// These are the two forms in which the command would print the refusal as its error.
	if !a.ShowsConfirmations() {
		a.Warnf("without --dry-run this would be refused: %v", refusal)
		return
	}
	a.Tell(cmderr.Explain(cmd, &cmderr.Failure{Err: refusal, Write: cmderr.WritePreviewed}))
}

// makesOneChange reports whether a command changes tables or tokens atomically, so that the change is either saved or not.
func makesOneChange(cmd *cobra.Command) bool {
	if IsSwitchedOn(cmd, "dry-run") {
		return false
	}
	return slices.Contains([]string{
		"put", "delete", "replace", "undo", "ban", "unban", "apply", "snapshot restore",
		"table create", "table set", "table rename", "table drop", "table import", "table restore",
		"token create", "token set", "token revoke",
	}, cmderr.CommandName(cmd))
}

// IsSwitchedOn reports whether a command has a boolean flag with this name, and that is true.
func IsSwitchedOn(cmd *cobra.Command, name string) bool {
	isOn, err := cmd.Flags().GetBool(name)
	return err == nil && isOn
}

// ShowHelp is the run function of a command that only groups subcommands.
func ShowHelp(cmd *cobra.Command, _ []string) error {
	return cmd.Help()
}
