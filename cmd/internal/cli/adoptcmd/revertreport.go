package adoptcmd

// This file prints the plan and the result of "adopt --leave". The parts that a migration has too are in report.go and shortreport.go.

import (
	"fmt"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/adopt"
)

// printRevert prints a revert by hand in the form that the flags ask for.
func (c *adoptCommand) printRevert(r *revert) error {
	switch {
	case c.lines == linesChange:
		for _, table := range r.Tables() {
			if !table.Check.Equal() {
				c.warnOfFailedCheck(table)
			}
			for _, advice := range table.Advice {
				c.Warnf("%s: %s", table.Name, advice)
			}
		}
		c.WarnOfEach(r.steps.Notes)
		c.printChangeScript(r.steps)
	case c.WantsShortForm() && !c.yes:
		c.printShortLeavePreview(r)
	case c.JSON:
		return c.PrintJSON(c.jsonResult(r.progress, r.Tables(), c.leaveNotes(r)))
	default:
		c.printLeaveOverview(r)
		c.printLeaveComparisons(r)
		c.printSteps(r.progress, manualSteps{action: "writes the files", target: "these tables", notes: c.leaveNotes(r)})
		c.printRemarks(r.steps)
	}
	return nil
}

func (c *adoptCommand) printReverted(r *revert, outcome *adopt.Outcome) error {
	notes := c.leaveNotes(r)
	if c.JSON {
		result := c.jsonResult(r.progress, r.Tables(), notes)
		result.Outcome = outcome
		return c.PrintJSON(result)
	}

	result := "Postfix uses its original tables again."
	if !outcome.Changed {
		result = "There was nothing to change."
	}
	if c.WantsShortForm() {
		c.PrintWrapped(result)
		c.printTestedKeys(r.Tables())
	} else {
		c.PrintBlankLine()
		c.PrintWrapped(result)
		c.printBackups(outcome)
	}
	c.printNotes(notes) // Each note of a revert asks the operator to do something, so the short form has them all.
	return nil
}

func (c *adoptCommand) printLeaveOverview(r *revert) {
	if r.status != nil {
		c.printHeading(r.progress, describeAgent(r.status))
	} else {
		c.printHeading(r.progress, "the agent is down")
	}
	c.PrintFittedGrid(leaveGrid(r))
	c.printTableNotes(r.Tables())
}

func (c *adoptCommand) printLeaveComparisons(r *revert) {
	if r.copied {
		c.PrintBlankLine()
	}
	c.printComparisons(r.progress, r.Tables())
}

// printShortLeavePreview prints what --leave --apply would do, without the commands and notes for a revert by hand.
func (c *adoptCommand) printShortLeavePreview(r *revert) {
	c.printShortLeaveTables(r)
	c.printDifferences(r.Tables())
	c.printShortChanges(r.progress)
	if r.steps.IsEmpty() {
		c.Printf("There is nothing to change.")
		c.printNotes(r.steps.Notes)
		return
	}
	c.PrintBlankLine()
	c.PrintWrapped("Nothing was changed. To migrate back, add --apply. For the commands and all notes, add --verbose.")
}

// printShortLeaveTables prints what becomes of each raft table. It keeps all notes about the tables, because they say what a file will lack.
func (c *adoptCommand) printShortLeaveTables(r *revert) {
	tables := r.Tables()
	c.PrintWrapped(fmt.Sprintf("Tables in %s: %d to migrate back.", c.postfixInfo(r.progress).ConfigDirectory, len(tables)))
	if r.status == nil {
		c.Printf("The agent is down.")
	}
	if len(tables) > 0 {
		g := screen.NewGrid("TABLE", "BECOMES", "ITS FILES")
		for _, table := range tables {
			g.Add(table.Raft, c.shortName(r.progress, table), describeFiles(table))
		}
		c.PrintBlankLine()
		c.PrintFittedGrid(g)
	}
	c.printTableNotes(tables)
	c.PrintBlankLine()
}

func leaveGrid(r *revert) *screen.Grid {
	g := screen.NewGrid("TABLE", "IN", "BECOMES", "ITS FILES")
	for _, table := range r.Tables() {
		g.Add(describe.PostfixName(table.Raft), describeParameters(table), table.Name, describeFiles(table))
	}
	return g
}

func describeFiles(table *adopt.Table) string {
	switch {
	case table.Cache && !table.Check.Equal():
		return "DOES NOT WORK: " + table.Check.Failure()
	case table.Cache && table.Check != nil:
		return "the server answers"
	case table.Cache:
		return "keeps its current entries"
	case table.State == adopt.Equal && table.MissingNotes > 0:
		return fmt.Sprintf("to be written: have all entries, but lack %d notes", table.MissingNotes)
	case table.State == adopt.Equal:
		return "have all entries"
	case table.Source == nil:
		return "to be made"
	case table.Counts.Added+table.Counts.Changed+table.Counts.Removed == 0:
		return "to be written: have all rules, but other comments or spacing"
	default:
		// The counts describe an import of the file, so the export adds what that would remove.
		counts := table.Counts
		added := plural.Count(counts.Removed, "entry", "entries")
		if dict.IsPattern(table.Name.Type) {
			added = plural.Count(counts.Removed, "rule", "rules")
		}
		return fmt.Sprintf("to be written: %s added, %d changed, %d removed", added, counts.Changed, counts.Added)
	}
}
