package adoptcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/source"
)

// maxShownSourceWarnings limits the warnings that adopt prints about the text of each table.
const maxShownSourceWarnings = 5

// An adoptResult is the JSON result of "postraft adopt".
type adoptResult struct {
	Postfix  postfixInfo    `json:"postfix"`
	Agent    string         `json:"agent"`              // the name of its node; empty if it was not reached
	NoAgent  string         `json:"no_agent,omitempty"` // why the agent was not reached
	Imported bool           `json:"imported"`
	Tables   []*adopt.Table `json:"tables"`
	*adopt.Steps
	Reload string `json:"reload"`

	Apply *plannedChanges `json:"apply,omitempty"` // only in a preview, whose Steps are those by hand

	*adopt.Outcome // only with --apply

	Merges []merge `json:"merges,omitempty"` // only with --apply
}

type postfixInfo struct {
	MailVersion     string `json:"mail_version"`
	ConfigDirectory string `json:"config_directory"`
}

func (c *adoptCommand) postfixInfo(p *progress) postfixInfo {
	return postfixInfo{
		MailVersion:     p.settings.Value("mail_version"),
		ConfigDirectory: cmp.Or(c.configDir, p.settings.Value("config_directory")),
	}
}

func (c *adoptCommand) printMigration(m *migration) error {
	switch {
	case c.lines == linesBack:
		return c.printBackScript(m)
	case c.lines == linesChange:
		c.warnOfLeftOutTables(m)
		c.WarnOfEach(m.steps.Advice)
		c.printChangeScript(m.steps)
	case c.JSON:
		return c.PrintJSON(c.jsonResult(m.progress, m.Tables(), c.generalNotes(m)))
	default:
		c.printOverview(m)
		c.printOutcomes(m)
		c.printSteps(m.progress, manualSteps{action: "imports the tables", target: "the raft tables", notes: c.generalNotes(m)})
		c.printRemarks(m.steps)
	}
	return nil
}

// jsonResult returns the JSON of a migration or a revert. notes are all those that do not concern a single table.
func (c *adoptCommand) jsonResult(p *progress, tables []*adopt.Table, notes []string) adoptResult {
	steps := *p.steps
	steps.Notes = notes
	result := adoptResult{
		Postfix:  c.postfixInfo(p),
		Imported: p.copied,
		Tables:   tables,
		Steps:    &steps,
		Reload:   c.stepsConfig.Reload(),
	}
	if p.status != nil {
		result.Agent = p.status.Name
	} else {
		result.NoAgent = api.Classify(p.agentErr).Text
	}
	return result
}

// script returns shell commands followed by a reload of Postfix, or nil if there are no commands.
func (c *adoptCommand) script(commands ...[]string) []string {
	lines := slices.Concat(commands...)
	if len(lines) == 0 {
		return nil
	}
	return append(lines, c.stepsConfig.Reload())
}

func (c *adoptCommand) printLines(lines []string) {
	for _, line := range lines {
		c.Printf("%s", line)
	}
}

// printBackScript implements --lines back.
func (c *adoptCommand) printBackScript(m *migration) error {
	if len(m.steps.Back) == 0 {
		return api.Errorf(api.NotFound, "there is nothing to change, and so nothing to revert").
			Advise("to leave postraft, run: %s", c.suggestAdopt("--leave"))
	}
	c.printLines(c.script(m.steps.Back))
	return nil
}

// warnOfLeftOutTables warns of the tables that the commands do not migrate, and of those whose raft tables have other entries.
func (c *adoptCommand) warnOfLeftOutTables(m *migration) {
	for _, table := range m.Shared() {
		if !table.Check.Equal() {
			c.warnOfFailedCheck(table)
		} else if table.Conflict != nil {
			c.Warnf("%s: %s", table.Name, m.ConflictAdvice(table))
		}
	}
}

func (c *adoptCommand) warnOfFailedCheck(table *adopt.Table) {
	c.Warnf("%s is left out: %s; see: %s", table.Name, table.Check.Failure(), c.suggestAdopt())
}

