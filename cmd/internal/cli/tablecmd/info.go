package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/fsm"
)

type infoResult struct {
	fsm.TableInfo
	Aliases []string `json:"aliases"` // other names under which this agent serves the table
}

func newInfoCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "info NAME",
		Short:             "Show the size and settings of a table",
		Example:           "  postraft table info virtual_alias",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE: a.RunE(func(ctx context.Context, args []string) error {
			return showInfo(ctx, a, args[0])
		}),
	}
	a.AddLocalFlag(cmd)
	a.AddVerboseFlag(cmd, "the digest")
	return cmd
}

func showInfo(ctx context.Context, a *app.App, name string) error {
	agent := a.Client()
	table, err := agent.Table(ctx, name)
	if err != nil {
		return err
	}
	status, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	aliases := []string{}
	for _, alias := range status.Aliases {
		if alias.Table == table.Name {
			aliases = append(aliases, alias.Name)
		}
	}
	if a.JSON {
		return a.PrintJSON(infoResult{TableInfo: table, Aliases: aliases})
	}

	g := &screen.Grid{}
	g.Add("table", table.Name)
	g.Add("type", table.Type)
	g.Add("entries", table.Entries)
	if table.Temporary > 0 {
		g.Add("temporary", table.Temporary)
	}
	g.Add("bytes", table.Bytes)
	g.Add("version", table.Version)
	if !a.WantsShortForm() {
		g.Add("digest", table.Digest)
	}
	addSettingRows(g, table)
	for _, alias := range aliases {
		g.Add("alias", alias)
	}
	a.PrintGrid(g)
	return nil
}
