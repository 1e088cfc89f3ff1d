package tablecmd

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

type diffCommand struct {
	*app.App
	textOptions dict.SourceOptions
	format      tablefile.Options
	textType    string
}

func newDiffCommand(a *app.App) *cobra.Command {
	c := &diffCommand{App: a}
	cmd := &cobra.Command{
		Use:   "diff NAME FILE|-",
		Short: "Show what an import would change",
		Long: `Prints what an import of FILE would change, in key order. "-" marks an entry that would be deleted, and "+" one that would
be added. A changed value has both lines. Exits 1 if there are differences. A table that does not exist counts as empty.`,
		Example:           "  postraft table diff virtual_alias /etc/postfix/virtual",
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	addTextFlags(cmd, &c.textOptions)
	addFormatFlags(cmd, &c.format)
	cmd.Flags().StringVar(&c.textType, "type", "", "`type` of the text (default: that of the table)"+aliasesTypeHelp)
	return cmd
}

func (c *diffCommand) run(ctx context.Context, args []string) error {
	name, file := args[0], args[1]
	if err := dict.CheckTableName(name); err != nil {
		return err
	}
	table, err := c.TableOrEmpty(ctx, name)
	if err != nil {
		return err
	}
	textType, textOptions := c.textOptions.ForType(c.textType)
	if textType != "" && textType != table.Type {
		return fmt.Errorf("%w: --type: table %s is of type %s", dict.ErrBadSource, table.Name, table.Type)
	}
	textOptions.NoUTF8 = textOptions.NoUTF8 || table.Settings.NoUTF8
	content, err := loadFile(ctx, c.App, file, table.Type, textOptions, c.format)
	if err != nil {
		return err
	}

	diff := c.diffEntries
	if dict.IsPattern(table.Type) {
		diff = c.diffRules
	}
	differences, err := diff(ctx, name, content)
	if err != nil {
		return err
	}
	if differences > 0 {
		return cmderr.ErrDifferent
	}
	return nil
}

// diffEntries prints the differences from a hash table, and returns their number.
func (c *diffCommand) diffEntries(ctx context.Context, name string, content tablefile.File) (int, error) {
	printer := screen.NewListPrinter(c.Screen, writeEntryDifference)
	if len(content.Annotations) > 0 {
		changes, err := c.BulkClient(content.Bytes()).DiffAnnotated(ctx, name, content.All(), content.Annotations)
		for i := 0; err == nil && i < len(changes); i++ {
			err = printer.Print(difference{EntryChange: changes[i]})
		}
		return printer.Count, printer.Finish(err)
	}
	err := c.BulkClient(content.Bytes()).Diff(ctx, name, content.All(), func(change fsm.Change) error {
		return printer.Print(difference{EntryChange: api.NewEntryChange(change)})
	})
	return printer.Count, printer.Finish(err)
}

// diffRules prints the lines that differ from a pattern table, and returns their number.
func (c *diffCommand) diffRules(ctx context.Context, name string, content tablefile.File) (int, error) {
	var oldLines, newLines []string
	err := c.Client().Items(ctx, name, nil, func(_ []byte, line dict.Item) error {
		if !line.IsTemporary() {
			oldLines = append(oldLines, string(line.Permanent.Value))
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, line := range content.All() {
		newLines = append(newLines, string(line))
	}

	printer := screen.NewListPrinter(c.Screen, writeRuleDifference)
	for _, change := range pattern.DiffLines(oldLines, newLines) {
		if err := printer.Print(newRuleDifference(change)); err != nil {
			return 0, err
		}
	}
	return printer.Count, printer.Finish(nil)
}

type difference struct {
	api.EntryChange
	line int // the line number, for a rule
}

// newRuleDifference uses the line number as the key, as a pattern table does.
func newRuleDifference(change pattern.LineChange) difference {
	d := difference{line: change.Number}
	d.Key = fmt.Sprintf("%08d", change.Number)
	if change.Added {
		d.New = &change.Text
	} else {
		d.Old = &change.Text
	}
	return d
}

func writeEntryDifference(out *bufio.Writer, d difference) {
	if d.Old != nil {
		out.WriteByte('-')
		describe.WriteKeyValue(out, []byte(d.Key), []byte(*d.Old+describe.Details(d.OldNote, d.OldExpires)))
	}
	if d.New != nil {
		out.WriteByte('+')
		describe.WriteKeyValue(out, []byte(d.Key), []byte(*d.New+describe.Details(d.NewNote, d.NewExpires)))
	}
}

func writeRuleDifference(out *bufio.Writer, d difference) {
	if d.Old != nil {
		fmt.Fprintf(out, "-%d\t%s\n", d.line, screen.EscapeControls(*d.Old))
	} else {
		fmt.Fprintf(out, "+%d\t%s\n", d.line, screen.EscapeControls(*d.New))
	}
}
