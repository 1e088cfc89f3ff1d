package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// applyCommand implements "postraft apply".
type applyCommand struct {
	*app
	dryRun bool
	force  bool
}

// A driftResult is the JSON result of an apply that was refused for reverting the changes of others.
type driftResult struct {
	Changed bool   `json:"changed"`
	Refused string `json:"refused"`
	tables.Drift
}

func newApplyCommand(a *app) *cobra.Command {
	c := &applyCommand{app: a}
	cmd := &cobra.Command{
		Use:   "apply DIR",
		Short: "Make the tables equal to a directory of files",
		Long: `Imports each file of DIR into the table of its name, as one atomic change that "postraft undo --index" reverts. The endings
.cidr, .regexp, .pcre, .aliases and .csv give the type or the format, and are not part of the name. Hidden files, subdirectories,
*.md and README* are ignored. The comment above an entry is its note. A CSV row with an end date is a temporary entry, which ends
when the row is deleted. Other temporary entries and tables without a file stay.

If it would revert what others have changed since the last apply, it lists those entries with their authors, changes nothing
and exits 1. The limits of "postraft table import" apply too.`,
		Example: `  postraft apply tables --dry-run
  postraft apply tables`,
		Args: exactArgs(1),
		RunE: a.runE(c.run),
	}
	a.addWaitAllFlag(cmd)
	addDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, "revert what others have changed since the last apply, and apply despite "+forceImportHelp)
	return cmd
}

func (c *applyCommand) run(ctx context.Context, args []string) error {
	dir := args[0]
	names, size, err := listTableFiles(dir)
	if err != nil {
		return err
	}
	var appliedIndex uint64 // of the agent when it replied
	reply, wasUnknown, err := retryBulk(ctx, c.bulkTimeout(size), "apply", func(timeout time.Duration) (api.ApplyReply, error) {
		agent := c.changeClient(c.dryRun).WithTimeout(timeout)
		reply, err := agent.Apply(ctx, os.DirFS(dir), names, c.force)
		appliedIndex = agent.Index()
		return reply, err
	})
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Drift != nil {
		c.warnOfDrift(*refusal.Drift)
		if c.json {
			c.printJSON(driftResult{Refused: refusal.Text, Drift: *refusal.Drift}) // The refusal matters more than a failure to print.
		}
	}
	if err != nil {
		return err
	}

	if wasUnknown && !reply.Changed {
		c.warnf("an interrupted attempt may have made the change; see: postraft history --limit 10")
	}
	if err := c.print(reply); err != nil || c.dryRun {
		return err
	}
	// Even if nothing has changed, some node may still lack an earlier run.
	return c.waitAllIfRequested(ctx, max(reply.Index, appliedIndex))
}

// listTableFiles returns the names of the files to apply, and their total size.
func listTableFiles(dir string) (names []string, size int64, err error) {
	files, err := tablefile.ListDir(dir)
	if err != nil {
		return nil, 0, err
	}
	if len(files) == 0 {
		return nil, 0, api.Errorf(api.BadData, "the directory has no file of a table").
			Advise("to start from the present tables, run: postraft table export --all %s", tablefile.ShellQuote(dir))
	}
	for _, file := range files {
		info, err := os.Stat(filepath.Join(dir, file.Name))
		if err != nil {
			return nil, 0, err
		}
		names = append(names, file.Name)
		size += info.Size()
	}
	return names, size, nil
}

func (c *applyCommand) print(reply api.ApplyReply) error {
	for _, warning := range reply.Warnings {
		c.warnf("%s", warning)
	}
	c.warnOfDrift(reply.Drift)
	c.warnOfHidden(reply.Applied)
	c.warnOfRefusal()
	if c.json {
		return c.printJSON(reply)
	}

	for _, line := range reply.Summary {
		c.printf("%s", oneLine(line))
	}
	c.writePreviewEntries(c.stdout)
	c.writePreviewRoutes(c.stdout)
	for _, table := range reply.Tables {
		c.printf("%s: %s", table.Table, describeApplied(table))
	}
	if len(reply.WithoutFile) > 0 {
		c.printWrappedf("left alone, because they have no file: %s", strings.Join(reply.WithoutFile, ", "))
	}
	switch {
	case !reply.Changed:
		c.printf("no changes: the tables already equal the directory")
	case c.dryRun:
		c.printf("dry run: nothing was changed")
	default:
		done := confirmationf("Applied the directory.").withUndo(undoByIndex(reply.Index))
		return c.printChange(done, reply, "applied; to revert it: postraft undo --index %d", reply.Index)
	}
	return nil
}

func describeApplied(table tables.AppliedTable) string {
	if !table.Modified {
		return "unchanged"
	}
	counts := formatCounts(tables.ImportResult{Added: table.Added, Changed: table.Changed, Removed: table.Removed, Unchanged: table.Unchanged})
	if table.Created {
		return "created, " + counts
	}
	return counts
}

// warnOfDrift lists the changes of others that the files revert.
func (c *applyCommand) warnOfDrift(drift tables.Drift) {
	for _, reversal := range drift.Reverts {
		c.warnf("%s: %s", reversal.Table, describeReversal(reversal))
	}
	if drift.MoreReverts > 0 {
		c.warnf("and %d more changes of others", drift.MoreReverts)
	}
}

// warnOfHidden lists the changes of the files that temporary values keep from taking effect.
func (c *applyCommand) warnOfHidden(applied tables.Applied) {
	for _, hidden := range applied.Hidden {
		c.warnf("%s: the temporary value of %s hides the change until %s, and lookups still get %s; to end it: postraft delete %s %s --temporary",
			hidden.Table, formatField([]byte(hidden.Key)), timeOrDash(hidden.Expires), previewValue(&hidden.Value, ""),
			hidden.Table, oneLine(tablefile.ShellQuote(hidden.Key)))
	}
	if applied.MoreHidden > 0 {
		c.warnf("and %d more temporary values hide changes", applied.MoreHidden)
	}
}

func describeReversal(r tables.Reversal) string {
	subject := "a rule"
	if r.Key != "" {
		subject = formatField([]byte(r.Key))
	}
	values := fmt.Sprintf("the table has %s, the file has %s", previewValue(r.Now, "none"), previewValue(r.File, "none"))
	if r.Now != nil && r.File != nil && *r.Now == *r.File {
		values = "the file has another note or expiry"
		if r.Key == "" {
			values = "the file has " + previewValue(r.File, "") + " in another order"
		}
	}
	if r.Index == 0 {
		return fmt.Sprintf("%s may have been changed by others, which the history no longer shows: %s", subject, values)
	}
	author := formatAuthor(r.Node, cmp.Or(r.Token, r.User))
	return fmt.Sprintf("%s was changed by %s at %s (%s, index %d): %s", subject, author, timeOrDash(r.Time), r.Way, r.Index, values)
}
