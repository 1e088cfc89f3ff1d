package adoptcmd

// This file has the short form of adopt, which a person at a terminal gets without --verbose. It says what changes, what was tested, and
// what to do next. Tables that stay as they are get a count, and notes appear only if the operator can act on them.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/source"
)

// maxShortAdvice limits the lists that grow with the number of tables.
const maxShortAdvice = 3

// shortName returns the name of a table without the directory of main.cf, such as hash:virtual for hash:/etc/postfix/virtual.
func (c *adoptCommand) shortName(p *progress, table *adopt.Table) string {
	return table.Name.Type + ":" + strings.TrimPrefix(table.Name.Map, c.postfixInfo(p).ConfigDirectory+"/")
}

// printShortTables prints the tables that change, and counts the others.
func (c *adoptCommand) printShortTables(m *migration) {
	tables := m.Tables()
	var changing []*adopt.Table
	byDatabase := map[string]int{} // the number of tables that it keeps answering
	covered := 0
	for _, table := range tables {
		if isCoveredOnServer(table) {
			byDatabase[databaseOf(table)]++
			covered++
		} else if isChanging(table) {
			changing = append(changing, table)
		}
	}
	counts := fmt.Sprintf("%d to migrate", len(changing))
	if covered > 0 {
		counts += fmt.Sprintf(", %d in a database", covered)
	}
	unchanged := len(tables) - len(changing) - covered
	c.PrintWrapped(fmt.Sprintf("Tables in %s: %s, %d unchanged.", c.postfixInfo(m.progress).ConfigDirectory, counts, unchanged))
	for _, database := range slices.Sorted(maps.Keys(byDatabase)) {
		c.PrintWrapped(describe.TablesOn(database, byDatabase[database]) + describe.AnswersWhileDown + ".")
	}
	if m.status == nil {
		c.PrintWrapped("The raft tables were not checked: " + api.Classify(m.agentErr).Text)
	}

	if len(changing) > 0 {
		g := screen.NewGrid("TABLE", "ENTRIES", "BECOMES")
		for _, table := range changing {
			entries := screen.Dash
			if table.Source != nil {
				entries = fmt.Sprint(table.Source.Entries)
			}
			g.Add(c.shortName(m.progress, table), entries, describeShortly(table))
		}
		c.PrintBlankLine()
		c.PrintFittedGrid(g)
	}
	c.PrintBlankLine()
}

// printShortTableAdvice prints what the operator should do about any table.
func (c *adoptCommand) printShortTableAdvice(m *migration) {
	// The operator is about to agree to the tables that change, so no note about those is left out.
	var otherAdvice []string
	for _, table := range m.Tables() {
		for _, sentence := range table.Advice {
			note := c.shortName(m.progress, table) + ": " + sentence
			if isChanging(table) {
				c.PrintWrapped("Note: " + note)
			} else {
				otherAdvice = append(otherAdvice, note)
			}
		}
	}
	c.printShortAdvice(otherAdvice)
}

// isChanging reports whether a table gets its answers from a raft table after the migration.
func isChanging(table *adopt.Table) bool {
	return table.Raft != "" && !isCoveredOnServer(table)
}

// isCoveredOnServer reports whether Postfix keeps getting the answers for a table from its server, and postraft's while that is down.
// Whether a source or a fallback copy provides those makes no difference to the operator.
func isCoveredOnServer(table *adopt.Table) bool {
	if table.Raft == "" {
		return table.Fallback != ""
	}
	hasConflict := !table.IsKept() && (table.State == adopt.Differs || table.State == adopt.OtherType)
	return source.IsServerType(table.Name.Type) && table.Mirror == "" && table.Check.Equal() && !hasConflict
}

func databaseOf(table *adopt.Table) string {
	from, _ := source.Parse("fallback:" + table.Name.String()) // Without a file, the source describes no database.
	return cmp.Or(from.Database(), "a "+table.Name.Type+" server")
}

