package sourcecmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

func newListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the tables that have a source, and the state of each sync",
		Long:    `Lists the tables that have a source. READER is the node that reads it. The state "follows" means that the last sync has succeeded.`,
		Example: "  postraft source list",
		Args:    app.ExactArgs(0),
		RunE: a.RunE(func(ctx context.Context, _ []string) error {
			return listSources(ctx, a)
		}),
	}
}

func listSources(ctx context.Context, a *app.App) error {
	states, err := a.Client().SourceStates(ctx)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(states)
	}

	g := screen.NewGrid("TABLE", "SOURCE", "EVERY", "READ", "ENTRIES", "READER", "STATE")
	for _, state := range states {
		lastSync := screen.Dash
		if !state.Read.IsZero() {
			lastSync = time.Since(state.Read).Round(time.Second).String() + " ago"
		}
		g.Add(state.Table, state.Source, screen.TextOrDash(state.Every), lastSync, state.Entries,
			screen.TextOrDash(state.Reader), describeSourceState(state))
	}
	a.PrintFittedGrid(g)
	return nil
}

func describeSourceState(state api.SourceState) string {
	switch {
	case state.Error != "":
		return screen.OneLine(state.Error)
	case state.Read.IsZero():
		return "being read"
	default:
		return "follows"
	}
}
