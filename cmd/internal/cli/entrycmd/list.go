package entrycmd

import (
	"bufio"
	"bytes"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
)

type listCommand struct {
	*app.App
	prefix        string
	long          bool
	onlyTemporary bool
}

// NewList returns the command "postraft list".
func NewList(a *app.App) *cobra.Command {
	c := &listCommand{App: a}
	cmd := &cobra.Command{
		Use:   "list TABLE",
		Short: "Print the entries of a table in key order",
		Long: `Prints the entries of a table in key order. The keys of a pattern table are its line numbers. With --long, a cidr table is
listed by network instead, in the order of its rules, and a terminal gets aligned columns with a header.`,
		Example:           "  postraft list virtual_alias --prefix info@",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	cmd.Flags().StringVar(&c.prefix, "prefix", "", "list only keys that start with this `text` (case-sensitive)")
	cmd.Flags().BoolVar(&c.onlyTemporary, "temporary", false, "list only temporary entries")
	addLongFlag(cmd, &c.long)
	return cmd
}

func (c *listCommand) run(ctx context.Context, args []string) error {
	printer := c.newPrinter()
	emit := func(key []byte, item dict.Item) error {
		if c.onlyTemporary && !item.IsTemporary() || !bytes.HasPrefix(key, []byte(c.prefix)) {
			return nil
		}
		return printer.Print(fsm.NewItemEntry(key, item))
	}
	if c.long && !c.JSON {
		info, err := c.TableOrEmpty(ctx, args[0])
		if err != nil {
			return err
		}
		if info.Type == dict.TypeCIDR {
			return printer.Finish(c.listNetworks(ctx, args[0], emit))
		}
	}
	return printer.Finish(c.Client().Items(ctx, args[0], []byte(c.prefix), emit))
}

func (c *listCommand) newPrinter() screen.Printer[fsm.Entry] {
	switch {
	case !c.long:
		return screen.NewListPrinter(c.Screen, writeEntry)
	case c.WantsColumns():
		return screen.NewGridPrinter(c.Screen, longHeadings, longCells)
	default:
		return screen.NewListPrinter(c.Screen, writeLongEntry)
	}
}

// listNetworks calls emit with each rule of a cidr table, in their order. The key is the network, and the value its result.
func (c *listCommand) listNetworks(ctx context.Context, table string, emit func(key []byte, item dict.Item) error) error {
	var rules []dict.Item
	err := c.Client().Items(ctx, table, nil, func(_ []byte, item dict.Item) error {
		line := item.Current().Value
		content := bytes.TrimLeft(line, dict.Blanks)
		switch {
		case len(content) == 0 || content[0] == '#':
		case len(content) < len(line) && len(rules) > 0:
			// Only the imported text has continuation lines, and its rules are permanent.
			last := &rules[len(rules)-1].Permanent
			last.Value = append(last.Value, line...)
		default:
			rules = append(rules, item.WithValue(bytes.Clone(line)))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, rule := range rules {
		network, result := cutNetwork(rule.Current().Value)
		if err := emit(network, rule.WithValue(result)); err != nil {
			return err
		}
	}
	return nil
}

// cutNetwork splits a rule of a cidr table after its first word.
func cutNetwork(rule []byte) (network, result []byte) {
	end := bytes.IndexAny(rule, dict.Blanks)
	if end < 0 {
		end = len(rule)
	}
	return rule[:end], bytes.Trim(rule[end:], dict.Blanks)
}

func addLongFlag(cmd *cobra.Command, long *bool) {
	cmd.Flags().BoolVar(long, "long", false, "also print the expiry and the note of each entry")
}

// longHeadings are the headings of longCells.
var longHeadings = []string{"KEY", "VALUE", "EXPIRES", "NOTE"}

// longCells returns the fields that --long prints for an entry.
func longCells(entry fsm.Entry) []string {
	return []string{
		screen.FormatField(fsm.ToBytes(entry.Key, entry.KeyBase64)),
		screen.FormatField(fsm.ToBytes(entry.Value, entry.ValueBase64)),
		screen.TimeOrDash(entry.Expires),
		screen.TextOrDash(screen.FormatField([]byte(entry.Note))),
	}
}

// writeLongEntry writes the line KEY<tab>VALUE<tab>EXPIRES<tab>NOTE.
func writeLongEntry(out *bufio.Writer, entry fsm.Entry) {
	out.WriteString(strings.Join(longCells(entry), "\t") + "\n")
}

// writeEntry writes the line KEY<tab>VALUE.
func writeEntry(out *bufio.Writer, entry fsm.Entry) {
	describe.WriteKeyValue(out, fsm.ToBytes(entry.Key, entry.KeyBase64), fsm.ToBytes(entry.Value, entry.ValueBase64))
}
