// Package mergecmd implements "postraft merge", which says what has become of the edits of migrated files, and forces or discards a version
// that the agent holds. The agent does the merging; package filemerge defines the terms.
package mergecmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/api"
)

type mergeCommand struct {
	*app.App
	force   bool
	discard bool
}

// A mergeResult is the JSON result.
type mergeResult struct {
	Files []api.FileMerge `json:"files"`
}

// New returns the command "postraft merge".
func New(a *app.App) *cobra.Command {
	c := &mergeCommand{App: a}
	cmd := &cobra.Command{
		Use:   "merge [FILE...]",
		Short: "Show what became of the edits of migrated files, or decide on a held one",
		Long: `Whatever postmap changes in a migrated file, the agent changes in its raft table, on all relays. This command waits until the agent
has done so, and prints what the last merge of each file has changed, with its warnings and its undo. It also lists the keys that a
merge has left out, and the changes that nobody has run postmap on. It asks no questions, so a deployment tool can run it after postmap.

FILE is the path of a text or of its indexed file, a name such as hash:/etc/postfix/virtual, or the name of a raft table. The default is
all migrated files on this relay.

The agent holds a version that may be an accident, such as a file that has lost most of its entries, and one that it may not read.
Nothing of that version is merged. The command then prints the reason and the keys, and exits 1. Correct the file, or decide:

  --force     the file is right: merge the held version; as root, this also works for a file that the agent may not read
  --discard   the table is right: never merge the held version, but merge later edits of the file

A file that has returned to an earlier version is held until all running relays have that version. That needs no decision, so the
command exits 0.`,
		Example: `  postmap /etc/postfix/virtual && postraft merge /etc/postfix/virtual
  postraft merge --force /etc/postfix/virtual`,
		Args: app.RangeArgs(0, app.MaxCheckArgs),
		RunE: a.RunE(c.run),
	}
	cmd.Flags().BoolVar(&c.force, "force", false, "merge a held version, whatever holds it")
	cmd.Flags().BoolVar(&c.discard, "discard", false, "keep the table as it is, and merge only the edits that follow a held version")
	cmd.MarkFlagsMutuallyExclusive("force", "discard")
	return cmd
}

func (c *mergeCommand) run(ctx context.Context, args []string) error {
	start := time.Now()
	agent := c.Client().WithTimeout(c.TimeoutOr(mergeclient.Timeout))
	request := api.MergeRequest{Action: c.action(), IsShown: true}
	for _, arg := range args {
		name, err := resolveArgument(ctx, agent, arg)
		if err != nil {
			return err
		}
		request.Files = append(request.Files, name)
	}
	files, err := mergeclient.Merge(ctx, agent, request)
	if err != nil {
		return err
	}

	if c.JSON {
		result := mergeResult{Files: append([]api.FileMerge{}, files...)} // JSON shows this as [] instead of null.
		if err := c.PrintJSON(result); err != nil {
			return err
		}
	} else {
		c.printReport(ctx, files, start)
	}
	if slices.ContainsFunc(files, c.isUnresolved) {
		return cmderr.ErrHeld
	}
	return nil
}

func (c *mergeCommand) action() api.MergeAction {
	switch {
	case c.force:
		return api.MergeForce
	case c.discard:
		return api.MergeDiscard
	default:
		return api.NoDecision
	}
}

// isUnresolved reports whether a file still needs a decision, or has not got the one that the operator has made.
func (c *mergeCommand) isUnresolved(file api.FileMerge) bool {
	if c.action() == api.NoDecision {
		return file.Held.NeedsDecision()
	}
	return file.Held != nil || file.NeedsRoot
}
