package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/cmderr"
)

// TestFlagConflicts_AllPairs tries each pair of flags of each command. If and only if cobra rejects the pair, postraft must say why.
func TestFlagConflicts_AllPairs(t *testing.T) {
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		var flags []*pflag.Flag
		cmd.Flags().VisitAll(func(flag *pflag.Flag) { flags = append(flags, flag) })
		for i, first := range flags {
			for _, second := range flags[i+1:] {
				checkFlagPair(t, cmd, first, second)
			}
		}
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(NewRootCommand(Config{}))
}

func checkFlagPair(t *testing.T, cmd *cobra.Command, first, second *pflag.Flag) {
	first.Changed = true
	second.Changed = true
	rejection := cmd.ValidateFlagGroups()
	explanation := cmderr.CheckFlagConflicts(cmd)
	first.Changed = false
	second.Changed = false
	if (rejection == nil) != (explanation == nil) {
		t.Errorf("%s --%s --%s: cobra says %v, but hint.Conflicts %v", cmd.CommandPath(), first.Name, second.Name, rejection, explanation)
	}
}

// TestRun_FlagConflict ensures that the user gets the explanation, and not cobra's error.
func TestRun_FlagConflict(t *testing.T) {
	var stderr bytes.Buffer
	args := []string{"--run-dir", t.TempDir(), "put", "virtual", "team@example.com", "--member", "bob@example.com", "--expires", "1h"}
	code := Run(t.Context(), args, Config{Stdout: io.Discard, Stderr: &stderr})
	if code != ExitUsage || !strings.Contains(stderr.String(), "cannot combine --member with --expires, because only a whole value") {
		t.Errorf("exit %d: %s", code, &stderr)
	}
}