// printChangeScript implements --lines change. The output is meant for a shell, so everything that
// the operator should read goes to standard error.
func (c *adoptCommand) printChangeScript(steps *adopt.Steps) {
	c.WarnOfEach(steps.Warnings)
	for _, line := range steps.PostraftCF {
		c.Printf("# postraft.cf: %s", line)
	}
	c.printLines(c.script(steps.FrontEnd, steps.Change))
}

// printOverview prints the tables of a migration, and the notes about them.
func (c *adoptCommand) printOverview(m *migration) {
	c.printTables(m)
	c.printTableNotes(m.Tables())
}

// printTables prints the heading of a migration, and one row for each table.
func (c *adoptCommand) printTables(m *migration) {
	if m.status != nil {
		c.printHeading(m.progress, describeAgent(m.status))
	} else {
		c.printHeading(m.progress, "the raft tables were not checked: "+api.Classify(m.agentErr).Text)
	}
	c.PrintFittedGrid(adoptGrid(m))
}

// printHeading prints which Postfix instance a plan is for, and some words about its agent.
func (c *adoptCommand) printHeading(p *progress, agent string) {
	postfix := c.postfixInfo(p)
	c.PrintWrapped(fmt.Sprintf("Postfix %s, configuration in %s; %s", postfix.MailVersion, postfix.ConfigDirectory, agent))
	c.PrintBlankLine()
}

func describeAgent(status *api.Status) string {
	return fmt.Sprintf("agent %s with %d raft tables", status.Name, len(status.Tables))
}

func adoptGrid(m *migration) *screen.Grid {
	g := screen.NewGrid("TABLE", "IN", "PROXIED", "ENTRIES", "BYTES", "SOURCE", "BECOMES")
	for _, table := range m.Tables() {
		entries, size, kind := screen.Dash, screen.Dash, screen.Dash
		if table.Source != nil {
			entries = fmt.Sprint(table.Source.Entries)
			size = fmt.Sprint(table.Source.Bytes)
			kind = fmt.Sprint(table.Source.Kind)
		}
		outcome := "stays: " + table.StaysBecause
		if table.Raft != "" {
			outcome = describeForm(table) + describeRaftTable(table, m.copied)
		}
		if table.Fallback != "" && table.Raft == "" {
			outcome = "stays on its server, with a fallback copy"
		} else if table.Fallback != "" {
			outcome += "; a fallback copy where it stays"
		}
		g.Add(table.Name, describeParameters(table), describeProxied(table), entries, size, kind, outcome)
	}
	return g
}

// describeForm says by which name Postfix will find the raft table of a table.
func describeForm(table *adopt.Table) string {
	isProxied := func(use *adopt.Use) bool {
		return use.StaysBecause == "" && (use.MirrorBecause == "" || use.HasOwnList)
	}
	isReplaced := func(use *adopt.Use) bool { return use.StaysBecause == "" }
	switch {
	case !slices.ContainsFunc(table.Uses, isReplaced):
		return "stays in use, published as raft:" + table.Raft
	case table.Mirror == "":
		return describe.PostfixName(table.Raft)
	case slices.ContainsFunc(table.Uses, isProxied):
		return describe.PostfixName(table.Raft) + " and its mirror"
	default:
		return "mirror of raft:" + table.Raft
	}
}

// describeParameters names the first parameter in Postfix's configuration that uses a table, and counts the others.
func describeParameters(table *adopt.Table) string {
	parameters := map[string]bool{}
	for _, use := range table.Uses {
		parameters[use.Place] = true
	}
	first := table.Uses[0].Place
	if len(parameters) == 1 {
		return first
	}
	return fmt.Sprintf("%s and %d more", first, len(parameters)-1)
}

func describeProxied(table *adopt.Table) string {
	hasProxied := slices.ContainsFunc(table.Uses, func(use *adopt.Use) bool { return use.Proxied })
	hasDirect := slices.ContainsFunc(table.Uses, func(use *adopt.Use) bool { return !use.Proxied })
	switch {
	case hasProxied && hasDirect:
		return "partly"
	case hasProxied:
		return "yes"
	default:
		return "no"
	}
}

