package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/ops/agent"
)

// readManual returns the source of a manual page, with plain hyphens.
func readManual(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "ops", "dist", "man", name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), `\-`, "-")
}

// TestManual_Settings ensures that postraft.cf(5) describes every setting, and none that does not exist.
func TestManual_Settings(t *testing.T) {
	page := readManual(t, "postraft.cf.5")
	known := map[string]bool{}
	agent.NewSettings().Flags.VisitAll(func(flag *pflag.Flag) {
		name := strings.ReplaceAll(flag.Name, "-", "_")
		known[name] = true
		described := strings.Contains(page, ".BR "+name+" ") || strings.Contains(page, `", " `+name+" ")
		if !described && !agent.CommandLineOnly(flag.Name) {
			t.Errorf("postraft.cf(5) does not describe %s", name)
		}
	})
	for line := range strings.Lines(page) {
		rest, isHeading := strings.CutPrefix(line, ".BR ")
		if !isHeading || !strings.Contains(line, "(") || strings.Contains(line, "(5)") || strings.Contains(line, "postraft") {
			continue
		}
		name := strings.Fields(rest)[0]
		if !known[name] && strings.Contains(name, "_") {
			t.Errorf("postraft.cf(5) describes %s, which is no setting", name)
		}
	}
}

var flagName = regexp.MustCompile(`--[a-z][a-z0-9-]*`)

// TestManual_Commands ensures that postraft(1) has an item for every command, and none for a command that does not exist.
func TestManual_Commands(t *testing.T) {
	root := NewRootCommand(Config{})
	items := manualItems(t, root)
	visitCommands(root, func(cmd *cobra.Command) {
		if items[cmd] == "" && !cmd.HasSubCommands() {
			t.Errorf("postraft(1) does not describe %q", commandName(cmd))
		}
	})
}

// TestManual_Flags ensures that postraft(1) describes every flag, and mentions none that does not exist. A flag must be in the
// item of its command or in the general text. A flag that several commands share, with the same help, need only be in one item.
func TestManual_Flags(t *testing.T) {
	type flagKey struct{ name, help string }
	root := NewRootCommand(Config{})
	items := manualItems(t, root)
	settings := agent.NewSettings().Flags

	existing := map[string]bool{"--help": true}
	described := map[flagKey]bool{}
	visitCommands(root, func(cmd *cobra.Command) {
		mentioned := flagName.FindAllString(items[cmd]+items[root], -1)
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			key := flagKey{name: "--" + flag.Name, help: flag.Usage}
			existing[key.name] = true
			isSetting := cmd.Name() == "agent" && settings.Lookup(flag.Name) != nil && !agent.CommandLineOnly(flag.Name)
			described[key] = described[key] || flag.Hidden || isSetting || slices.Contains(mentioned, key.name)
		})
	})
	for key, isDescribed := range described {
		if !isDescribed {
			t.Errorf("postraft(1) does not describe %s (%s)", key.name, key.help)
		}
	}
	for _, name := range flagName.FindAllString(readManual(t, "postraft.1"), -1) {
		if !existing[name] {
			t.Errorf("postraft(1) mentions %s, which no command has", name)
		}
	}
}

// visitCommands calls visit for a command and all below it, except for the shells that cobra adds to "completion".
func visitCommands(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	if cmd.Name() == "completion" {
		return
	}
	for _, sub := range cmd.Commands() {
		visitCommands(sub, visit)
	}
}

// manualItems returns the text of postraft(1) by the command that it describes. The item of a command lasts until the next
// command or section. The root command gets the general text, which is in the sections OPTIONS and TABLES before any item.
func manualItems(t *testing.T, root *cobra.Command) map[*cobra.Command]string {
	items := map[*cobra.Command]string{}
	var current []*cobra.Command
	previous := ""
	for line := range strings.Lines(readManual(t, "postraft.1")) {
		switch {
		case line == ".SH OPTIONS\n" || line == ".SH TABLES\n":
			current = []*cobra.Command{root}
		case strings.HasPrefix(line, ".SH "):
			current = nil
		case previous == ".TQ\n":
			current = append(current, commandsInHeading(t, root, line)...)
		case previous == ".TP\n":
			if named := commandsInHeading(t, root, line); len(named) > 0 {
				current = named
			}
		}
		for _, cmd := range current {
			items[cmd] += line
		}
		previous = line
	}
	return items
}

// commandsInHeading returns the commands that the heading of an item lists.
func commandsInHeading(t *testing.T, root *cobra.Command, heading string) []*cobra.Command {
	var commands []*cobra.Command
	_, heading, _ = strings.Cut(heading, " ") // removes the macro
	for alternative := range strings.SplitSeq(heading, `", "`) {
		words := strings.Fields(strings.ReplaceAll(alternative, `"`, " "))
		cmd, rest, _ := root.Find(words)
		if cmd == root {
			continue
		}
		if cmd.HasSubCommands() && cmd.Name() != "completion" && len(rest) > 0 {
			t.Errorf("postraft(1) describes %q, which is no command", strings.Join(words, " "))
		}
		commands = append(commands, cmd)
	}
	return commands
}
