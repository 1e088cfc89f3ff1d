package tablecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

type applyCommand struct {
	*app.App
	dryRun       bool
	force        bool
	keepModified bool
}

// A driftResult is the JSON result of an apply that was refused for conflicts with the changes of others.
type driftResult struct {
	Changed bool   `json:"changed"`
	Refused string `json:"refused"`
	tables.Drift
}

// NewApply returns the command "postraft apply".
func NewApply(a *app.App) *cobra.Command {
	c := &applyCommand{App: a}
	cmd := &cobra.Command{
		Use:   "apply DIR",
		Short: "Deploy a directory of files to the tables",
		Long: `Writes what each file of DIR has changed since the last apply into the table of its name, as one atomic change that
"postraft undo --index" reverts. The endings .cidr, .regexp, .pcre, .aliases and .csv give the type or the format. They are not part
of the name, unless only a table with the whole name exists. Hidden files, subdirectories, *.md and README* are ignored. The comment
above an entry is its note, and a file that has none of the table's notes deletes none. A CSV row with an end date is a temporary
entry, which ends when the row is deleted. Other temporary entries and tables without a file stay.

What others have changed in a table stays too, and each run lists those entries with their authors. If a file has changed such an
entry differently, or the order of two merged rules is in doubt, the command changes nothing and exits 1. After an undo or a restore,
it deploys the reverted edits again. The limits of "postraft table import" apply too. A table with a watched file is skipped, and an
edit of its file in DIR is refused.`,
		Example: `  postraft apply tables --dry-run
  postraft apply tables`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	a.AddWaitAllFlag(cmd)
	app.AddDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false,
		`make the tables equal to the files, even a watched table, and override the checks of "table import"`)
	cmd.Flags().BoolVar(&c.keepModified, "keep-modified", false, "with --force: only override the checks, and keep what others have changed")
	return cmd
}

func (c *applyCommand) run(ctx context.Context, args []string) error {
	dir := args[0]
	names, size, err := c.listTableFiles(dir)
	if err != nil {
		return err
	}
	var appliedIndex uint64 // of the agent when it replied
	reply, wasUnknown, err := retryBulk(ctx, c.BulkTimeout(size), "apply", func(timeout time.Duration) (api.ApplyReply, error) {
		agent := c.ChangeClient(c.dryRun).WithTimeout(timeout)
		reply, err := c.send(ctx, agent, os.DirFS(dir), names)
		appliedIndex = agent.Index()
		return reply, err
	})
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Drift != nil {
		c.warnOfDrift(*refusal.Drift)
		if c.JSON {
			c.PrintJSON(driftResult{Refused: refusal.Text, Drift: *refusal.Drift}) // The refusal matters more than a failure to print.
		}
	}
	if err != nil {
		return err
	}

	if wasUnknown && !reply.Changed {
		c.Warnf("an interrupted attempt may have made the change; see: %s", c.Suggest("history --limit 10"))
	}
	if err := c.print(ctx, reply); err != nil || c.dryRun {
		return err
	}
	// Even if nothing has changed, some node may still lack an earlier run.
	return c.WaitAllIfRequested(ctx, max(reply.Index, appliedIndex))
}

func (c *applyCommand) send(ctx context.Context, agent *client.Client, dir fs.FS, names []string) (api.ApplyReply, error) {
	if c.force && c.keepModified {
		return agent.ApplyUnchecked(ctx, dir, names)
	}
	return agent.Apply(ctx, dir, names, c.force)
}

