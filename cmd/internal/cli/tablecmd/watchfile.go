package tablecmd

import (
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/watchedfiles/filewatch"
)

// watchedImportTimeout limits one import of a watched file.
const watchedImportTimeout = 10 * time.Minute

type watchFileCommand struct {
	*app.App
	textOptions dict.SourceOptions
	format      tablefile.Options
	tableType   string
	maxChange   float64
}

func newWatchFileCommand(a *app.App) *cobra.Command {
	c := &watchFileCommand{App: a}
	cmd := &cobra.Command{
		Use:   "watch-file NAME FILE",
		Short: "Import a file now and whenever it changes",
		Long: `Imports the file as "table import" does, and again whenever it changes, until interrupted. Imports and errors are logged
to standard error. The command runs in the foreground. To make the agent do this permanently, add the line
"watch_file = NAME=FILE" to postraft.cf.`,
		Example:           "  postraft table watch-file virtual_alias /etc/postfix/virtual",
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	addTextFlags(cmd, &c.textOptions)
	addFormatFlags(cmd, &c.format)
	cmd.Flags().StringVar(&c.tableType, "type", "", "`type` of the table, if it is new: "+tableTypesHelp+aliasesTypeHelp)
	addMaxChangeFlag(cmd, &c.maxChange)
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

	agent := c.Client().WithTimeout(watchedImportTimeout)
	agent.OnReview = func(review api.Review) {
		if review.Preview == nil {
			c.WarnOfProblems(review)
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
		},
		Logger: slog.New(slog.NewTextHandler(c.Stderr, nil)),
		Poll:   c.Config.WatchPoll,
	}
	watcher.Run(ctx)
	return nil
}