// describeRaftTable returns the state of a table's raft table, as a suffix for its name. It is
// empty if the state is unknown.
func describeRaftTable(table *adopt.Table, imported bool) string {
	switch {
	case table.Check != nil && table.Check.Error != "":
		return ": left out, not compared"
	case !table.Check.Equal():
		return ": left out, answers differ"
	case table.IsKept():
		return ": there and kept, with a difference in " + plural.Count(table.Conflict.Entries, "entry", "entries")
	case imported && table.Cache:
		return ": there"
	case imported:
		return ": imported"
	case table.State == adopt.Absent:
		return ": to be made"
	case table.State == adopt.Equal:
		return ": there, equal"
	case onlyAddsEntries(table):
		return ": there, and gets the additional entries of the file"
	case table.State == adopt.Differs:
		return fmt.Sprintf(": CONFLICT, there with other entries: %d would be added, %d changed, %d removed",
			table.Counts.Added, table.Counts.Changed, table.Counts.Removed)
	case table.State == adopt.OtherType:
		return ": CONFLICT, there as another type"
	default:
		return ""
	}
}

// onlyAddsEntries reports whether a file differs from its raft table without a conflict, which --keep --watch allows.
func onlyAddsEntries(table *adopt.Table) bool {
	return table.State == adopt.Differs && table.Conflict == nil && !source.IsServerType(table.Name.Type)
}

func (c *adoptCommand) printTableNotes(tables []*adopt.Table) {
	var lines []string
	for _, table := range tables {
		for _, note := range tableNotes(table) {
			lines = append(lines, fmt.Sprintf("%s: %s", table.Name, note))
		}
	}
	if len(lines) > 0 {
		c.PrintBlankLine()
	}
	for _, line := range lines {
		c.PrintWrapped(line)
	}
}

func tableNotes(table *adopt.Table) []string {
	var notes []string
	if table.StaysBecause != "" && table.Help != "" && table.Fallback == "" {
		notes = append(notes, table.Help)
	}
	for _, use := range table.Uses {
		if use.Inside != "" && use.StaysBecause == "" && table.Raft != "" {
			notes = append(notes, fmt.Sprintf("in %s inside %s", use.Place, use.Inside))
		}
	}
	notes = append(notes, table.Notes...)
	if table.Source == nil {
		return notes
	}

	warnings := table.Source.Warnings
	for _, warning := range warnings[:min(len(warnings), maxShownSourceWarnings)] {
		notes = append(notes, fmt.Sprintf("%s (handled as Postfix does)", warning))
	}
	if len(warnings) > maxShownSourceWarnings {
		notes = append(notes, fmt.Sprintf("%d more such lines", len(warnings)-maxShownSourceWarnings))
	}
	return notes
}

// printOutcomes prints what was imported, and the comparisons that are new or have failed.
func (c *adoptCommand) printOutcomes(m *migration) {
	if m.copied {
		c.PrintBlankLine()
	}
	for _, table := range m.Shared() {
		if m.copied && !table.Cache && !table.IsKept() {
			counts := table.Counts
			c.Printf("%s: %d added, %d changed, %d removed, %d unchanged",
				table.Raft, counts.Added, counts.Changed, counts.Removed, counts.Unchanged)
		}
	}
	c.printComparisons(m.progress, m.Shared())
}

// printComparisons prints the comparisons that are new or have failed.
func (c *adoptCommand) printComparisons(p *progress, tables []*adopt.Table) {
	for _, table := range tables {
		justVerified := p.copied && table.Check != nil && !table.IsKept()
		if justVerified || !table.Check.Equal() {
			describe.PrintComparison(c.Screen, table.Raft, table.Name.String(), table.Check, maxShownDifferences)
		}
	}
}

// manualSteps has the words with which printSteps presents the commands.
type manualSteps struct {
	action string   // what --yes does, such as "imports the tables"
	target string   // what Postfix is switched to, such as "the raft tables"
	notes  []string // follow the commands
}

