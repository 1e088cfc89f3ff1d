package entrycmd

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

type findCommand struct {
	*app.App
	tables []string
	long   bool
}

// NewFind returns the command "postraft find".
func NewFind(a *app.App) *cobra.Command {
	c := &findCommand{App: a}
	cmd := &cobra.Command{
		Use:   "find TEXT",
		Short: "Search the keys, values and notes of all tables",
		Long: `Prints all entries whose key, value or note contains TEXT, ignoring case. That includes a permanent value that a temporary one
hides. Exits 1 if there are none. A terminal gets aligned columns with a header, and the rules of a cidr table by network. A pipe
gets fields separated by tabs.`,
		Example: "  postraft find alice@example.com",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	cmd.Flags().StringArrayVar(&c.tables, "table", nil, "search only the table with this `name` (repeatable)")
	addLongFlag(cmd, &c.long)
	return cmd
}

func (c *findCommand) run(ctx context.Context, args []string) error {
	isListedByNetwork, err := c.tablesListedByNetwork(ctx)
	if err != nil {
		return err
	}
	printer := c.newPrinter()
	count := 0
	err = c.Client().Find(ctx, args[0], c.tables, func(hit tables.Hit) error {
		count++
		if isListedByNetwork[hit.Table] {
			hit = keyedByNetwork(hit)
		}
		return printer.Print(hit)
	})
	if err := printer.Finish(err); err != nil {
		return err
	}
	if count == 0 {
		c.Tell(fmt.Sprintf("No entry contains %q.", args[0]), "")
		return cmderr.ErrNotFound
	}
	return nil
}

// tablesListedByNetwork returns the cidr tables if the output has columns. A pipe gets their line numbers, as for any pattern table.
func (c *findCommand) tablesListedByNetwork(ctx context.Context) (map[string]bool, error) {
	if !c.WantsColumns() {
		return nil, nil
	}
	infos, err := c.Client().Tables(ctx)
	if err != nil {
		return nil, err
	}
	isCIDR := map[string]bool{}
	for _, info := range infos {
		isCIDR[info.Name] = info.Type == dict.TypeCIDR
	}
	return isCIDR, nil
}

// keyedByNetwork returns a line of a cidr table as "list --long" shows it. A comment or a continuation line keeps its line number.
func keyedByNetwork(hit tables.Hit) tables.Hit {
	network, result := cutNetwork([]byte(hit.Value))
	if len(network) > 0 && network[0] != '#' {
		hit.Key = string(network)
		hit.Value = string(result)
	}
	return hit
}

func (c *findCommand) newPrinter() screen.Printer[tables.Hit] {
	switch {
	case !c.WantsColumns():
		return screen.NewListPrinter(c.Screen, c.writeHit)
	case c.long:
		headings := append([]string{"TABLE"}, longHeadings...)
		return screen.NewGridPrinter(c.Screen, headings, longHitCells)
	default:
		return screen.NewGridPrinter(c.Screen, []string{"TABLE", "KEY", "VALUE"}, hitCells)
	}
}

func (c *findCommand) writeHit(out *bufio.Writer, hit tables.Hit) {
	out.WriteString(hit.Table + "\t")
	if c.long {
		writeLongEntry(out, hit.Entry)
	} else {
		writeEntry(out, hit.Entry)
	}
}

func hitCells(hit tables.Hit) []string {
	key := screen.FormatField(fsm.ToBytes(hit.Key, hit.KeyBase64))
	value := screen.FormatLastField(fsm.ToBytes(hit.Value, hit.ValueBase64))
	return []string{hit.Table, key, value}
}

func longHitCells(hit tables.Hit) []string {
	return append([]string{hit.Table}, longCells(hit.Entry)...)
}
