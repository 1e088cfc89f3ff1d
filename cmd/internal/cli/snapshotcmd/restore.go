package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

type restoreCommand struct {
	*app.App
	tables []string
	force  bool
	dryRun bool
	yes    bool

	// shown has the counts and the warnings that have been printed. The restore repeats most of what its preview has said.
	shown map[string]bool
}

func newRestoreCommand(a *app.App) *cobra.Command {
	c := &restoreCommand{App: a, shown: map[string]bool{}}
	cmd := &cobra.Command{
		Use:   "restore FILE|-",
		Short: "Restore the tables of a snapshot file on all nodes",
		Long: `Verifies a snapshot file, and then atomically restores its tables on all nodes, with their types, entries and settings.
For each table it reports how many entries were added, changed and removed. On a terminal it lists only the
tables whose entries change. Otherwise, standard output lists the restored tables, and the counts go to standard error.

It warns of what the restore breaks, and names each token and setting that changes. On a terminal it first asks for confirmation,
unless the restore only adds entries and breaks nothing. Afterwards it prints the commands that undo the restore; run them in that order.

Without --table, tables that are not in the snapshot are dropped. The cluster keeps its tokens, unless it has never had any;
--table postraft.tokens restores them. With --table, restoring a table that is synchronized from a source requires --force.
Sources and watched files bring their tables up to date right after a restore. Until then, those tables are stale.`,
		Example: `  postraft snapshot restore before-upgrade.snapshot --dry-run
  postraft snapshot restore before-upgrade.snapshot --table virtual_alias`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	app.AddOverrideSourceFlag(cmd, &c.force)
	app.AddYesFlag(cmd, &c.yes)
	cmd.Flags().StringArrayVar(&c.tables, "table", nil, "restore only the table with this `name` (repeatable)")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "show what would be added, changed and removed, and change nothing")
	return cmd
}

func (c *restoreCommand) run(ctx context.Context, args []string) error {
	in, err := openSnapshotFile(c.App, args[0])
	if err != nil {
		return err
	}
	defer in.Close()
	snapshot, err := in.Rereadable(c.Client().NewInputLimit(ctx))
	if err != nil {
		return err
	}
	if c.dryRun {
		return c.runDry(ctx, snapshot)
	}

	restore := c.restoreAtOnce
	if c.IsInteractive() && !c.yes {
		restore = c.restoreAfterConfirmation
	}
	report, err := restore(ctx, snapshot)
	if err != nil {
		return err
	}
	c.warnOfSideEffects(report)
	if c.JSON {
		return c.PrintJSON(report)
	}
	if c.ConfirmationSuffices() {
		c.showNewCounts(report)
	} else {
		c.printRestored(report)
	}
	done := app.Confirmationf("Restored %s%s.", nameTables(report.Tables), droppedClause(", and dropped", report))
	c.printWithUndo(done, newRestoreUndo(c.App, report))
	return nil
}

// nameTables lists a few tables, and counts many.
func nameTables(names []string) string {
	const maxNamed = 3
	if len(names) == 0 || len(names) > maxNamed {
		return plural.Count(len(names), "table", "tables")
	}
	return strings.Join(names, ", ")
}

