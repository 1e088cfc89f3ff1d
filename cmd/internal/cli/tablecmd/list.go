package tablecmd

// This file implements "postraft table list". A terminal shows what each table is for:
//
//	TABLE      TYPE  ENTRIES  USED BY               SOURCE
//	mailboxes  hash  3,893    virtual_mailbox_maps  mysql
//	virtual    hash  412      virtual_alias_maps    -
//
// A pipe gets the sizes in bytes, the versions and the digests instead. --verbose adds those on a terminal.

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

func newListCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List all tables",
		Long: `Lists all tables. On a terminal, it shows the Postfix parameters that use each table on any relay, and the source from which
the table is synchronized.`,
		Example: "  postraft table list",
		Args:    app.ExactArgs(0),
		RunE: a.RunE(func(ctx context.Context, _ []string) error {
			return listTables(ctx, a)
		}),
	}
	a.AddLocalFlag(cmd)
	a.AddVerboseFlag(cmd, app.DigestsHelp)
	return cmd
}

func listTables(ctx context.Context, a *app.App) error {
	tables, err := a.Client().Tables(ctx)
	switch {
	case err != nil:
		return err
	case a.JSON:
		return a.PrintJSON(tables)
	case !screen.IsTerminal(a.Stdout):
		describe.PrintTables(a.Screen, tables)
		return nil
	case len(tables) == 0:
		a.PrintWrappedf("There are no tables yet. To migrate those of Postfix, run: %s", a.Suggest("adopt"))
		return nil
	}

	purposes, err := a.Client().Purposes(ctx)
	if err != nil {
		describe.PrintTables(a.Screen, tables)
		a.Warnf("what uses these tables is not known: %v", err)
		return nil
	}
	a.PrintFittedGrid(purposesGrid(tables, purposes))
	if a.Verbose {
		a.PrintBlankLine()
		describe.PrintTables(a.Screen, tables)
	}
	return nil
}

// purposesGrid gives each further parameter of a table a line of its own, so that a much-used table does not widen the column.
func purposesGrid(tables []fsm.TableInfo, purposes []api.TablePurpose) *screen.Grid {
	byTable := map[string]api.TablePurpose{}
	for _, purpose := range purposes {
		byTable[purpose.Table] = purpose
	}
	g := screen.NewGrid("TABLE", "TYPE", "ENTRIES", "USED BY", "SOURCE")
	for _, table := range tables {
		purpose := byTable[table.Name]
		users := purpose.UsedBy
		if dict.IsReserved(table.Name) {
			users = []string{"postraft itself"}
		} else if len(users) == 0 {
			users = []string{screen.Dash}
		}
		g.Add(table.Name, table.Type, screen.GroupDigits(table.Entries), users[0], screen.TextOrDash(purpose.Source))
		for _, user := range users[1:] {
			g.Add("", "", "", user, "")
		}
	}
	return g
}
