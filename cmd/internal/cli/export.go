package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/safefile"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// exportFlags are the flags that "table export" and "snapshot export" share.
type exportFlags struct {
	format tablefile.Options
	all    bool
}

func (f *exportFlags) addTo(cmd *cobra.Command) {
	addFormatFlag(cmd, &f.format, "format", "`format` of the output: text or csv (default: text)")
	addFormatFlag(cmd, &f.format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: comma)")
	cmd.Flags().BoolVar(&f.format.Notes, "notes", false, "text: print each note as a comment above its entry")
	cmd.Flags().BoolVar(&f.all, "all", false, "write all tables into the directory DIR, with their notes")
	cmd.MarkFlagsMutuallyExclusive("all", "format")
	cmd.MarkFlagsMutuallyExclusive("all", "separator")
}

// exportCommand implements "postraft table export".
type exportCommand struct {
	*app
	exportFlags
}

func newExportCommand(a *app) *cobra.Command {
	c := &exportCommand{app: a}
	cmd := &cobra.Command{
		Use:   "export NAME | --all DIR",
		Short: "Print a table as postmap source text or CSV",
		Long: `Prints a table as postmap source text. Importing that text gives the same table. Entries that source text cannot express,
such as keys with capital letters, are written as comments that postmap(1) ignores and "postraft table import" reads.
The command warns of each such entry.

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
	c.exportFlags.addTo(cmd)
	return cmd
}

func (c *exportCommand) run(ctx context.Context, args []string) error {
	write := func(out io.Writer, table string, format tablefile.Options) error {
		return c.exportTable(ctx, out, table, format)
	}
	if c.all {
		return c.exportAll(ctx, args[0], write)
	}
	return c.exportWithWarnings(c.stdout, args[0], c.format, write)
}

func (c *exportCommand) exportAll(ctx context.Context, dir string, write tableWriter) error {
	infos, err := c.client().Tables(ctx)
	if err != nil {
		return err
	}
	// Only an operator may list the sources, and only with a leader. An apply refuses to change their tables in any case.
	states, _ := c.client().SourceStates(ctx)
	sources := map[string]string{}
	for _, state := range states {
		sources[state.Table] = state.Source
	}
	selection, err := selectForExport(infos, sources)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}

	// Listing the tables has waited for every acknowledged write, so the requests for their content need not ask the leader again.
	c.local = true
	options := safefile.Options{Mode: 0o666, UseUmask: true, MayTakeOver: true}
	return c.writeExportDir(dir, selection, options, write)
}

func (c *exportCommand) exportTable(ctx context.Context, out io.Writer, name string, format tablefile.Options) error {
	switch {
	case format.IsCSV(""):
		return c.exportCSV(ctx, out, name, format.CSV.Separator)
	case format.Notes:
		return c.client().ExportWithNotes(ctx, name, out)
	default:
		return c.client().Export(ctx, name, out)
	}
}

// exportCSV writes the CSV itself, so that it also works with an agent of an earlier version.
func (c *exportCommand) exportCSV(ctx context.Context, out io.Writer, name string, separator byte) error {
	table, err := c.client().Table(ctx, name)
	if err != nil {
		return err
	}
	if err := checkFitsCSV(name, table.Type); err != nil {
		return err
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
	return csvtable.Write(out, slices.Values(rows), separator)
}

// checkFitsCSV returns an error if a table of this type cannot be written as CSV.
func checkFitsCSV(name, tableType string) error {
	if dict.IsPattern(tableType) {
		return api.Errorf(api.Usage, "table %s has rules, and CSV is for tables of fixed keys", name).Advise("export it as text")
	}
	return nil
}
