package entrycmd

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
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
hides. Exits 1 if there are none.`,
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
	printer := screen.NewListPrinter(c.Screen, c.writeHit)
	err := c.Client().Find(ctx, args[0], c.tables, printer.Print)
	if err := printer.Finish(err); err != nil {
		return err
	}
	if printer.Count == 0 {
		c.Tell(fmt.Sprintf("No entry contains %q.", args[0]), "")
		return cmderr.ErrNotFound
	}
	return nil
}

func (c *findCommand) writeHit(out *bufio.Writer, hit tables.Hit) {
	out.WriteString(hit.Table + "\t")
	entryWriter(c.long)(out, hit.Entry)
}
