package app

// This file defines the flags that several commands have.

import (
	"github.com/spf13/cobra"

	"postraft/dict/tablefile"
)

// These are fragments of the help for --force, which names every guard that it overrides.
const (
	ForceProblemsHelp = "make the change even if it would break mail and the table has --on-problem refuse"
	ForceImportHelp   = "the table's --max-removal and --on-problem refuse, empty keys or values, keys that look like rules, " +
		"an empty text, or a source whose next sync reverts the change"
)

// FlagGiven reports whether the command line has a flag, even with its default value.
func (a *App) FlagGiven(name string) bool {
	return a.flags.Changed(name)
}

// AddLocalFlag adds --local to a command that reads tables.
func (a *App) AddLocalFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.Local, "local", false,
		"read this node's tables without contacting the leader; they may lack recent changes")
}

// AddWaitAllFlag adds --wait-all to a command that changes tables. The command must call WaitAllIfRequested.
func (a *App) AddWaitAllFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.waitAll, "wait-all", false,
		"wait until every live member has applied the change and written its mirrors, and name those that are down; "+
			"exit 75 after --timeout")
}

// DigestsHelp is what --verbose adds to a list of tables.
const DigestsHelp = "sizes in bytes, versions and digests"

// AddVerboseFlag adds --verbose to a command whose result is shorter on a terminal. details names what the short form lacks.
func (a *App) AddVerboseFlag(cmd *cobra.Command, details string) {
	cmd.Flags().BoolVarP(&a.Verbose, "verbose", "v", false, "show "+details+" on a terminal too")
}

// AddOverrideSourceFlag adds --force to a command that changes a table without limits of its own.
func AddOverrideSourceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false,
		ForceProblemsHelp+", or if the table has a source or a watched file, whose next import reverts it")
}

// AddDryRunFlag adds --dry-run to a command that changes tables.
func AddDryRunFlag(cmd *cobra.Command, dryRun *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "report what would change, without changing anything")
}

// AddYesFlag adds --yes to a command that may ask for confirmation.
func AddYesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "do not ask for confirmation")
}

// AddConfigDirFlag adds --config-dir to a command that reads the configuration of a Postfix instance.
func AddConfigDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "config-dir", "", "configuration `directory` of the Postfix instance (default: that of postconf)")
}

// AddFormatFlag adds a flag that sets the option of the same name in format.
func AddFormatFlag(cmd *cobra.Command, format *tablefile.Options, name, usage string) {
	cmd.Flags().Func(name, usage, func(value string) error { return format.Set(name, value) })
}

// A FlagGroup is a section in the help of a command.
type FlagGroup struct {
	Title string
	Names []string // of the flags, in the order in which they are shown
}
