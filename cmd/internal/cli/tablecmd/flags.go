package tablecmd

// This file defines the flags with which import, diff and watch-file describe the file that they read.

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/client"
)

// These are fragments of the help for --type.
const (
	tableTypesHelp  = dict.TypeHash + ", " + dict.TypeCIDR + ", " + dict.TypeRegexp + " or " + dict.TypePCRE
	aliasesTypeHelp = "; " + dict.TypeAliases + " parses the text as postalias(1) does"
)

// addTextFlags adds the flags that control how source text is parsed.
func addTextFlags(cmd *cobra.Command, opts *dict.SourceOptions) {
	cmd.Flags().BoolVar(&opts.Lenient, "lenient", false,
		"behave like postmap: skip invalid lines and keep the first of duplicate keys, with warnings")
	cmd.Flags().BoolVar(&opts.NoFold, "no-fold", false,
		"do not fold keys to lower case (postmap -f)")
	cmd.Flags().BoolVar(&opts.NoUTF8, "no-utf8", false,
		"for smtputf8_enable = no: accept any bytes and fold only A-Z; an import stores this in the table")
}

// addFormatFlags adds the flags that select between source text and CSV, and describe a CSV file.
func addFormatFlags(cmd *cobra.Command, format *tablefile.Options) {
	app.AddFormatFlag(cmd, format, "format", "`format` of the file: text or csv (default: csv for a file named *.csv or *.tsv, else text)")
	app.AddFormatFlag(cmd, format, "columns",
		"CSV: the columns `KEY[,VALUE[,NOTE[,EXPIRES]]]`, by header name or number; A+B or 2-5 selects several for KEY or VALUE")
	app.AddFormatFlag(cmd, format, "value", "CSV, or a list of networks: the `value` of every key (default for a hash table: OK)")
	app.AddFormatFlag(cmd, format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: detected)")
	app.AddFormatFlag(cmd, format, "header", "CSV: the `line` of the header row, or none (default: detected)")
	app.AddFormatFlag(cmd, format, "encoding", "CSV: the `name` of the encoding of a file without a byte order mark, such as windows-1252")
	app.AddFormatFlag(cmd, format, "duplicates", "CSV: `join` makes one list of recipients from the rows of a key (default: refuse them)")
	app.AddFormatFlag(cmd, format, "dates", "CSV: the `order` in dates such as 01/02/2030: day-first or month-first (default: detected)")
	cmd.Flags().BoolVar(&format.Notes, "notes", false, "text: take the comment directly above an entry as its note")
}

// addMaxChangeFlag adds the hidden flag --max-change.
func addMaxChangeFlag(cmd *cobra.Command, percent *float64) {
	cmd.Flags().Func("max-change", "", func(text string) error {
		parsed, err := client.ParsePercent(text)
		if err != nil {
			return err
		}
		*percent = parsed
		return nil
	})
	cmd.Flags().MarkHidden("max-change")
}
