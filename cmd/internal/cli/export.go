package cli

import (
	"bytes"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// exportCommand implements "postraft table export".
type exportCommand struct {
	*app
	format tablefile.Options
}

func newExportCommand(a *app) *cobra.Command {
	c := &exportCommand{app: a}
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Print a table as postmap source text or CSV",
		Long: `Prints a table as postmap source text. Importing that text gives the same table. Entries that source text cannot express,
such as keys with capital letters, are written as comments that postmap(1) ignores and "postraft table import" reads.
For a pattern table, it prints the text that was imported.

With --format csv, it prints CSV that also imports to the same table. A cell that a spreadsheet would take for a formula, such
as @example.com, starts with an apostrophe.`,
		Example:           "  postraft table export virtual_alias --format csv >aliases.csv",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	addFormatFlag(cmd, &c.format, "format", "`format` of the output: text or csv (default: text)")
	addFormatFlag(cmd, &c.format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: comma)")
	return cmd
}

func (c *exportCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if !c.format.IsCSV("") {
		return c.client().Export(ctx, name, c.stdout)
	}

	// The command writes the CSV itself, so that this also works with an agent of an earlier version.
	table, err := c.client().Table(ctx, name)
	if err != nil {
		return err
	}
	if dict.IsPattern(table.Type) {
		return api.Errorf(api.Usage, "table %s has rules, and CSV is for tables of fixed keys", name).Advise("export it as text")
	}
	rows := make([]csvtable.Row, 0, table.Entries)
	err = c.bulkClient(table.Bytes).Entries(ctx, name, nil, func(key, value []byte) error {
		rows = append(rows, csvtable.Row{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		return nil
	})
	if err != nil {
		return err
	}
	return csvtable.Write(c.stdout, slices.Values(rows), c.format.CSV.Separator)
}
