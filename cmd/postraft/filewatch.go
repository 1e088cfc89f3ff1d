package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/ops/internal/task"
	"postraft/dict"
)

// watchTimeout limits one import of a watched file.
const watchTimeout = 10 * time.Minute

func (a *app) watchFileCmd() *cobra.Command {
	var opts dict.SourceOptions
	var typ string
	var to client.ChangeLimit
	cmd := &cobra.Command{
		Use:   "watch-file NAME FILE",
		Short: "Import a file, and again whenever it changes, until it is ended",
		Long: `Imports the file into the table as "table import" does, and again whenever the file has changed, until Ctrl-C. What it
does and what is wrong with the file goes to standard error. It runs in the foreground, to try something out or under a
supervisor of its own; the agent does the same for good with a line "watch_file = NAME=FILE" in postraft.cf.`,
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if err := dict.CheckTableName(args[0]); err != nil {
				return err
			}
			if typ != "" && typ != dict.TypeAliases {
				if err := dict.CheckTableType(typ); err != nil {
					return err
				}
			}
			log := slog.New(slog.NewTextHandler(a.err, nil))
			to.Importer = a.client().WithTimeout(watchTimeout)
			w := &filewatch.Watcher{Table: args[0], Path: args[1], Options: opts, Type: typ, To: to,
				Logger: log, Warnings: &task.Warnings{Logger: log}, Poll: a.watchPoll}
			w.Run(ctx)
			return nil
		}),
	}
	sourceFlags(cmd, &opts)
	cmd.Flags().StringVar(&typ, "type", "", "`kind` of a table that is not there yet: "+tableTypes+orAliases)
	maxChangeFlag(cmd, &to.Percent)
	cmd.Flags().BoolVar(&to.Force, "force", false, "") // of the versions before 1.0
	cmd.Flags().MarkHidden("force")
	return cmd
}
