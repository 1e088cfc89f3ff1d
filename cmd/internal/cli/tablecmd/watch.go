package tablecmd

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/tables"
)

type watchCommand struct {
	*app.App
	from uint64
}

// NewWatch returns the command "postraft watch".
func NewWatch(a *app.App) *cobra.Command {
	c := &watchCommand{App: a}
	cmd := &cobra.Command{
		Use:   "watch TABLE",
		Short: "Print the changes of a table as they are applied",
		Long: `Prints one line for each change of a table as this node applies it, until interrupted. If the agent restarts, the watch
resumes where it stopped. If the agent is still down after --timeout, the command exits and prints the --from to resume with.`,
		Example:           "  postraft watch virtual_alias",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	cmd.Flags().Uint64Var(&c.from, "from", 0, "start after the `change` with this number (default: only new changes)")
	return cmd
}

func (c *watchCommand) run(ctx context.Context, args []string) error {
	table := args[0]
	var from *uint64
	if c.FlagGiven("from") {
		from = &c.from
	}
	reportInterruption := func(err error) {
		message := fmt.Sprintf("postraft: watch %s: %s; it resumes when the agent is back", table, api.Classify(err).Text)
		fmt.Fprintln(c.Stderr, screen.OneLine(message))
	}
	return c.Client().Watch(ctx, table, from, c.printEvent, reportInterruption)
}

// printEvent prints one line at once. With --json, each line is a document of its own.
func (c *watchCommand) printEvent(event tables.Event) error {
	if c.JSON {
		encoder := json.NewEncoder(c.Out)
		encoder.SetEscapeHTML(false)
		return encoder.Encode(event)
	}
	if event.New == nil {
		c.Printf("%d\tdelete\t%s", event.Index, screen.FormatField(event.Key))
	} else {
		c.Printf("%d\tput\t%s\t%s", event.Index, screen.FormatField(event.Key), screen.FormatLastField(event.New))
	}
	return c.OutputError()
}
