package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/cli/cmderr"
	agentconfig "postraft/ops/agent/config"
)

// These comments enclose the generated part of a page.
const (
	beginMarker = "<!-- begin generated -->\n"
	endMarker   = "<!-- end generated -->\n"
)

// newRootCommand returns the command "postraft" with an empty environment, which keeps the defaults of its flags constant.
func newRootCommand() *cobra.Command {
	return cli.NewRootCommand(cli.Config{
		Stdout: io.Discard,
		Stderr: io.Discard,
	})
}

// updateCommands returns commands.md with a current reference of all commands.
func updateCommands(page string) (string, error) {
	root := newRootCommand()
	var out strings.Builder
	writeOverview(&out, root)
	out.WriteString("\n## Global flags\n\n")
	writeFlags(&out, visibleFlags(root))
	for _, group := range root.Groups() {
		fmt.Fprintf(&out, "## %s\n\n", strings.TrimSuffix(group.Title, ":"))
		for _, cmd := range commandsInGroup(root, group) {
			writeCommand(&out, cmd)
		}
	}
	return replaceGenerated(page, out.String())
}

// replaceGenerated returns a page with a new text between its markers.
func replaceGenerated(page, text string) (string, error) {
	before, rest, hasBegin := strings.Cut(page, beginMarker)
	_, after, hasEnd := strings.Cut(rest, endMarker)
	if !hasBegin || !hasEnd {
		return "", fmt.Errorf("the page needs the lines %q and %q", beginMarker, endMarker)
	}
	return before + beginMarker + text + endMarker + after, nil
}

// writeOverview lists the top-level commands of each group. A command that has no entry of its own, such as "table", links to that of its
// first subcommand.
func writeOverview(out *strings.Builder, root *cobra.Command) {
	out.WriteString("\n## Overview\n\n`postraft help` gives the purpose of each command in one line.\n\n")
	for _, group := range root.Groups() {
		var links []string
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				firstEntry := withSubcommands(cmd)[0]
				links = append(links, fmt.Sprintf("[%s](#%s)", cmd.Name(), commandAnchor(firstEntry)))
			}
		}
		fmt.Fprintf(out, "- %s %s\n", group.Title, strings.Join(links, ", "))
	}
}

// commandsInGroup returns the commands under one heading of the help, with their subcommands.
func commandsInGroup(root *cobra.Command, group *cobra.Group) []*cobra.Command {
	var commands []*cobra.Command
	for _, cmd := range root.Commands() {
		if cmd.GroupID == group.ID {
			commands = append(commands, withSubcommands(cmd)...)
		}
	}
	return commands
}

// withSubcommands returns the commands of a tree that get an entry in the reference. A command that only groups others gets
// one if it has a description. The shells below "completion" get none.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	if !cmd.HasSubCommands() || cmd.Name() == "completion" {
		return []*cobra.Command{cmd}
	}
	var commands []*cobra.Command
	if cmd.Long != "" {
		commands = append(commands, cmd)
	}
	for _, sub := range cmd.Commands() {
		commands = append(commands, withSubcommands(sub)...)
	}
	return commands
}

// commandLink returns a Markdown link to the entry of a command.
func commandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[%s](#%s)", cmderr.CommandName(cmd), commandAnchor(cmd))
}

func commandAnchor(cmd *cobra.Command) string {
	return strings.ReplaceAll(cmderr.CommandName(cmd), " ", "-")
}

func writeCommand(out *strings.Builder, cmd *cobra.Command) {
	usage := cmderr.UsageOf(cmd)
	if cmd.HasSubCommands() {
		usage += " COMMAND"
	}
	fmt.Fprintf(out, "### %s\n\n```text\n%s\n```\n\n", cmderr.CommandName(cmd), usage)
	writeDescription(out, cmp.Or(cmd.Long, sentence(cmd.Short)))

	flags := visibleFlags(cmd)
	if cmd.Name() == "agent" {
		out.WriteString("Besides a flag for each of its [settings](settings.md), the agent has these:\n\n")
		settings := settingFlags()
		flags = slices.DeleteFunc(flags, func(flag *pflag.Flag) bool { return settings[agentconfig.SettingName(flag.Name)] != nil })
	}
	own, references := referToModels(cmd, flags)
	writeFlags(out, own)
	if len(references) > 0 {
		fmt.Fprintf(out, "%s\n\n", strings.Join(references, "\n"))
	}

	repeatsUsage := strings.TrimSpace(cmd.Example) == usage
	if cmd.HasExample() && !repeatsUsage {
		fmt.Fprintf(out, "Example:\n\n```sh\n%s```\n\n", unindent(cmd.Example))
	}
}

// writeDescription converts a command's long help. Indented lines become a list if they start with a dash, and otherwise a
// code block.
func writeDescription(out *strings.Builder, help string) {
	for _, block := range splitBlocks(help) {
		switch {
		case strings.HasPrefix(block, "  - "):
			fmt.Fprintf(out, "%s\n", helpToMarkdown(unindent(block)))
		case isIndented(block):
			fmt.Fprintf(out, "```text\n%s```\n\n", unindent(block))
		default:
			fmt.Fprintf(out, "%s\n", helpToMarkdown(block))
		}
	}
}

// splitBlocks splits a text at empty lines, and wherever indentation begins or ends. Each block ends with a newline.
func splitBlocks(text string) []string {
	var blocks []string
	previous := ""
	for line := range strings.SplitSeq(text, "\n") {
		startsBlock := previous == "" || isIndented(line) != isIndented(previous)
		previous = line
		if line == "" {
			continue
		}
		if startsBlock {
			blocks = append(blocks, "")
		}
		blocks[len(blocks)-1] += line + "\n"
	}
	return blocks
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}

// unindent removes the two spaces by which the help indents examples and lists. The result ends with a newline.
func unindent(text string) string {
	var out strings.Builder
	for line := range strings.SplitSeq(strings.TrimRight(text, "\n"), "\n") {
		out.WriteString(strings.TrimPrefix(line, "  ") + "\n")
	}
	return out.String()
}

func visibleFlags(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			flags = append(flags, flag)
		}
	})
	return flags
}

func writeFlags(out *strings.Builder, flags []*pflag.Flag) {
	if len(flags) == 0 {
		return
	}
	out.WriteString("| Flag | Meaning |\n|---|---|\n")
	for _, flag := range flags {
		placeholder, usage := pflag.UnquoteUsage(flag)
		label := "--" + flag.Name
		if flag.Shorthand != "" {
			label += ", -" + flag.Shorthand
		}
		if flag.NoOptDefVal == "" {
			label += " " + strings.ToUpper(placeholder)
		}
		meaning := helpToMarkdown(usage)
		if value := defaultValue(flag); value != "" {
			meaning += " (default: " + value + ")"
		}
		fmt.Fprintf(out, "| `%s` | %s |\n", tableCell(label), tableCell(meaning))
	}
	out.WriteString("\n")
}

// defaultValue returns the default of a flag as Markdown, or "" if it is the zero value.
func defaultValue(flag *pflag.Flag) string {
	if slices.Contains([]string{"", "0", "0s", "false", "[]"}, flag.DefValue) {
		return ""
	}
	if flag.Name == "name" {
		// The actual value depends on the host that generates the manual.
		return "the short host name"
	}
	return "`" + flag.DefValue + "`"
}

func tableCell(markdown string) string {
	return strings.ReplaceAll(markdown, "|", `\|`)
}
