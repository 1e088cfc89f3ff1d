package app

// This file finds the hint for a command that has run and failed because an argument is of the wrong kind, such as an address where a
// table belongs. It runs only after a failure, so it can neither slow down nor reject a command that works.

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/hint"
	"postraft/dict"
	"postraft/ops/api"
)

// argumentHint returns the hint for the failure of a command with at least one argument, or "" if the arguments do not explain it.
func (a *App) argumentHint(cmd *cobra.Command, args []string, err error) string {
	if cmderr.IsSilent(err) {
		return ""
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return a.fileHint(cmd, args, pathErr)
	}

	kind := api.Classify(err).Kind
	isMissing := kind == api.NotFound || kind == api.NoTable
	isInvalid := kind == api.BadData || kind == api.Usage
	switch {
	case isMissing && cmderr.CommandName(cmd) == "remove":
		return a.removeHint(cmd, args[0])
	case cmderr.CommandName(cmd) == "join":
		return hint.ForJoinAddress(args[0])
	case !isTableArgument(cmd, 0):
		return ""
	case isMissing, isInvalid && dict.CheckTableName(args[0]) != nil:
		return a.tableHint(cmd, args)
	case isInvalid && cmderr.CommandName(cmd) == "table import" && namesDirectory(args[len(args)-1]):
		return hint.ImportIsForOneFile
	case isInvalid && cmd.Flags().Changed("type"):
		return hint.ForTableType(cmd.Flag("type").Value.String())
	default:
		return ""
	}
}

// removeHint returns the hint for a "postraft remove" that was given a key or a table instead of a node.
func (a *App) removeHint(cmd *cobra.Command, name string) string {
	if strings.ContainsAny(name, "@.:") || slices.Contains(a.knownTables(cmd.Context()), name) {
		return hint.RemoveIsForNodes
	}
	return ""
}

func namesDirectory(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && info.IsDir()
}

// tableHint returns the hint for a first argument that should name a table.
func (a *App) tableHint(cmd *cobra.Command, args []string) string {
	tables := a.knownTables(cmd.Context())
	switch {
	case slices.Contains(tables, args[0]):
		return "" // Something else is missing, such as the key.
	case len(args) > 1 && !isTableArgument(cmd, 1) && slices.Contains(tables, bareTableName(args[1])):
		return "the table comes first: " + cmderr.UsageOf(cmd)
	}
	switch cmderr.CommandName(cmd) {
	case "table create", "table import", "table watch-file", "table drop":
		tables = nil // The name may be meant as a new one, and a wrong guess would lead the user to replace or drop another table.
	}
	advice := hint.ForTable(args[0], tables)
	if cmderr.CommandName(cmd) == "put" {
		return a.missingTableHint(a.purposeOf(cmd.Context(), args[0]), advice)
	}
	return advice
}

func (a *App) fileHint(cmd *cobra.Command, args []string, err *fs.PathError) string {
	if errors.Is(err, syscall.ENOTDIR) && cmderr.CommandName(cmd) == "apply" {
		return "for a single file, use: " + a.Suggest("table import NAME FILE").String()
	}
	if errors.Is(err, fs.ErrNotExist) && cmderr.CommandName(cmd) == "snapshot save" {
		return "create its directory first"
	}
	if !errors.Is(err, fs.ErrNotExist) || !isTableArgument(cmd, 0) {
		return ""
	}
	if advice := hint.ForMissingFile(err.Path); advice != "" {
		return advice
	}
	if _, statErr := os.Stat(args[0]); statErr == nil {
		return "the table comes first, and then the file: " + cmderr.UsageOf(cmd)
	}
	return ""
}