// describeShortly says what becomes of a table that changes.
func describeShortly(table *adopt.Table) string {
	switch {
	case !table.Check.Equal():
		return "nothing, because its answers differ"
	case table.IsKept():
		return describeForm(table) + ", as the cluster has it"
	case onlyAddsEntries(table):
		return describeForm(table) + ", with additional entries"
	case table.State == adopt.Differs || table.State == adopt.OtherType:
		return describeForm(table) + ": CONFLICT"
	default:
		return describeForm(table)
	}
}

// printShortAdvice prints the first few of some notes, and counts the others.
func (c *adoptCommand) printShortAdvice(notes []string) {
	c.printNotes(notes[:min(len(notes), maxShortAdvice)])
	if len(notes) > maxShortAdvice {
		c.PrintWrappedf("There are %d more notes; see: %s", len(notes)-maxShortAdvice, c.suggestAdopt("--verbose"))
	}
}

// printShortChanges names the files that the steps change. Warnings and edits that are carried over are never left out.
func (c *adoptCommand) printShortChanges(p *progress) {
	steps := p.steps
	var changed []string
	for _, file := range p.relay.Diff(steps) {
		changed = append(changed, fmt.Sprintf("%s (+%d -%d lines)", file.Name, file.Added, file.Removed))
	}
	if len(steps.PostraftCF) > 0 {
		changed = append(changed, "the agent's settings")
	}
	if len(changed) > 0 {
		c.PrintWrapped("Changes: " + strings.Join(changed, ", ") + ".")
	}
	c.printNotes(steps.Reasons)
	c.printSection("These edits of original files are carried over:", steps.FileEdits)
	c.printShortAdvice(slices.Concat(steps.Advice, adopt.FrontEndNotes(p.settings, steps)))
	c.WarnOfEach(steps.Warnings)
}

func (c *adoptCommand) printShortPreview(m *migration) {
	c.printShortTables(m)
	c.printShortTableAdvice(m)
	c.printDifferences(m.Shared())
	c.printShortChanges(m.progress)
	if !m.isPending() && len(m.Shared()) == 0 {
		c.Printf("There is nothing to change.")
		return
	}
	c.PrintBlankLine()
	if len(m.steps.FileEdits) > 0 && !m.steps.ChangesConfiguration() {
		c.PrintWrapped("Nothing was changed. To merge, add --apply. To list all keys, add --verbose.")
		return
	}
	action := "migrate"
	if m.isUpdate() {
		action = "update this relay"
	}
	c.PrintWrappedf("Nothing was changed. To %s, add --apply. For a diff and all notes, add --verbose.", action)
}

// printDifferences prints the comparisons that have failed.
func (c *adoptCommand) printDifferences(tables []*adopt.Table) {
	for _, table := range tables {
		if !table.Check.Equal() {
			describe.PrintComparison(c.Screen, table.Raft, table.Name.String(), table.Check, maxShortAdvice)
		}
	}
}

func (c *adoptCommand) printShortResult(m *migration, outcome *adopt.Outcome) {
	result, canRevert := c.describeResult(m, outcome)
	c.PrintWrapped(result)
	c.printTestedKeys(m.Shared())
	for _, dependency := range dependenciesToPrint(outcome) {
		c.PrintWrapped(describe.Dependency(dependency))
		if rehearsal := dependency.RehearsalResult(); rehearsal != "" {
			c.PrintWrapped("  " + rehearsal)
		}
		for _, remedy := range dependency.Remedies() {
			c.PrintWrapped("  " + remedy)
		}
	}
	c.printNotes(outcome.Notes)
	if canRevert {
		c.PrintWrappedf("Next, migrate any other relays, and run: %s", c.Suggest("status"))
		c.PrintWrapped(c.revertAdvice())
	}
}

// printTestedKeys prints how many keys were looked up in some tables, unless there are none.
func (c *adoptCommand) printTestedKeys(tables []*adopt.Table) {
	keys := 0
	for _, table := range tables {
		if table.Check != nil {
			keys += table.Check.Keys
		}
	}
	if keys > 0 {
		c.PrintWrapped(fmt.Sprintf("Tested: %d keys have the same answers in the original tables and in the raft tables.", keys))
	}
}
