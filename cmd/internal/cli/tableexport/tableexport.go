// Package tableexport is the common part of "postraft table export" and "postraft snapshot export": their flags, their warnings, and the
// directory that --all writes. Each command supplies the content of the tables as a TableWriter.
package tableexport

import (
	"io"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// Flags are the flags that "table export" and "snapshot export" share.
type Flags struct {
	Format tablefile.Options
	All    bool
}

// AddTo adds the flags to a command.
func (f *Flags) AddTo(cmd *cobra.Command) {
	app.AddFormatFlag(cmd, &f.Format, "format", "`format` of the output: text or csv (default: text)")
	app.AddFormatFlag(cmd, &f.Format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: comma)")
	cmd.Flags().BoolVar(&f.Format.Notes, "notes", false, "text: print each note as a comment above its entry")
	cmd.Flags().BoolVar(&f.All, "all", false, "write all tables into the directory DIR, with their notes")
	cmd.MarkFlagsMutuallyExclusive("all", "format")
	cmd.MarkFlagsMutuallyExclusive("all", "separator")
}

// CheckFitsCSV returns an error if a table of this type cannot be written as CSV.
func CheckFitsCSV(name, tableType string) error {
	if dict.IsPattern(tableType) {
		return api.Errorf(api.Usage, "table %s has rules, and CSV is for tables of fixed keys", name).Advise("export it as text")
	}
	return nil
}

// A TableWriter writes the content of one table in the given format.
type TableWriter func(out io.Writer, table string, format tablefile.Options) error
