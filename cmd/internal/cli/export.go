package cli

import (
	"bytes"
	"context"
	"io"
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
	all    bool
}

func newExportCommand(a *app) *cobra.Command {
	c := &exportCommand{app: a}
	cmd := &cobra.Command{
		Use:   "export NAME | --all DIR",
		Short: "Print a table as postmap source text or CSV",
		Long: `Prints a table as postmap source text. Importing that text gives the same table. Entries that source text cannot express,
such as keys with capital letters, are written as comments that postmap(1) ignores and "postraft table import" reads.
For a pattern table, it prints the text that was imported, after any networks that were put on their own. The text has the
permanent values. Temporary ones are only mentioned in comments at its end, so that an import cannot make them permanent.

With --format csv, it prints CSV that also imports to the same table, with notes and temporary entries. A cell that a spreadsheet
would take for a formula, such as @example.com, starts with an apostrophe.

With --all, it writes a file for each table into DIR, in the form that "postraft apply" reads, and replaces files of the same names.
Caches and tables that are synchronized from a source are left out.`,
		Example: `  postraft table export virtual_alias --format csv >aliases.csv
  postraft table export --all tables`,
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	addFormatFlag(cmd, &c.format, "format", "`format` of the output: text or csv (default: text)")
	addFormatFlag(cmd, &c.format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: comma)")
	cmd.Flags().BoolVar(&c.format.Notes, "notes", false, "text: print each note as a comment above its entry")
	cmd.Flags().BoolVar(&c.all, "all", false, "write all tables into the directory DIR, with their notes")
	cmd.MarkFlagsMutuallyExclusive("all", "format")
	cmd.MarkFlagsMutuallyExclusive("all", "separator")
	return cmd
}

func (c *exportCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	switch {
	case c.all:
		return c.exportAll(ctx, args[0])
	case c.format.IsCSV(""):
		return c.exportCSV(ctx, name, c.stdout)
	case c.format.Notes:
		return c.client().ExportWithNotes(ctx, name, c.stdout)
	default:
		return c.client().Export(ctx, name, c.stdout)
	}
}

// exportCSV writes the CSV itself, so that it also works with an agent of an earlier version.
func (c *exportCommand) exportCSV(ctx context.Context, name string, out io.Writer) error {
	table, err := c.client().Table(ctx, name)
	if err != nil {
		return err
	}
	if dict.IsPattern(table.Type) {
		return api.Errorf(api.Usage, "table %s has rules, and CSV is for tables of fixed keys", name).Advise("export it as text")
	}
	rows := make([]csvtable.Row, 0, table.Entries)
	err = c.bulkClient(table.Bytes).Items(ctx, name, nil, func(key []byte, item dict.Item) error {
		item.Permanent.Value = bytes.Clone(item.Permanent.Value)
		item.Temporary.Value = bytes.Clone(item.Temporary.Value)
		rows = csvtable.AppendRows(rows, bytes.Clone(key), item)
		return nil
	})
	if err != nil {
		return err
	}
	return csvtable.Write(out, slices.Values(rows), c.format.CSV.Separator)
}
