package cli

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
)

// allCommands returns a command and all its descendants.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}

// TestHelp ensures that the help of every command has an example and all flags, and names no Go types.
func TestHelp(t *testing.T) {
	noise := regexp.MustCompile(`(?im)\[=|^  (-\w, )?--[\w-]+ (string\w*|u?int\w*|bool\w*|func)\b`)
	for _, cmd := range allCommands(NewRootCommand(Config{})) {
		var out bytes.Buffer
		args := append(strings.Fields(cmderr.CommandName(cmd)), "--help")
		if code := Run(t.Context(), args, Config{Stdout: &out, Stderr: &out}); code != ExitOK {
			t.Fatalf("%v: exit %d: %s", args, code, &out)
		}
		help := out.String()

		if !strings.Contains(cmd.Example, cmd.CommandPath()) || !strings.Contains(help, cmd.Example) {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		if match := noise.FindString(help); match != "" {
			t.Errorf("the help of %s contains %q", cmd.CommandPath(), match)
		}
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if !flag.Hidden && !strings.Contains(help, " --"+flag.Name) {
				t.Errorf("the help of %s lacks --%s", cmd.CommandPath(), flag.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			if !strings.Contains(help, "\n  "+sub.Name()+" ") {
				t.Errorf("the help of %s lacks the command %s", cmd.CommandPath(), sub.Name())
			}
		}
	}
}

// TestHelp_Order ensures that the help starts with the first steps, groups the commands by task, and ends with the exit codes.
func TestHelp_Order(t *testing.T) {
	var out bytes.Buffer
	Run(t.Context(), []string{"--help"}, Config{Stdout: &out, Stderr: &out})
	order := regexp.MustCompile(`(?s)\nFirst steps:.*help postfix.*\nEntries:.*\n  put .*\nTables:.*\nCluster:.*\n  init .*\nBackups:.*` +
		`\n  recover .*\nPostfix:.*\nOthers:.*\nFlags:.*\nExit codes:\n(  \d[^\n]*\n)+$`)
	if !order.Match(out.Bytes()) {
		t.Errorf("the help is:\n%s", &out)
	}
}

// TestHelp_FlagGroups ensures that each flag of agent and adopt is in a group, so that a new one is not forgotten.
func TestHelp_FlagGroups(t *testing.T) {
	for _, command := range []string{"agent", "adopt"} {
		var out bytes.Buffer
		Run(t.Context(), []string{command, "--help"}, Config{Stdout: &out, Stderr: &out})
		_, ungrouped, _ := strings.Cut(out.String(), "\nFlags:\n")
		ungrouped, _, _ = strings.Cut(ungrouped, "\nGlobal Flags:\n")
		if strings.Contains(strings.ReplaceAll(ungrouped, "--help", ""), "--") {
			t.Errorf("these flags are in no group:\n%s", ungrouped)
		}
	}
}
