package check

// A review finds the problems that a change introduces, by showing only the changed entries to the steps, once for each Postfix instance.
//
// When all entries have been seen, the steps conclude. A change that is not routine also sets Collector.IsUnusual, which makes ReviewFully
// add an audit of the whole site.

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/aliases"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/catalog"
)

// maxChangeProblems is the number of problems at which a review ends.
const maxChangeProblems = 1000

// A Change is a change of one or more tables.
type Change struct {
	Before model.Tables
	After  model.Tables

	// Dropped has the tables that the change removes. After, which may be expensive, is not called for a table without a role.
	Dropped map[string]bool

	// Entries yields the entries that differ, for each table whose change is to be checked.
	Entries map[string]iter.Seq[fsm.Change]
}

// Review returns the problems that a change introduces. When ctx ends, it counts the remaining entries as unchecked.
func Review(ctx context.Context, site *model.Site, change Change) findings.Report {
	found := reviewInstances(ctx, site, change)
	found.Group()
	return found.Finish()
}

func reviewInstances(ctx context.Context, site *model.Site, change Change) *findings.Collector {
	found := findings.NewCollector(site, maxChangeProblems)
	for _, inst := range site.Instances {
		c := newChecker(pass.New(ctx, inst, found, change.Before, change.After))
		c.review(change)
	}
	return found
}

// review checks the changed entries of each table, and then the aliases that depend on them.
func (c *checker) review(change Change) {
	for _, table := range slices.Sorted(maps.Keys(change.Entries)) {
		switch {
		case change.Dropped[table]:
			c.checkDropped(table)
		case !c.Site.Checks(table) || len(c.Uses[table]) == 0 || c.After(table) == nil:
			// The entries have no role in this instance.
		case hasSameText(c.Before(table), c.After(table)):
			// A cidr table has a text of rules, and single networks beside it. If the text is the same, only those have changed.
			c.reviewNetworks(table, change.Entries[table])
		case dict.IsPattern(c.After(table).Type):
			c.Found.IsUnusual = true
			c.reviewRules(table, c.Before(table), c.After(table))
		default:
			c.reviewEntries(table, change.Entries[table])
		}
	}

	// The order matters. Flush collects the seeds for CheckDependents, and the two steps of effects fill LostDomains for it.
	c.aliases.Flush()
	c.services.Review()
	c.effects.ReviewCauses(slices.Collect(maps.Keys(change.Entries)))
	c.effects.ReviewExposure()
	c.aliases.CheckDependents(c.effects.LostDomains)
	c.aliases.CheckHosted()
	c.ReportUndecided()
}

// reviewEntries checks the changes of a table with fixed keys.
func (c *checker) reviewEntries(table string, changes iter.Seq[fsm.Change]) {
	uses := c.Uses[table]
	count := 0
	for change := range changes {
		if c.MustStop() {
			c.Found.Report.Unchecked++
			continue
		}
		e := model.EntryOf(table, change)
		c.noteExampleAddress(e, uses)
		c.effects.NoteExposure(e, uses)
		c.services.NoteKey(e, uses)
		count++
		if !c.Found.IsUnusual {
			// isRoutine takes into account what NoteKey has just recorded.
			c.Found.IsUnusual = count > aliases.MaxExactTraces || !c.isRoutine(change, uses)
		}

		if change.New == nil {
			c.effects.NoteRemovedCause(e, uses)
			c.aliases.CheckRemoval(e, uses)
		} else {
			c.effects.NoteWrittenCause(e, uses)
			c.checkEntry(e, uses)
			c.aliases.SeedWrite(e, uses)
		}
	}
}

// hasSameText reports whether two versions of a table have the same text of rules. before may be nil.
func hasSameText(before, after *fsm.Table) bool {
	return before != nil && dict.IsPattern(after.Type) && before.Type == after.Type && before.Digest() == after.Digest()
}

// reviewNetworks checks the single networks that have been put into a cidr table. The ban of one host is frequent and can hide no other
// rule, so the text is read only for a larger network.
func (c *checker) reviewNetworks(table string, changes iter.Seq[fsm.Change]) {
	mayHideRules := false
	for change := range changes {
		network, err := pattern.ParseNetwork(string(change.Key))
		mayHideRules = mayHideRules || change.New != nil && err == nil && !network.IsSingleIP()
		c.services.NoteNetwork(string(change.Key))
		if !model.IsRefusal(string(change.New)) {
			c.Found.IsUnusual = true // Only blocking a network is routine.
		}
		if change.New != nil && !c.MustStop() {
			// A new network is the first line of the table.
			e := model.Entry{Table: table, Key: string(change.Key), Value: string(change.New), Line: 1, IsNetwork: true}
			c.checkEntry(e, c.Uses[table])
			c.effects.NoteRuleCause(e, c.Uses[table])
		}
	}
	if mayHideRules {
		c.lint.CheckNetworks(table, c.Before(table))
	}
}

// reviewRules checks the rules of a pattern table that its previous version lacks. before is nil if there was none.
func (c *checker) reviewRules(table string, before, after *fsm.Table) {
	type rule struct{ pattern, result string }
	existing := map[rule]bool{}
	if before != nil && dict.IsPattern(before.Type) {
		for e := range model.EntriesOf(table, before) {
			existing[rule{pattern: e.Key, result: e.Value}] = true
		}
	}

	uses := c.Uses[table]
	for e := range model.EntriesOf(table, after) {
		switch {
		case existing[rule{pattern: e.Key, result: e.Value}]:
		case c.MustStop():
			c.Found.Report.Unchecked++
		default:
			c.checkEntry(e, uses)
			c.effects.NoteRuleCause(e, uses)
		}
	}
	c.lint.CheckRules(table, before)
	c.services.NoteRules(table)

	// Nobody can tell which addresses a rule concerns.
	if uses.HasRole(catalog.Aliases, catalog.Canonical, catalog.Recipients, catalog.Domains, catalog.Relocated, catalog.Transport) {
		c.aliases.SeedAll()
		c.effects.NoteTableCause(table)
	}
}

// noteExampleAddress remembers an address that shows the effect of a changed entry.
func (c *checker) noteExampleAddress(e model.Entry, uses model.Uses) {
	if c.Found.HasEnoughChanged() {
		return
	}
	isAboutRecipients := uses.ActsOnRecipients() || uses.HasRole(catalog.Recipients, catalog.Domains)
	if isAboutRecipients && !strings.HasSuffix(e.Key, "@") && strings.ContainsAny(e.Key, "@.") {
		c.Found.NoteChanged(e, model.SampleAddress(e.Key))
	}
}

// checkDropped reports a table that is about to disappear, if Postfix needs it.
func (c *checker) checkDropped(table string) {
	problem := api.Problem{Kind: api.MissingTable, Table: table, Hint: "change main.cf on every relay first"}
	needing := c.ParameterThatNeeds(table)
	mirroring := c.ParameterThatMirrors(table)
	switch {
	case needing != "":
		problem.Message = fmt.Sprintf("%s in %s/main.cf needs the table, so Postfix defers mail without it", needing, c.Config.Dir())
	case mirroring != "":
		problem.Message = fmt.Sprintf("%s in %s/main.cf reads a mirror of the table, which keeps its last entries and gets no more changes",
			mirroring, c.Config.Dir())
	default:
		return
	}
	c.AddProblem(problem)
}
