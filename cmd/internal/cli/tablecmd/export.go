package tablecmd

import (
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/tableexport"
	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/route/conf"
)

type exportCommand struct {
	*app.App
	tableexport.Flags
}

func newExportCommand(a *app.App) *cobra.Command {
	c := &exportCommand{App: a}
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
Only its owner can read a new file, and an existing one keeps its mode. Caches, tables with a source or a watched file, and
tables of passwords, such as that of smtp_sasl_password_maps, are left out, but you can export them by name.`,
		Example: `  postraft table export virtual_alias --format csv >aliases.csv
  postraft table export --all tables`,
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	c.Flags.AddTo(cmd)
	return cmd
}

func (c *exportCommand) run(ctx context.Context, args []string) error {
	write := func(out io.Writer, table string, format tablefile.Options) error {
		return c.exportTable(ctx, out, table, format)
	}
	if c.All {
		return c.exportAll(ctx, args[0], write)
	}
	return tableexport.WriteTable(c.App, c.Out, args[0], c.Format, write)
}

func (c *exportCommand) exportAll(ctx context.Context, dir string, write tableexport.TableWriter) error {
	infos, err := c.Client().Tables(ctx)
	if err != nil {
		return err
	}
	// Only an operator may list the sources, and only with a leader. An apply refuses to change their tables in any case.
	states, _ := c.Client().SourceStates(ctx)
	sources := map[string]string{}
	for _, state := range states {
		sources[state.Table] = state.Source
	}

	// Listing the tables has waited for every acknowledged write, so the requests for their content need not ask the leader again.
	c.Local = true
	purposes, err := c.Client().Purposes(ctx)
	if err != nil {
		return err
	}
	excluded := tableexport.Exclusions{Sources: sources, Watched: watchedTables(purposes), Passwords: passwordTables(purposes)}
	selection, err := tableexport.Select(infos, excluded)
	if err != nil {
		return err
	}
	return tableexport.WriteDir(c.App, dir, selection, safefile.Options{Mode: 0o600, MayTakeOver: true}, write)
}

// passwordTables returns the tables that hold passwords. The directory of an export usually goes into a repository, where others would
// read them.
func passwordTables(purposes []api.TablePurpose) []string {
	var names []string
	for _, purpose := range purposes {
		if purpose.HoldsPasswords || conf.HoldsPasswords(purpose.Table, purpose.UsedBy) {
			names = append(names, purpose.Table)
		}
	}
	return names
}

// watchedTables returns the tables that a watched file owns. An apply could not deploy their files.
func watchedTables(purposes []api.TablePurpose) []string {
	var names []string
	for _, purpose := range purposes {
		if purpose.Source == api.FileSource {
			names = append(names, purpose.Table)
		}
	}
	return names
}

func (c *exportCommand) exportTable(ctx context.Context, out io.Writer, name string, format tablefile.Options) error {
	switch {
	case format.IsCSV(""):
		return c.exportCSV(ctx, out, name, format.CSV.Separator)
	case format.Notes:
		return c.Client().ExportWithNotes(ctx, name, out)
	default:
		return c.Client().Export(ctx, name, out)
	}
}

func (c *exportCommand) exportCSV(ctx context.Context, out io.Writer, name string, separator byte) error {
	table, err := c.Client().Table(ctx, name)
	if err != nil {
		return err
	}
	if err := tableexport.CheckFitsCSV(name, table.Type); err != nil {
		return err
	}
	rows := make([]csvtable.Row, 0, table.Entries)
	err = c.BulkClient(table.Bytes).Items(ctx, name, nil, func(key []byte, item dict.Item) error {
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
