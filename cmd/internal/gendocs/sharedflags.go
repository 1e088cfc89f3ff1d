package main

// Many commands have the same flags, and the reference would repeat their descriptions up to a dozen times. So it describes them under
// one command, the model, and the others refer to that. For example, "put" is a model, and the entry of "delete" says:
//
//	Flags as for put: --dry-run, --force, --wait-all.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
)

// modelNames lists the commands to which others refer. If several have the same flag, the first one describes it.
var modelNames = []string{"put", "get", "table import", "table set", "table export", "token create"}

// referToModels returns the flags that the entry of cmd must describe itself, and one sentence for each model that describes others.
func referToModels(cmd *cobra.Command, flags []*pflag.Flag) (own []*pflag.Flag, references []string) {
	own = flags
	for _, model := range findModels(cmd.Root()) {
		if model == cmd {
			break // A reference to a later model would lead back to this one.
		}
		var shared []string
		var remaining []*pflag.Flag
		for _, flag := range own {
			if hasSameFlag(model, flag) {
				shared = append(shared, "`--"+flag.Name+"`")
			} else {
				remaining = append(remaining, flag)
			}
		}
		if len(shared) > 0 {
			references = append(references, fmt.Sprintf("Flags as for %s: %s.", commandLink(model), strings.Join(shared, ", ")))
		}
		own = remaining
	}
	return own, references
}

// findModels returns the models in the order of modelNames.
func findModels(root *cobra.Command) []*cobra.Command {
	var models []*cobra.Command
	for _, name := range modelNames {
		for _, cmd := range withSubcommands(root) {
			if cmderr.CommandName(cmd) == name {
				models = append(models, cmd)
			}
		}
	}
	return models
}

// hasSameFlag reports whether the model's description of a flag would be correct. The name alone does not show that, because a flag
// such as --force means something different for each kind of change.
func hasSameFlag(model *cobra.Command, flag *pflag.Flag) bool {
	return slices.ContainsFunc(visibleFlags(model), func(other *pflag.Flag) bool {
		return other.Name == flag.Name && other.Shorthand == flag.Shorthand && other.Usage == flag.Usage && other.DefValue == flag.DefValue
	})
}
