package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/adoptcmd"
	"postraft/cmd/internal/cli/agentcmd"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
)

// The layout of the help, in columns.
const (
	helpWidth     = 80
	commandIndent = 20 // where the description of a command starts
	flagIndent    = 28 // where the description of a flag starts
)

const rootHelpEnd = `
"postraft agent" runs on each host. The other commands talk to the agent on this
host, or with --api to one on another host. To form a cluster, use "postraft
init" as root, or follow the example in "postraft agent --help" as any user.

Exit codes:
  0   success
  1   not found, differences found, changed by somebody else, or an edit is held
  64  usage error, or the operation was refused or not confirmed
  65  invalid input, or the table does not exist (1 in list, watch and table)
  69  the agent is unreachable
  70  internal error
  75  temporary failure, or the tables are full
  77  permission denied
  78  configuration error`

// printHelp replaces cobra's help, which does not wrap lines and prints "[=true|false]" after every switch.
func printHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	printDescription(out, cmd)

	fmt.Fprintln(out, "\nUsage:")
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(out, "  %s COMMAND [flags]\n", cmd.CommandPath())
	} else {
		fmt.Fprintf(out, "  %s\n", cmd.UseLine())
	}

	printCommands(out, cmd, &cobra.Group{Title: "Commands:"})
	for _, group := range cmd.Groups() {
		printCommands(out, cmd, group)
	}
	if cmd.HasExample() {
		fmt.Fprintf(out, "\nExamples:\n%s\n", cmd.Example)
	}
	printGroupedFlags(out, cmd.LocalFlags(), flagGroups(cmd))
	printFlags(out, "Global Flags:", cmd.InheritedFlags())

	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(out, "\nRun \"%s COMMAND --help\" for more information about a command.\n", cmd.CommandPath())
	}
	if !cmd.HasParent() {
		fmt.Fprintln(out, rootHelpEnd)
	}
}

// printDescription wraps the paragraphs of a command's description. Indented lines are printed as they are.
func printDescription(out io.Writer, cmd *cobra.Command) {
	description := cmp.Or(strings.TrimSpace(cmd.Long), cmd.Short+".")

	var paragraph string
	flush := func() {
		for _, line := range wrap(paragraph, helpWidth) {
			fmt.Fprintln(out, line)
		}
		paragraph = ""
	}
	for line := range strings.SplitSeq(description, "\n") {
		if line == "" || line[0] == ' ' || line[0] == '\t' {
			flush()
			fmt.Fprintln(out, line)
		} else {
			paragraph += " " + line
		}
	}
	flush()
}

// printCommands lists the subcommands in a group. It prints nothing if there are none.
func printCommands(out io.Writer, parent *cobra.Command, group *cobra.Group) {
	var items strings.Builder
	for _, cmd := range parent.Commands() {
		if cmd.GroupID == group.ID && !cmd.Hidden {
			printItem(&items, cmd.Name(), cmd.Short, commandIndent)
		}
	}
	if items.Len() > 0 {
		fmt.Fprintf(out, "\n%s\n%s", group.Title, &items)
	}
}

// printGroupedFlags lists the flags of each group under its title, and then those that belong to no group.
func printGroupedFlags(out io.Writer, flags *pflag.FlagSet, groups []app.FlagGroup) {
	isGrouped := map[string]bool{}
	for _, group := range groups {
		section := &pflag.FlagSet{SortFlags: false}
		for _, name := range group.Names {
			section.AddFlag(flags.Lookup(name))
			isGrouped[name] = true
		}
		printFlags(out, group.Title, section)
	}

	others := &pflag.FlagSet{}
	flags.VisitAll(func(flag *pflag.Flag) {
		if !isGrouped[flag.Name] {
			others.AddFlag(flag)
		}
	})
	printFlags(out, "Flags:", others)
}

// printFlags lists the flags that are not hidden. It prints nothing if there are none.
func printFlags(out io.Writer, title string, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	fmt.Fprintf(out, "\n%s\n", title)
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Hidden {
			return
		}
		placeholder, usage := pflag.UnquoteUsage(flag)
		label := "--" + flag.Name
		if flag.Shorthand != "" {
			label = "-" + flag.Shorthand + ", " + label
		}
		if flag.NoOptDefVal == "" {
			label += " " + strings.ToUpper(placeholder)
		}
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, flag.DefValue) {
			usage += " (default: " + flag.DefValue + ")"
		}
		printItem(out, label, usage, flagIndent)
	})
}

// printItem prints a label, and its description from column indent on. A long label gets a line of its own.
func printItem(out io.Writer, label, description string, indent int) {
	label = "  " + label
	if len(label)+len("  ") > indent {
		fmt.Fprintln(out, label)
		label = ""
	}
	for _, line := range wrap(description, helpWidth-indent) {
		fmt.Fprintf(out, "%-*s%s\n", indent, label, line)
		label = ""
	}
}

// wrap splits a text into lines of at most width bytes. A longer word gets a line of its own.
func wrap(text string, width int) []string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && len(lines[last])+len(" ")+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// flagGroups returns the sections for the flags of a command. Most have too few flags to need any.
func flagGroups(cmd *cobra.Command) []app.FlagGroup {
	switch cmderr.CommandName(cmd) {
	case "agent":
		return agentcmd.FlagGroups()
	case "adopt":
		return adoptcmd.FlagGroups()
	default:
		return nil
	}
}
