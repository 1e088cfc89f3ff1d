package describe

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TablesGrid lists tables with their sizes and digests.
func TablesGrid(tables []fsm.TableInfo) *screen.Grid {
	g := screen.NewGrid("TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "DIGEST")
	for _, table := range tables {
		g.Add(table.Name, table.Type, table.Entries, table.Bytes, table.Version, table.Digest)
	}
	return g
}

// EntryCounts says what a change has done to the entries of a table.
type EntryCounts struct {
	Added   int
	Changed int
	Removed int
}

// CountsOfImport returns the counts of an import for a person. The end of a temporary value, such as a holiday forward, counts as a change
// if the key keeps its permanent value. Scripts get that as a removal.
func CountsOfImport(result tables.ImportResult) EntryCounts {
	return EntryCounts{Added: result.Added, Changed: result.Changed + result.Uncovered, Removed: result.Removed - result.Uncovered}
}

// CountsOfRestore is CountsOfImport for one table of a snapshot.
func CountsOfRestore(table tables.RestoredTable) EntryCounts {
	return EntryCounts{Added: table.Added, Changed: table.Changed + table.Uncovered, Removed: table.Removed - table.Uncovered}
}

// String returns a text such as "2 added, 1 removed".
func (c EntryCounts) String() string {
	var parts []string
	if c.Added > 0 {
		parts = append(parts, screen.GroupDigits(c.Added)+" added")
	}
	if c.Changed > 0 {
		parts = append(parts, screen.GroupDigits(c.Changed)+" changed")
	}
	if c.Removed > 0 {
		parts = append(parts, screen.GroupDigits(c.Removed)+" removed")
	}
	return cmp.Or(strings.Join(parts, ", "), "no value changed")
}

// ImportCounts returns all four counts of an import, in the form that scripts parse.
func ImportCounts(result tables.ImportResult) string {
	return fmt.Sprintf("%d added, %d changed, %d removed, %d unchanged", result.Added, result.Changed, result.Removed, result.Unchanged)
}

// PostfixName returns the name under which main.cf refers to a raft table.
func PostfixName(table string) string {
	return "proxy:" + dict.RaftType + ":" + table
}

// Uses names the relays that use a table or might. It returns "" if there are none.
func Uses(table string, uses api.TableUses) string {
	var clauses []string
	if len(uses.Uses) > 0 {
		var relays []string
		isNamed := map[string]bool{}
		// Postfix uses the service proxywrite for its caches, and those do not depend on an existing table.
		consequence := "creates it again if it is a cache, empty and with the default limits"
		for _, use := range uses.Uses {
			if use.Service != "proxywrite" {
				consequence = "defers mail without it"
			}
			if isNamed[use.Node] {
				continue
			}
			isNamed[use.Node] = true
			relays = append(relays, fmt.Sprintf("%s (%s, %v ago)", use.Node, use.Service, time.Duration(use.Ago)*time.Second))
		}
		clauses = append(clauses, fmt.Sprintf("Postfix looks up table %s on %s, and %s", table, strings.Join(relays, ", "), consequence))
	}
	if len(uses.Silent) > 0 {
		clauses = append(clauses, fmt.Sprintf("%s did not report whether Postfix looks up table %s there", strings.Join(uses.Silent, ", "), table))
	}
	return strings.Join(clauses, "; ")
}

// PrintTables lists tables with their sizes. The short form lacks their versions and digests.
func PrintTables(s *screen.Screen, tables []fsm.TableInfo) {
	g := TablesGrid(tables)
	if s.WantsShortForm() {
		g.DropColumns("BYTES", "VERSION", "DIGEST")
	}
	s.PrintFittedGrid(g)
}
