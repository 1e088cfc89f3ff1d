package tablecmd

// This file reads the file of "table import" and "table diff", and defines the flags with which they and watch-file describe it.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/hint"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
)

// These are fragments of the help for --type.
const (
	tableTypesHelp  = dict.TypeHash + ", " + dict.TypeCIDR + ", " + dict.TypeRegexp + " or " + dict.TypePCRE
	aliasesTypeHelp = "; " + dict.TypeAliases + " parses the text as postalias(1) does"
)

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

// loadFile parses the source text, rules or CSV in a file, and prints what the parser has to say.
func loadFile(ctx context.Context, a *app.App, name, tableType string, text dict.SourceOptions, format tablefile.Options) (tablefile.File, error) {
	in, err := a.OpenInput(name)
	if err != nil {
		return tablefile.File{}, err
	}
	defer in.Close()

	limit := a.Client().NewInputLimit(ctx)
	if err := limit.Check(in.Size); err != nil {
		return tablefile.File{}, err
	}
	head, reader, err := peek(limit.Reader(in), hint.HeadSize)
	if err != nil {
		return tablefile.File{}, invalidTextError(a, name, err, format.IsCSV(name))
	}
	if advice := hint.ForBinaryFile(name, head); advice != "" {
		binary := api.Errorf(api.BadData, "%s: %s", app.DescribeInput(name), advice).Advise("nothing was changed")
		binary.Summary = api.Summary{Cause: "there is no text in " + app.DescribeInput(name), Hint: advice}
		return tablefile.File{}, binary
	}
	if warning := hint.ForQueryFile(head); warning != "" {
		a.Warnf("%s: %s", app.DescribeInput(name), warning)
	}

	text.Clock = a.Client().Clock(ctx)
	text.Memory = limit.Memory()
	bar := a.StartProgress("reading "+app.DescribeInput(name), in.Size, screen.CountBytes)
	file, err := tablefile.Load(io.TeeReader(reader, bar), name, tableType, text, format)
	bar.Finish()
	if err := limit.Err(); err != nil {
		return tablefile.File{}, err
	}

	reading := api.ReadingOf(file)
	for _, line := range reading.Summary {
		screen.PrintMessage(a.Stderr, fmt.Sprintf("postraft: %s: %s", app.DescribeInput(name), line))
	}
	for _, warning := range reading.Warnings {
		a.Warnf("%s: %s", app.DescribeInput(name), warning)
	}
	if err != nil {
		return tablefile.File{}, invalidTextError(a, name, err, format.IsCSV(name))
	}
	return file, nil
}

// peek returns up to size bytes from the start of r, and a reader for all of r. Unlike bufio.Reader.Peek, it never causes a read after the
// end, for which a terminal would wait for a second Ctrl-D.
func peek(r io.Reader, size int) (head []byte, whole io.Reader, err error) {
	head, err = io.ReadAll(io.LimitReader(r, int64(size)))
	if err != nil {
		return nil, nil, err
	}
	if len(head) < size {
		return head, bytes.NewReader(head), nil
	}
	return head, io.MultiReader(bytes.NewReader(head), r), nil
}

// invalidTextError adds the name of the file, and the flag that might help, to a parse error.
func invalidTextError(a *app.App, name string, err error, isCSV bool) error {
	if errors.Is(err, screen.ErrInterrupted) {
		return screen.ErrInterrupted
	}
	invalid := api.Errorf(api.BadData, "%s: %v", app.DescribeInput(name), err)
	if _, looksLikeRules := errors.AsType[*dict.RulesError](err); looksLikeRules {
		return invalid.Advise("%s", api.ForOperator(err).Next)
	}
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok && len(formatErr.Remedies) > 0 {
		return invalid.AdviseUnchanged("%s", formatErr.Advice(tablefile.Flag))
	}
	badLines, ok := errors.AsType[*dict.SourceError](err)
	if ok {
		invalid = invalid.WithCause("the text of %s has %s (%v)", app.DescribeInput(name), plural.Count(badLines.Count, "error", "errors"), badLines)
	}
	switch {
	case !ok:
		return invalid
	case badLines.IsAliasFile():
		return invalid.AdviseUnchanged("to read it as postalias(1) does, run: %s", a.Suggest("table import", "NAME", name).With("--type", "aliases"))
	case badLines.Skippable && isCSV:
		return invalid.AdviseUnchanged("correct these CSV rows, select other --columns, or use --lenient to skip them")
	case badLines.Skippable:
		return invalid.AdviseUnchanged("correct the text, or use --lenient to accept what Postfix accepts")
	default:
		return invalid.AdviseUnchanged("correct the text")
	}
}
