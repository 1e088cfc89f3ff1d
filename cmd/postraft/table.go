package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/dict"
	"postraft/fsm"
)

func (a *app) tableCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Create, inspect, fill, rename and drop tables",
		Args:  argCount(0, 0),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.tableCreateCmd(), a.tableListCmd(), a.tableInfoCmd(), a.tableSetCmd(), a.tableRenameCmd(), a.tableDropCmd(),
		a.importCmd(), a.exportCmd(), a.diffCmd(), a.restoreVersionCmd(), a.watchFileCmd())
	return cmd
}

func (a *app) tableCreateCmd() *cobra.Command {
	var typ string
	var change dict.SettingsChange
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Make an empty table",
		Args:  argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			if err := dict.CheckTableName(args[0]); err != nil {
				return err
			}
			if err := dict.CheckTableType(typ); err != nil {
				return err
			}
			settings := dict.Settings{}.With(change)
			if err := settings.Check(typ); err != nil {
				return err
			}
			c := a.client()
			if err := c.ChangeTable(ctx, &fsm.Create{Table: args[0], Type: fsm.TableType(typ), MustNotExist: true,
				Settings: settings}); err != nil {
				return err
			}
			if a.json {
				return a.printIndex(c)
			}
			return a.say("%s: created; Postfix names it proxy:%s:%s", args[0], dict.RaftType, args[0])
		}),
	}
	cmd.Flags().StringVar(&typ, "type", dict.TypeHash, "`kind` of table: "+tableTypes)
	settingFlags(cmd.Flags(), &change)
	return cmd
}

// tableTypes lists the types of tables for the help.
const tableTypes = dict.TypeHash + ", or rules of " + dict.TypeCIDR + ", " + dict.TypeRegexp + " or " + dict.TypePCRE

func (a *app) tableListCmd() *cobra.Command {
	return a.withLocal(&cobra.Command{
		Use:   "list",
		Short: "List all tables",
		Args:  argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			tables, err := a.client().Tables(ctx)
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, tables)
			}
			return columns(a.out, tableRows(tables))
		}),
	})
}

func (a *app) tableInfoCmd() *cobra.Command {
	return a.withLocal(&cobra.Command{
		Use:               "info NAME",
		Short:             "Describe a table",
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			t, err := a.client().Table(ctx, args[0])
			if err != nil {
				return err
			}
			status, err := a.client().Status(ctx)
			if err != nil {
				return err
			}
			aliases := []string{}
			for _, alias := range status.Aliases {
				if alias.Table == t.Name {
					aliases = append(aliases, alias.Name)
				}
			}
			if a.json {
				return printJSON(a.out, struct {
					fsm.TableInfo
					Aliases []string `json:"aliases"`
				}{t, aliases})
			}
			rows := [][]any{{"table", t.Name}, {"type", t.Type}, {"entries", t.Entries}, {"bytes", t.Bytes},
				{"version", t.Version}, {"digest", t.Digest}}
			rows = append(rows, settingRows(t)...)
			for _, alias := range aliases {
				rows = append(rows, []any{"alias", alias})
			}
			return columns(a.out, rows)
		}),
	})
}

func (a *app) tableDropCmd() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "drop NAME",
		Short: "Remove a table and all its entries",
		Long: `Removes a table and all its entries. Lookups in it get RETRY from then on, so that mail is deferred.

` + usedHelp,
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			c := a.client()
			if err := a.confirmUnused(ctx, c, args[0], yes); err != nil {
				return err
			}
			if err := c.ChangeTable(ctx, &fsm.Drop{Table: args[0]}); err != nil {
				return err
			}
			if a.json {
				return a.printIndex(c)
			}
			// Not Index: that may also cover later changes of other tables, and then there was no such table any more.
			h, err := c.History(ctx, args[0], nil)
			if err != nil || len(h.Versions) == 0 {
				return a.say("%s: dropped", args[0])
			}
			return a.say("%s: dropped; to bring it back: postraft table restore %s --at-version %d", args[0], args[0],
				h.Versions[len(h.Versions)-1].Version)
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

func (a *app) tableRenameCmd() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "rename OLD NEW",
		Short: "Give a table another name",
		Long: `Gives a table another name, in one step on all nodes. Its entries, settings and history stay. The new name must be free.
Lookups under the old name get RETRY from then on, so that mail is deferred: change main.cf, postraft.cf and mirrors as well.

` + usedHelp,
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if err := dict.CheckTableName(args[1]); err != nil {
				return err
			}
			c := a.client()
			if err := a.confirmUnused(ctx, c, args[0], yes); err != nil {
				return err
			}
			if err := c.ChangeTable(ctx, &fsm.Rename{Table: args[0], To: args[1]}); err != nil {
				return err
			}
			if a.json {
				return a.printIndex(c)
			}
			return a.say("%s: renamed; Postfix names it proxy:%s:%s", args[0], dict.RaftType, args[1])
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// existingTable returns the description of a table, or that of an empty hash table if the table does not exist.
func (a *app) existingTable(ctx context.Context, name string) (fsm.TableInfo, error) {
	t, err := a.client().Table(ctx, name)
	var e *api.Error
	if errors.As(err, &e) && (e.Kind == api.NotFound || e.Kind == api.NoTable) {
		return fsm.TableInfo{Name: name, Type: dict.TypeHash}, nil
	}
	return t, err
}