// droppedClause returns a verb followed by all tables that a restore drops, or "" if there are none.
func droppedClause(verb string, report api.RestoreReport) string {
	var names []string
	for _, table := range report.Changes {
		if table.Dropped {
			names = append(names, table.Table)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return verb + " the table " + names[0]
	default:
		return verb + " the tables " + strings.Join(names, ", ")
	}
}

func (c *restoreCommand) runDry(ctx context.Context, snapshot *io.SectionReader) error {
	report, err := c.preview(ctx, c.Reviewed(c.BulkClient(snapshot.Size())), snapshot)
	if err != nil {
		return err
	}
	c.warnOfDroppedTables(ctx, report)
	c.warnOfSideEffects(report)
	if c.JSON {
		return c.PrintJSON(report)
	}
	c.printChanges(report)
	return nil
}

func (c *restoreCommand) preview(ctx context.Context, agent *client.Client, snapshot *io.SectionReader) (api.RestoreReport, error) {
	upload, finish := c.startUpload("comparing", snapshot)
	defer finish()
	return agent.PreviewRestore(ctx, upload, c.tables, c.force)
}

// startUpload returns a new reader of the whole snapshot. It advances a progress bar until finish is called.
func (c *restoreCommand) startUpload(description string, snapshot *io.SectionReader) (upload io.Reader, finish func()) {
	bar := c.StartProgress(description, snapshot.Size(), screen.CountBytes)
	return io.TeeReader(io.NewSectionReader(snapshot, 0, snapshot.Size()), bar), bar.Finish
}

// restoreAtOnce restores a snapshot without a preview, which would double the work. The agent's report has all that the warnings need.
func (c *restoreCommand) restoreAtOnce(ctx context.Context, snapshot *io.SectionReader) (api.RestoreReport, error) {
	agent := c.BulkClient(snapshot.Size())
	var agentWarnings []string // They are printed after the problems, which matter more.
	agent.Warn = func(text string) { agentWarnings = append(agentWarnings, text) }

	report, err := c.send(ctx, agent, snapshot)
	if refusal, isClassified := errors.AsType[*api.Error](err); isClassified && refusal.Review != nil {
		// A refusal lists only the problems. Whoever decides to force the restore must also get the other warnings.
		planned, previewErr := c.preview(ctx, agent, snapshot)
		if previewErr == nil {
			c.warnOfDroppedTables(ctx, planned)
			c.WarnOfEach(planned.Notices)
		}
		return api.RestoreReport{}, err
	}
	c.warnOfDroppedTables(ctx, report)
	c.WarnOfProblems(report.Review)
	for _, text := range agentWarnings {
		c.showNewWarnings(text)
	}
	return report, err
}

// restoreAfterConfirmation restores a snapshot once the user has seen its preview. Afterwards, only new findings are printed.
func (c *restoreCommand) restoreAfterConfirmation(ctx context.Context, snapshot *io.SectionReader) (api.RestoreReport, error) {
	announced, err := c.announce(ctx, snapshot)
	if err != nil {
		return api.RestoreReport{}, err
	}
	agent := c.BulkClient(snapshot.Size())
	agent.Warn = c.showNewWarnings
	report, err := c.send(ctx, agent, snapshot)
	if refusal, isClassified := errors.AsType[*api.Error](err); isClassified && refusal.Review != nil && !c.JSON {
		refusal.Review = new(withoutFindingsOf(*refusal.Review, announced)) // The JSON result must keep all findings.
	}
	if err != nil {
		return api.RestoreReport{}, err
	}
	c.Review = withoutFindingsOf(report.Review, announced)
	return report, nil
}

func (c *restoreCommand) send(ctx context.Context, agent *client.Client, snapshot *io.SectionReader) (api.RestoreReport, error) {
	upload, finish := c.startUpload("sending", snapshot)
	defer finish()
	return agent.RestoreSnapshotReport(ctx, upload, c.tables, c.force)
}

// announce warns of what the restore will break, and returns the findings that it has printed. If the restore does more
// than add entries, it also lists the changes, and returns an error unless the user confirms them.
func (c *restoreCommand) announce(ctx context.Context, snapshot *io.SectionReader) (api.Review, error) {
	agent := c.BulkClient(snapshot.Size())
	var agentWarning string // The restore itself repeats it, so it is printed here only before a question.
	agent.Warn = func(text string) { agentWarning = text }

	report, err := c.preview(ctx, agent, snapshot)
	if api.HasKind(err, api.Full) {
		// Unlike its preview, a restore may evict previous versions of its tables, so it may still work.
		return api.Review{}, c.Confirm("This agent lacks the memory for a preview. " +
			"The restore may evict earlier versions of the tables to get it. Restore anyway?")
	}
	if err != nil {
		return api.Review{}, err
	}

	asks := needsConfirmation(report)
	if asks {
		c.showNewCounts(report)
	}
	c.warnOfDroppedTables(ctx, report)
	c.WarnOfProblems(report.Review)
	if !asks {
		return report.Review, nil
	}
	if agentWarning != "" {
		c.showNewWarnings(agentWarning)
	}
	c.warnOfSideEffects(report)
	return report.Review, c.Confirm(fmt.Sprintf("Restore %s on all nodes%s?", nameTables(report.Tables), droppedClause(", and drop", report)))
}

// showNewCounts prints the counts of each table whose entries change, unless the same counts have been shown.
func (c *restoreCommand) showNewCounts(report api.RestoreReport) {
	for _, table := range report.Changes {
		counts := describeRestoredTable(table, describe.CountsOfRestore(table))
		isChanged := table.Created || table.Added > 0 || losesData(table)
		if isChanged && !c.shown[counts] {
			c.shown[counts] = true
			c.PrintItem("", counts)
		}
	}
}

// showNewWarnings prints those warnings of a reply that have not been shown.
func (c *restoreCommand) showNewWarnings(text string) {
	for warning := range strings.SplitSeq(text, api.WarningSeparator) {
		c.warnOnce(warning)
	}
}

// warnOfSideEffects names the tokens and the settings that change, unless they have been shown.
func (c *restoreCommand) warnOfSideEffects(report api.RestoreReport) {
	for _, warning := range sideEffects(report) {
		c.warnOnce(warning)
	}
}

func (c *restoreCommand) warnOnce(warning string) {
	if !c.shown[warning] {
		c.shown[warning] = true
		c.Warnf("%s", warning)
	}
}

// warnOfDroppedTables names the relays that have looked up a table which the restore drops. That also covers a Postfix whose
// configuration the agent cannot read.
func (c *restoreCommand) warnOfDroppedTables(ctx context.Context, report api.RestoreReport) {
	for _, table := range report.Changes {
		if !table.Dropped || dict.IsReserved(table.Table) {
			continue
		}
		uses, err := c.Client().TableUses(ctx, table.Table)
		if err != nil {
			c.Warnf("the restore drops table %s, and it is not known whether Postfix looks it up: %v", table.Table, err)
		} else if warning := describe.Uses(table.Table, uses); warning != "" {
			c.Warnf("the restore drops table %s: %s; to keep it, restore only the other tables, with --table", table.Table, warning)
		}
	}
}

// needsConfirmation reports whether a restore does more than add entries that break nothing.
func needsConfirmation(report api.RestoreReport) bool {
	return len(report.Problems) > 0 || len(sideEffects(report)) > 0 || slices.ContainsFunc(report.Changes, losesData)
}

func losesData(table tables.RestoredTable) bool {
	return table.Dropped || table.Changed+table.Removed > 0
}

// withoutFindingsOf returns what a review says in addition to an earlier one.
func withoutFindingsOf(review, earlier api.Review) api.Review {
	printed := map[string]bool{}
	for _, problem := range earlier.Problems {
		printed[problem.String()] = true
	}
	var news api.Review
	for _, problem := range review.Problems {
		if !printed[problem.String()] {
			news.Problems = append(news.Problems, problem)
		}
	}
	for _, notice := range review.Notices {
		if !slices.Contains(earlier.Notices, notice) {
			news.Notices = append(news.Notices, notice)
		}
	}
	if earlier.Unchecked == 0 {
		news.Unchecked = review.Unchecked
	}
	return news
}

func (c *restoreCommand) printChanges(report api.RestoreReport) {
	if c.PreviewsForPerson() {
		c.PrintPreview(describePlannedRestore(report)...)
		return
	}
	for _, table := range report.Changes {
		c.Printf("%s", describeRestoredTable(table, countsForScripts(table)))
	}
	if report.Preview != nil && report.Preview.AffectsMail {
		c.WritePreview(c.Out)
	}
	c.Printf("dry run: nothing was changed")
}

// printRestored prints the details on standard error, because scripts parse the list on standard output.
func (c *restoreCommand) printRestored(report api.RestoreReport) {
	for _, name := range report.Tables {
		c.Printf("%s: restored", name)
	}
	for _, table := range report.Changes {
		if table.Dropped {
			c.PrintDropped(table.Table, table.PreviousVersion)
		}
	}

	for _, table := range report.Changes {
		fmt.Fprintln(c.Stderr, describeRestoredTable(table, countsForScripts(table)))
	}
}

// printWithUndo prints the confirmation, and how to revert the restore. A script gets the commands too, because its log may be all that is
// left to find them in.
func (c *restoreCommand) printWithUndo(done app.Confirmation, undo *restoreUndo) {
	commands := undo.commands()
	switch {
	case len(commands) == 0:
		c.PrintConfirmation(done)
	case len(commands) == 1 && c.ShowsConfirmations():
		c.PrintConfirmation(done.WithUndo(commands[0]))
	default:
		c.PrintConfirmation(done)
		fmt.Fprintln(c.Stderr, "To undo this restore:")
		for _, command := range commands {
			fmt.Fprintln(c.Stderr, "  "+command.String())
		}
	}

	if len(undo.omissions) == 0 {
		return
	}
	opening := "The undo leaves out "
	if len(commands) == 0 {
		opening = "There is no undo for "
	}
	screen.PrintSentence(c.Stderr, opening+strings.Join(undo.omissions, "; ")+".", "")
}

// countsForScripts returns the counts as the agent reports them, in which each temporary value is an entry of its own.
func countsForScripts(table tables.RestoredTable) describe.EntryCounts {
	return describe.EntryCounts{Added: table.Added, Changed: table.Changed, Removed: table.Removed}
}

func describeRestoredTable(table tables.RestoredTable, counts describe.EntryCounts) string {
	text := fmt.Sprintf("%s: %d added, %d changed, %d removed", table.Table, counts.Added, counts.Changed, counts.Removed)
	switch {
	case table.Created:
		return text + " (new table)"
	case table.Dropped:
		return text + " (not in the snapshot, so the table is dropped)"
	default:
		return text
	}
}
