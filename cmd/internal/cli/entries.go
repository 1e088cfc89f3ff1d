package cli

import (
	"bufio"
	"bytes"
	"context"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// foldKey returns a key as the table stores it, or unchanged if noFold is set.
func (a *app) foldKey(ctx context.Context, table, key string, noFold bool) ([]byte, error) {
	if noFold {
		return []byte(key), nil
	}

	// Most keys fold in the same way in every table, which saves a request.
	foldedUTF8 := dict.Fold([]byte(key))
	foldedASCII := dict.AppendFoldAs(nil, []byte(key), true)
	if bytes.Equal(foldedUTF8, foldedASCII) {
		return foldedUTF8, nil
	}
	info, err := a.tableOrEmpty(ctx, table)
	if err != nil {
		return nil, err
	}
	if info.Settings.NoUTF8 {
		return foldedASCII, nil
	}
	return foldedUTF8, nil
}

// writeCommand implements "postraft put" and "postraft delete", which have the same flags.
type writeCommand struct {
	*app
	noFold bool
	force  bool
}

func newPutCommand(a *app) *cobra.Command {
	c := &writeCommand{app: a}
	cmd := &cobra.Command{
		Use:   "put TABLE KEY VALUE",
		Short: "Add or replace one entry",
		Long:  `Adds or replaces one entry of a hash table. The command returns once a quorum has stored the change.`,
		Example: `  postraft put virtual_alias info@example.com alice@example.com
  postraft put sender_access spam.example "REJECT no thanks" --wait-all`,
		Args:              exactArgs(3),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runPut),
	}
	c.addFlags(cmd)
	return cmd
}

func newDeleteCommand(a *app) *cobra.Command {
	c := &writeCommand{app: a}
	cmd := &cobra.Command{
		Use:               "delete TABLE KEY",
		Short:             "Delete one entry",
		Long:              `Deletes one entry of a hash table. Exits 1 if the key is not found.`,
		Example:           "  postraft delete virtual_alias info@example.com",
		Args:              exactArgs(2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runDelete),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *writeCommand) addFlags(cmd *cobra.Command) {
	c.addWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	addOverrideSourceFlag(cmd, &c.force)
}

func (c *writeCommand) runPut(ctx context.Context, args []string) error {
	table, value := args[0], args[2]
	key, err := c.foldKey(ctx, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	agent := c.client()
	if err := agent.Put(ctx, table, key, []byte(value), c.force); err != nil {
		return err
	}
	return c.finish(ctx, agent.Index())
}

func (c *writeCommand) runDelete(ctx context.Context, args []string) error {
	table := args[0]
	key, err := c.foldKey(ctx, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	agent := c.client()
	found, err := agent.Delete(ctx, table, key, c.force)
	if err != nil {
		return err
	}
	if !found {
		return api.Errorf(api.NotFound, "key %q not found", args[1])
	}
	return c.finish(ctx, agent.Index())
}

// finish reports a successful write. Without --json, it prints nothing.
func (c *writeCommand) finish(ctx context.Context, index uint64) error {
	if c.json {
		if err := c.printJSON(indexResult{Index: index}); err != nil {
			return err
		}
	}
	return c.waitAllIfRequested(ctx, index)
}

// listCommand implements "postraft list".
type listCommand struct {
	*app
	prefix string
}

func newListCommand(a *app) *cobra.Command {
	c := &listCommand{app: a}
	cmd := &cobra.Command{
		Use:               "list TABLE",
		Short:             "Print the entries of a table in key order",
		Example:           "  postraft list virtual_alias --prefix info@",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	cmd.Flags().StringVar(&c.prefix, "prefix", "", "list only keys that start with this `text` (case-sensitive)")
	return cmd
}

func (c *listCommand) run(ctx context.Context, args []string) error {
	printer := newListPrinter(c.app, writeEntry)
	err := c.client().Entries(ctx, args[0], []byte(c.prefix), func(key, value []byte) error {
		return printer.print(fsm.NewEntry(key, value))
	})
	return printer.finish(err)
}

// writeEntry writes the line KEY<tab>VALUE.
func writeEntry(out *bufio.Writer, entry fsm.Entry) {
	writeKeyValue(out, fsm.ToBytes(entry.Key, entry.KeyBase64), fsm.ToBytes(entry.Value, entry.ValueBase64))
}

func writeKeyValue(out *bufio.Writer, key, value []byte) {
	out.WriteString(formatField(key))
	out.WriteByte('\t')
	out.WriteString(formatLastField(value))
	out.WriteByte('\n')
}
