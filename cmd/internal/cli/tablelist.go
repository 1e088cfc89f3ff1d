package cli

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

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

func newTableListCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List all tables",
		Long: `Lists all tables. On a terminal, it shows the Postfix parameters that use each table on any relay, and the source from which
the table is synchronized.`,
		Example: "  postraft table list",
		Args:    exactArgs(0),
		RunE:    a.runE(a.runTableList),
	}
	a.addLocalFlag(cmd)
	a.addVerboseFlag(cmd, digestsHelp)
	return cmd
}

func (a *app) runTableList(ctx context.Context, _ []string) error {
	tables, err := a.client().Tables(ctx)
	switch {
	case err != nil:
		return err
	case a.json:
		return a.printJSON(tables)
	case !isTerminal(a.config.Stdout):
		a.printTables(tables)
		return nil
	case len(tables) == 0:
		a.printf("There are no tables yet. To migrate those of Postfix, run: postraft adopt")
		return nil
	}

	purposes, err := a.client().Purposes(ctx)
	if err != nil {
		a.printTables(tables)
		if !api.HasKind(err, api.Usage) { // That is the reply of an older agent.
			a.warnf("what uses these tables is not known: %v", err)
		}
		return nil
	}
	a.printFittedGrid(purposesGrid(tables, purposes))
	if a.isVerbose {
		a.printBlankLine()
		a.printTables(tables)
	}
	return nil
}

// purposesGrid gives each further parameter of a table a line of its own, so that a much-used table does not widen the column.
func purposesGrid(tables []fsm.TableInfo, purposes []api.TablePurpose) *grid {
	byTable := map[string]api.TablePurpose{}
	for _, purpose := range purposes {
		byTable[purpose.Table] = purpose
	}
	g := newGrid("TABLE", "TYPE", "ENTRIES", "USED BY", "SOURCE")
	for _, table := range tables {
		purpose := byTable[table.Name]
		users := purpose.UsedBy
		if dict.IsReserved(table.Name) {
			users = []string{"postraft itself"}
		} else if len(users) == 0 {
			users = []string{dash}
		}
		g.add(table.Name, table.Type, groupDigits(table.Entries), users[0], textOrDash(purpose.Source))
		for _, user := range users[1:] {
			g.add("", "", "", user, "")
		}
	}
	return g
}

// printTables lists tables with their sizes. The short form lacks their versions and digests.
func (a *app) printTables(tables []fsm.TableInfo) {
	g := tablesGrid(tables)
	if a.wantsShortForm() {
		g.dropColumns("BYTES", "VERSION", "DIGEST")
	}
	a.printFittedGrid(g)
}
