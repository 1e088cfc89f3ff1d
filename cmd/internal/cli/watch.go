package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/ops/tables"
)

// watchedImportTimeout limits one import of a watched file.
const watchedImportTimeout = 10 * time.Minute

// watchCommand implements "postraft watch".
type watchCommand struct {
	*app
	flags *pflag.FlagSet
	from  uint64
}

func newWatchCommand(a *app) *cobra.Command {
	c := &watchCommand{app: a}
	cmd := &cobra.Command{
		Use:   "watch TABLE",
		Short: "Print the changes of a table as they are applied",
		Long: `Prints one line for each change of a table as this node applies it, until interrupted. If the agent restarts, the watch
resumes where it stopped. If the agent is still down after --timeout, the command exits and prints the --from to resume with.`,
		Example:           "  postraft watch virtual_alias",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	c.flags = cmd.Flags()
	c.flags.Uint64Var(&c.from, "from", 0, "start with the changes after this `index` (default: only new changes)")
	return cmd
}

func (c *watchCommand) run(ctx context.Context, args []string) error {
	table := args[0]
	var from *uint64
	if c.flags.Changed("from") {
		from = &c.from
	}
	reportInterruption := func(err error) {
		message := fmt.Sprintf("postraft: watch %s: %s; it resumes when the agent is back", table, api.Classify(err).Text)
		fmt.Fprintln(c.config.Stderr, oneLine(message))
	}
	return c.client().Watch(ctx, table, from, c.printEvent, reportInterruption)
}

// printEvent prints one line at once. With --json, each line is a document of its own.
func (c *watchCommand) printEvent(event tables.Event) error {
	if c.json {
		encoder := json.NewEncoder(c.stdout)
		encoder.SetEscapeHTML(false)
		return encoder.Encode(event)
	}
	if event.New == nil {
		c.printf("%d\tdelete\t%s", event.Index, formatField(event.Key))
	} else {
		c.printf("%d\tput\t%s\t%s", event.Index, formatField(event.Key), formatLastField(event.New))
	}
	return c.stdout.err
}

// watchFileCommand implements "postraft table watch-file".
type watchFileCommand struct {
	*app
	textOptions dict.SourceOptions
	format      tablefile.Options
	tableType   string
	maxChange   float64
	force       bool
}

func newWatchFileCommand(a *app) *cobra.Command {
	c := &watchFileCommand{app: a}
	cmd := &cobra.Command{
		Use:   "watch-file NAME FILE",
		Short: "Import a file now and whenever it changes",
		Long: `Imports the file as "table import" does, and again whenever it changes, until interrupted. Imports and errors are logged
to standard error. The command runs in the foreground. To make the agent do this permanently, add the line
"watch_file = NAME=FILE" to postraft.cf.`,
		Example:           "  postraft table watch-file virtual_alias /etc/postfix/virtual",
		Args:              exactArgs(2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	addTextFlags(cmd, &c.textOptions)
	addFormatFlags(cmd, &c.format)
	cmd.Flags().StringVar(&c.tableType, "type", "", "`type` of the table, if it is new: "+tableTypesHelp+aliasesTypeHelp)

	// These flags are from releases before 1.0.
	addMaxChangeFlag(cmd, &c.maxChange)
	cmd.Flags().BoolVar(&c.force, "force", false, "")
	cmd.Flags().MarkHidden("force")
	return cmd
}

func (c *watchFileCommand) run(ctx context.Context, args []string) error {
	table, path := args[0], args[1]
	if err := dict.CheckTableName(table); err != nil {
		return err
	}
	if c.tableType != "" && c.tableType != dict.TypeAliases {
		if err := dict.CheckTableType(c.tableType); err != nil {
			return err
		}
	}

	agent := c.client().WithTimeout(watchedImportTimeout)
	agent.OnReview = func(review api.Review) {
		if review.Preview == nil {
			c.warnOfProblems(review)
		}
	}
	c.textOptions.Clock = agent.Clock(ctx)
	watcher := &filewatch.Watcher{
		Table:     table,
		Path:      path,
		Type:      c.tableType,
		Options:   c.textOptions,
		Format:    c.format,
		IsCommand: true,
		To: client.ChangeLimit{
			Importer: agent,
			Percent:  c.maxChange,
			Force:    c.force,
		},
		Logger: slog.New(slog.NewTextHandler(c.config.Stderr, nil)),
		Poll:   c.config.WatchPoll,
	}
	watcher.Run(ctx)
	return nil
}
