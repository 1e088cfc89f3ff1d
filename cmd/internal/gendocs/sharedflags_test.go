package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
)

// TestSharedFlags_AreDescribed ensures that a reader finds the exact description of each flag in the entry of its command, or by
// following one reference from there.
func TestSharedFlags_AreDescribed(t *testing.T) {
	commands := withSubcommands(newRootCommand())
	entries := map[string]string{}
	for _, cmd := range commands {
		entries[cmderr.CommandName(cmd)] = entryOf(cmd)
	}

	referenced := map[string]bool{}
	for _, cmd := range commands {
		if cmd.Name() == "agent" {
			continue // Its flags are the settings, which have their own page.
		}
		for _, flag := range visibleFlags(cmd) {
			entry := entries[cmderr.CommandName(cmd)]
			reference := regexp.MustCompile(`Flags as for \[(.+?)\].*` + "`--" + flag.Name + "`").FindStringSubmatch(entry)
			if reference != nil {
				referenced[reference[1]] = true
				entry = entries[reference[1]]
			}
			if !strings.Contains(entry, rowOf(flag)) {
				t.Errorf("%s --%s is not described in:\n%s", cmderr.CommandName(cmd), flag.Name, entry)
			}
		}
	}
	for _, name := range modelNames {
		if !referenced[name] {
			t.Errorf("no command refers to the model %q", name)
		}
	}
}

func entryOf(cmd *cobra.Command) string {
	var entry strings.Builder
	writeCommand(&entry, cmd)
	return entry.String()
}

// rowOf returns the row of a flag, without the header of its table.
func rowOf(flag *pflag.Flag) string {
	var table strings.Builder
	writeFlags(&table, []*pflag.Flag{flag})
	return strings.Split(table.String(), "\n")[2]
}