// listTableFiles returns the names of the files to apply, and their total size.
func (c *applyCommand) listTableFiles(dir string) (names []string, size int64, err error) {
	files, err := tablefile.ListDir(dir)
	if err != nil {
		return nil, 0, err
	}
	if len(files) == 0 {
		return nil, 0, api.Errorf(api.BadData, "the directory has no file of a table").
			Advise("to start from the present tables, run: %s", c.Suggest("table export --all", dir))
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

func (c *applyCommand) print(ctx context.Context, reply api.ApplyReply) error {
	c.WarnOfEach(reply.Warnings)
	c.warnOfDrift(reply.Drift)
	c.warnOfKept(reply.Applied)
	c.warnOfHidden(reply.Applied)
	if c.JSON {
		return c.PrintJSON(reply)
	}

	for _, line := range reply.Summary {
		c.Printf("%s", screen.OneLine(line))
	}
	if c.dryRun && c.PreviewsForPerson() {
		c.PrintPreview(describePlannedApply(reply)...)
		return nil
	}
	c.WritePreview(c.Out)
	for _, table := range reply.Tables {
		c.Printf("%s: %s", table.Table, describeApplied(table))
	}
	if len(reply.WithoutFile) > 0 {
		c.PrintWrappedf("left alone, because they have no file: %s", strings.Join(reply.WithoutFile, ", "))
	}
	switch {
	case !reply.Changed && mayDiffer(reply.Applied):
		c.Printf("no changes: the tables already have all edits of the directory")
	case !reply.Changed:
		c.Printf("no changes: the tables already equal the directory")
	case c.dryRun:
		c.Printf("dry run: nothing was changed")
	default:
		undo := c.undoCommand(ctx, reply)
		return c.PrintChange(app.Confirmationf("Applied the directory.").WithUndo(undo), reply, "applied; to revert it: %s", undo)
	}
	return nil
}

// mayDiffer reports whether a table may have entries that its file lacks.
func mayDiffer(applied tables.Applied) bool {
	return len(applied.Kept) > 0 || slices.ContainsFunc(applied.Tables, func(table tables.AppliedTable) bool { return table.Skipped })
}

func (c *applyCommand) undoCommand(ctx context.Context, reply api.ApplyReply) app.Suggestion {
	undo := c.UndoByIndex(reply.Index)
	if !c.force {
		return undo // Only a forced apply can have changed a watched table.
	}
	var modified []string
	for _, table := range reply.Tables {
		if table.Modified {
			modified = append(modified, table.Table)
		}
	}
	return undo.With(c.UndoFlags(ctx, modified...)...)
}

// describePlannedApply returns a sentence for each table that the files would change, and one about the tables that have no file.
func describePlannedApply(reply api.ApplyReply) []string {
	var sentences []string
	for _, table := range reply.Tables {
		switch {
		case table.Created:
			sentences = append(sentences, describe.PlannedCreation(table.Table, table.Added))
		case table.Modified:
			counts := describe.EntryCounts{Added: table.Added, Changed: table.Changed, Removed: table.Removed}
			sentences = append(sentences, describe.PlannedChange(table.Table, counts))
		case table.Skipped:
			sentences = append(sentences, "The table "+table.Table+" would be skipped, because a watched file owns it.")
		}
	}
	if !reply.Changed && mayDiffer(reply.Applied) {
		sentences = append(sentences, "The tables already have all edits of the directory.")
	} else if !reply.Changed {
		sentences = append(sentences, "The tables already equal the directory.")
	}
	if len(reply.WithoutFile) > 0 {
		sentences = append(sentences, "These tables have no file, and would be left alone: "+strings.Join(reply.WithoutFile, ", ")+".")
	}
	return sentences
}

func describeApplied(table tables.AppliedTable) string {
	if table.Skipped {
		return "unchanged; skipped, because a watched file owns the table"
	}
	if !table.Modified {
		return "unchanged"
	}
	counts := describe.ImportCounts(tables.ImportResult{Added: table.Added, Changed: table.Changed, Removed: table.Removed, Unchanged: table.Unchanged})
	if table.Created {
		return "created, " + counts
	}
	return counts
}

// warnOfDrift lists the changes of others that the files conflict with, or have reverted.
func (c *applyCommand) warnOfDrift(drift tables.Drift) {
	for _, reversal := range drift.Reverts {
		c.Warnf("%s: %s", reversal.Table, describeReversal(c.Screen, reversal))
	}
	if drift.MoreReverts > 0 {
		c.Warnf("and %d more changes of others", drift.MoreReverts)
	}
}

// warnOfKept lists the changes of others that the files lack. It leaves out the values of entries, because each run repeats the list in a
// log or a mail from cron, and a table may hold passwords.
func (c *applyCommand) warnOfKept(applied tables.Applied) {
	for _, kept := range applied.Kept {
		c.Warnf("%s: kept a change that the file lacks: %s", kept.Table, describeKept(c.Screen, kept))
	}
	if applied.MoreKept > 0 {
		c.Warnf("and %d more changes of others were kept", applied.MoreKept)
	}
}

func describeKept(s *screen.Screen, kept tables.Reversal) string {
	subject := screen.FormatField([]byte(kept.Key))
	if kept.Key == "" {
		subject = "the rule " + describe.ValueOr(cmp.Or(kept.Now, kept.File), "")
	}
	verb := "changed"
	if kept.Now == nil {
		verb = "deleted"
	} else if kept.File == nil {
		verb = "added"
	}
	if kept.Index == 0 {
		return fmt.Sprintf("%s was %s; the history no longer shows by whom", subject, verb)
	}
	return fmt.Sprintf("%s was %s %s", subject, verb, describeOrigin(s, kept))
}

// warnOfHidden lists the changes of the files that temporary values keep from taking effect.
func (c *applyCommand) warnOfHidden(applied tables.Applied) {
	for _, hidden := range applied.Hidden {
		c.Warnf("%s: the temporary value of %s hides the change until %s, and lookups still get %s; to end it: %s",
			hidden.Table, screen.FormatField([]byte(hidden.Key)), c.FormatTime(hidden.Expires), describe.ValueOr(&hidden.Value, ""),
			c.Suggest("delete", hidden.Table, hidden.Key).With("--temporary"))
	}
	if applied.MoreHidden > 0 {
		c.Warnf("and %d more temporary values hide changes", applied.MoreHidden)
	}
}

func describeReversal(s *screen.Screen, r tables.Reversal) string {
	subject := "a rule"
	if r.Key != "" {
		subject = screen.FormatField([]byte(r.Key))
	}
	values := fmt.Sprintf("the table has %s, the file has %s", describe.ValueOr(r.Now, "none"), describe.ValueOr(r.File, "none"))
	if r.Now != nil && r.File != nil && *r.Now == *r.File {
		values = "the file has another note or expiry"
		if r.Key == "" {
			values = "the file has " + describe.ValueOr(r.File, "") + " in another order"
		}
	}
	if r.Index == 0 {
		return fmt.Sprintf("%s may have been changed by others, which the history no longer shows: %s", subject, values)
	}
	return fmt.Sprintf("%s was %s %s: %s", subject, verbFor(r), describeOrigin(s, r), values)
}

// verbFor says what others have done to an entry.
func verbFor(r tables.Reversal) string {
	switch {
	case r.Now == nil:
		return "deleted"
	case r.IsNew:
		return "added"
	default:
		return "changed"
	}
}

// describeOrigin returns a phrase such as "by mx2 (ann) in change 61 (today 14:02, console)", with the number and the time that
// "postraft history" shows.
func describeOrigin(s *screen.Screen, r tables.Reversal) string {
	author := describe.Author(r.Node, cmp.Or(r.Token, r.User))
	return fmt.Sprintf("by %s in change %d (%s, %s)", author, r.Index, s.FormatTime(r.Time), r.Way)
}
