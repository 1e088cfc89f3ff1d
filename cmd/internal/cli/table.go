package cli

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

func newTableCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "table",
		Short:   "Create, inspect, import, rename and drop tables",
		Example: "  postraft table list",
		Args:    exactArgs(0),
		RunE:    showHelp,
	}
	cmd.AddCommand(
		newTableCreateCommand(a),
		newTableListCommand(a),
		newTableInfoCommand(a),
		newTableSetCommand(a),
		newTableRenameCommand(a),
		newTableDropCommand(a),
		newImportCommand(a),
		newExportCommand(a),
		newDiffCommand(a),
		newTableRestoreCommand(a),
		newWatchFileCommand(a),
	)
	return cmd
}

// tableOrEmpty describes a table. A table that does not exist is described as an empty hash table.
func (a *app) tableOrEmpty(ctx context.Context, name string) (fsm.TableInfo, error) {
	info, err := a.client().Table(ctx, name)
	if api.HasKind(err, api.NotFound) || api.HasKind(err, api.NoTable) {
		return fsm.TableInfo{Name: name, Type: dict.TypeHash}, nil
	}
	return info, err
}

// An alterResult is the JSON result of "postraft table create" and "postraft table set".
type alterResult struct {
	Index   uint64 `json:"index"`
	Changed bool   `json:"changed"`
}

// tableCreateCommand implements "postraft table create".
type tableCreateCommand struct {
	*app
	tableType   string
	ifNotExists bool
	settings    settingFlags
}

func newTableCreateCommand(a *app) *cobra.Command {
	c := &tableCreateCommand{app: a}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an empty table",
		Example: `  postraft table create client_access --type cidr
  postraft table create verify_cache --max-entries 100000 --expire-after 31d`,
		Args: exactArgs(1),
		RunE: a.runE(c.run),
	}
	cmd.Flags().StringVar(&c.tableType, "type", dict.TypeHash, "`type` of the table: "+tableTypesHelp)
	cmd.Flags().BoolVar(&c.ifNotExists, "if-not-exists", false, "succeed if the table exists with this type, and leave its settings alone")
	c.settings.addTo(cmd.Flags())
	return cmd
}

func (c *tableCreateCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if err := dict.CheckTableName(name); err != nil {
		return err
	}
	if err := dict.CheckTableType(c.tableType); err != nil {
		return err
	}
	settings := dict.Settings{}.With(c.settings.change)
	if err := settings.Check(c.tableType); err != nil {
		return err
	}

	agent := c.client()
	err := agent.ChangeTable(ctx, &fsm.Create{
		Table:        name,
		Type:         fsm.TableType(c.tableType),
		Settings:     settings,
		MustNotExist: !c.ifNotExists,
	})
	if err != nil {
		return err
	}
	result := alterResult{Index: agent.Index(), Changed: agent.Changed()}
	if !result.Changed {
		done := confirmationf("Nothing was changed, because table %s already exists.", name)
		return c.printChange(done, result, "%s: exists already", name)
	}
	done := confirmationf("Created table %s (%s in main.cf).", name, postfixName(name)).withUndo("postraft table drop " + name)
	return c.printChange(done, result, "%s: created; Postfix names it %s", name, postfixName(name))
}

// postfixName returns the name under which main.cf refers to a raft table.
func postfixName(table string) string {
	return "proxy:" + dict.RaftType + ":" + table
}

// A tableInfoResult is the JSON result of "postraft table info".
type tableInfoResult struct {
	fsm.TableInfo
	Aliases []string `json:"aliases"` // other names under which this agent serves the table
}

func newTableInfoCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "info NAME",
		Short:             "Show the size and settings of a table",
		Example:           "  postraft table info virtual_alias",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(a.runTableInfo),
	}
	a.addLocalFlag(cmd)
	a.addVerboseFlag(cmd, "the digest")
	return cmd
}

func (a *app) runTableInfo(ctx context.Context, args []string) error {
	agent := a.client()
	table, err := agent.Table(ctx, args[0])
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
	if a.json {
		return a.printJSON(tableInfoResult{TableInfo: table, Aliases: aliases})
	}

	g := &grid{}
	g.add("table", table.Name)
	g.add("type", table.Type)
	g.add("entries", table.Entries)
	if table.Temporary > 0 {
		g.add("temporary", table.Temporary)
	}
	g.add("bytes", table.Bytes)
	g.add("version", table.Version)
	if !a.wantsShortForm() {
		g.add("digest", table.Digest)
	}
	addSettingRows(g, table)
	for _, alias := range aliases {
		g.add("alias", alias)
	}
	a.printGrid(g)
	return nil
}