// printSteps prints what remains for the operator to do.
func (c *adoptCommand) printSteps(p *progress, manual manualSteps) {
	steps := p.steps
	change := c.script(steps.FrontEnd, steps.Change)
	if len(change) == 0 && len(steps.PostraftCF) == 0 {
		c.PrintBlankLine()
		c.Printf("There is nothing to change.")
		c.printNotes(steps.Notes)
		return
	}

	if !p.copied {
		c.PrintBlankLine()
		c.Printf("Nothing was changed. --apply carries out the whole migration.")
		c.PrintWrapped("To migrate by hand instead, --yes " + manual.action + " and verifies them. The following steps come after that.")
	}
	c.printCommands(steps, manual.target)
	c.printFinalNotes(manual.notes)
}

// printCommands prints the commands with which an operator switches Postfix to target, such as "the raft tables".
func (c *adoptCommand) printCommands(steps *adopt.Steps, target string) {
	change := c.script(steps.FrontEnd, steps.Change)
	c.printSection("Add this to postraft.cf on each relay, then reload its agent:", steps.PostraftCF)
	c.printSection("To switch Postfix to "+target+" (--lines change prints only these commands):", change)
	if steps.Verify != "" {
		c.printSection("To verify the lookups afterwards:", []string{steps.Verify})
	}
	c.printSection("To revert while the original tables are still current (--lines back; later, use postraft adopt --leave):",
		c.script(steps.Back))
}

// printFinalNotes prints notes below a blank line, or nothing if there are none.
func (c *adoptCommand) printFinalNotes(notes []string) {
	if len(notes) > 0 {
		c.PrintBlankLine()
		c.printNotes(notes)
	}
}

// printRemarks prints what the steps do not cover, and what may undo them.
func (c *adoptCommand) printRemarks(steps *adopt.Steps) {
	c.printSection("These plain list files stay local. To share one, turn it into a table, with a value after each name:", steps.ListFiles)
	c.printSection("Put these lines into the templates of your configuration management:", steps.Template)
	c.WarnOfEach(steps.Warnings)
}

// printSection prints lines under a heading, or nothing if there are no lines. The lines are not wrapped, because most are commands.
func (c *adoptCommand) printSection(heading string, lines []string) {
	if len(lines) == 0 {
		return
	}
	c.PrintBlankLine()
	c.PrintWrapped(heading)
	c.PrintBlankLine()
	c.printLines(lines)
}

func (c *adoptCommand) printNotes(notes []string) {
	for _, note := range notes {
		c.PrintWrapped("Note: " + note)
	}
}

// generalNotes returns the notes of a migration that do not concern a single table.
func (c *adoptCommand) generalNotes(m *migration) []string {
	notes := slices.Clone(m.steps.Notes)
	notes = append(notes, adopt.FrontEndNotes(m.settings, m.steps)...)

	var watchFiles []string
	for _, table := range m.Verified() {
		isNew := table.Counts.Was == 0 // Another relay may already watch a file for a table that has existed before.
		if isNew && isWatchable(table) && !isToBeWatched(m, table) {
			watchFiles = append(watchFiles, table.Raft+"="+table.Source.File)
		}
	}
	if len(watchFiles) > 0 {
		notes = append(notes, "to maintain the tables only as files, which then replace all other changes, "+
			"add this to postraft.cf on one relay: watch_file = "+
			strings.Join(watchFiles, ", "))
	}
	return notes
}

// isToBeWatched reports whether --watch or the operator's answer names a table.
func isToBeWatched(m *migration, table *adopt.Table) bool {
	watched := m.Plan.Options.Watch
	return slices.Contains(watched, table.Raft) || slices.Contains(watched, table.Name.String())
}

// isWatchable reports whether a plain watch_file would import the text of a table as it is.
func isWatchable(table *adopt.Table) bool {
	source := table.Source
	if source == nil || table.State == adopt.Differs {
		return false
	}
	return source.Kind == adopt.SourceText && !source.Aliases && len(source.Warnings) == 0
}
