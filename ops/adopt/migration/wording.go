package migration

import (
	"fmt"
	"path/filepath"
	"strings"

	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// maxShownDifferences keeps a warning readable if a template has restored dozens of tables.
const maxShownDifferences = 4

// JoinAbridged joins the first of some clauses, and counts the others.
func JoinAbridged(clauses []string) string {
	if hidden := len(clauses) - maxShownDifferences; hidden > 0 {
		return fmt.Sprintf("%s; and %d more", strings.Join(clauses[:maxShownDifferences], "; "), hidden)
	}
	return strings.Join(clauses, "; ")
}

// AdoptCommand returns a complete "postraft adopt --apply" for an agent and an instance. configDir may be empty.
func AdoptCommand(runDir, configDir string, flags []string) string {
	words := append([]string{"postraft", "adopt", "--apply"}, flags...)
	if configDir != "" {
		words = append(words, "--config-dir", tablefile.ShellQuote(configDir))
	}
	if runDir != api.DefaultRunDir && runDir != "" {
		words = append(words, "--run-dir", tablefile.ShellQuote(runDir))
	}
	return strings.Join(words, " ")
}

// DefaultTableName returns the name that a migration would give to the table type:path.
func DefaultTableName(table string) string {
	return strings.TrimSuffix(filepath.Base(table), ".cf")
}
