package cli

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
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

// writeCommand implements "postraft put" and "postraft delete", which share most flags.
type writeCommand struct {
	*app
	noFold bool
	force  bool
	dryRun bool

	members       []string         // to add to the alias, or to remove from it
	details       api.EntryDetails // of put
	onlyTemporary bool             // of delete
}

func newPutCommand(a *app) *cobra.Command {
	c := &writeCommand{app: a}
	cmd := &cobra.Command{
		Use:   "put TABLE KEY VALUE",
		Short: "Add or replace one entry",
		Long: `Adds or replaces one entry of a hash table, or the rule for one network of a cidr table. A new rule goes before the existing
ones. The command returns once a quorum has stored the change. On a terminal, it says what it has changed, and how to undo that.

With --member instead of VALUE, it adds a recipient to an existing alias, and keeps the others. Exits 1 if there is no such alias.

With --expires, the value is temporary. When it expires, the key returns to its permanent value, or is deleted if it has none.
Imports and syncs leave a temporary value in place. Without --expires, the value is permanent and ends a temporary one.

An entry keeps its note unless --note is given. Postfix never sees a note.`,
		Example: `  postraft put virtual_alias info@example.com alice@example.com
  postraft put virtual_alias info@example.com --member bob@example.com
  postraft put sender_access spam.example "REJECT no thanks" --note "ticket 4711"
  postraft put client_access 192.0.2.0/24 REJECT --expires 1h --wait-all`,
		Args:              c.putArgs,
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runPut),
	}
	c.addFlags(cmd)
	cmd.Flags().Func("note", "attach this `text` to the entry; \"\" removes its note", c.setNote)
	cmd.Flags().Func("expires", "`when` the value expires: a duration such as 1h or 7d, the end of a date such as 2030-01-31, "+
		"or an RFC 3339 time", c.setExpires)
	cmd.Flags().StringArrayVar(&c.members, "member", nil, "add this `address` to the recipients of the alias (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("member", "note")
	cmd.MarkFlagsMutuallyExclusive("member", "expires")
	return cmd
}

func (c *writeCommand) setNote(text string) error {
	c.details.Note = &text
	return nil
}

// setExpires resolves a date in the time zone of the user. The clock of this host may be wrong, so the agent resolves a duration, and
// decides whether a date has passed.
func (c *writeCommand) setExpires(text string) error {
	expires, err := dict.ParseExpiry(text, time.Unix(0, 0))
	if err != nil {
		return err
	}
	c.details.Expires = text
	if _, err := dict.ParseDuration(text); err != nil {
		c.details.Expires = expires.Format(time.RFC3339)
	}
	return nil
}

func newDeleteCommand(a *app) *cobra.Command {
	c := &writeCommand{app: a}
	cmd := &cobra.Command{
		Use:   "delete TABLE KEY",
		Short: "Delete one entry",
		Long: `Deletes one entry of a hash table, or the rules for one network of a cidr table. That includes a temporary value and the
permanent one underneath. Exits 1 if the key is not found.

With --member, it only removes that recipient from this one alias, and exits 1 if the alias does not have it. To remove a
recipient from all aliases, use "postraft replace".`,
		Example: `  postraft delete virtual_alias info@example.com
  postraft delete virtual_alias team@example.com --member bob@example.com
  postraft delete client_access 192.0.2.7 --temporary`,
		Args:              exactArgs(2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runDelete),
	}
	c.addFlags(cmd)
	cmd.Flags().BoolVar(&c.onlyTemporary, "temporary", false, "end only the temporary value, so that the permanent one returns")
	cmd.Flags().StringArrayVar(&c.members, "member", nil, "remove only this `address` from the recipients of the alias (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("member", "temporary")
	return cmd
}

func (c *writeCommand) addFlags(cmd *cobra.Command) {
	c.addWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	addDryRunFlag(cmd, &c.dryRun)
	addOverrideSourceFlag(cmd, &c.force)
}

func (c *writeCommand) runPut(ctx context.Context, args []string) error {
	table := args[0]
	key, err := c.foldKey(ctx, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	if len(c.members) > 0 {
		return c.addMembers(ctx, table, key)
	}
	agent := c.changeClient(c.dryRun)
	if err := agent.PutWithDetails(ctx, table, key, []byte(args[2]), c.details, c.force); err != nil {
		return err
	}
	return c.finish(ctx, agent, table, key)
}

func (c *writeCommand) runDelete(ctx context.Context, args []string) error {
	table := args[0]
	key, err := c.foldKey(ctx, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	if len(c.members) > 0 {
		return c.removeMembers(ctx, table, key, args[1])
	}
	agent := c.changeClient(c.dryRun)
	deleteEntry := agent.Delete
	if c.onlyTemporary {
		deleteEntry = agent.DeleteTemporary
	}
	found, err := deleteEntry(ctx, table, key, c.force)
	if err != nil {
		return err
	}
	if !found && c.onlyTemporary {
		return api.Errorf(api.NotFound, "key %q has no temporary value", args[1])
	}
	if !found {
		return noEntryError(table, args[1]).Advise("%s", c.noFoldAdvice(ctx, table, args[1]))
	}
	return c.finish(ctx, agent, table, key)
}

// finish reports a successful write. A script without --json gets no output.
func (c *writeCommand) finish(ctx context.Context, agent *client.Client, table string, key []byte) error {
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: agent.Changed(), DryRun: true, Review: c.review})
	}
	if len(c.members) > 0 && !agent.Changed() && c.showsConfirmations() {
		c.printConfirmation(confirmationf("Nothing was changed, because %s already has those members.", formatField(key)))
		return c.waitAllIfRequested(ctx, agent.Index())
	}
	event := c.printEntryConfirmation(ctx, agent, table, key)
	hasReplacedValue := event.New != nil && len(c.members) == 0 && !c.onlyTemporary
	if hasReplacedValue && dropsMembers(string(event.Old), string(event.New)) {
		c.tell("To add a recipient and keep the others, use --member.", "")
	}
	if c.json {
		if err := c.printJSON(changeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.review}); err != nil {
			return err
		}
	}
	return c.waitAllIfRequested(ctx, agent.Index())
}

// listCommand implements "postraft list".
type listCommand struct {
	*app
	prefix        string
	long          bool
	onlyTemporary bool
}

func newListCommand(a *app) *cobra.Command {
	c := &listCommand{app: a}
	cmd := &cobra.Command{
		Use:   "list TABLE",
		Short: "Print the entries of a table in key order",
		Long: `Prints the entries of a table in key order. The keys of a pattern table are its line numbers. With --long, a cidr table is
listed by network instead, in the order of its rules.`,
		Example:           "  postraft list virtual_alias --prefix info@",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	cmd.Flags().StringVar(&c.prefix, "prefix", "", "list only keys that start with this `text` (case-sensitive)")
	cmd.Flags().BoolVar(&c.onlyTemporary, "temporary", false, "list only temporary entries")
	addLongFlag(cmd, &c.long)
	return cmd
}

func (c *listCommand) run(ctx context.Context, args []string) error {
	printer := newListPrinter(c.app, entryWriter(c.long))
	emit := func(key []byte, item dict.Item) error {
		if c.onlyTemporary && !item.IsTemporary() || !bytes.HasPrefix(key, []byte(c.prefix)) {
			return nil
		}
		return printer.print(fsm.NewItemEntry(key, item))
	}
	if c.long && !c.json {
		info, err := c.tableOrEmpty(ctx, args[0])
		if err != nil {
			return err
		}
		if info.Type == dict.TypeCIDR {
			return printer.finish(c.listNetworks(ctx, args[0], emit))
		}
	}
	return printer.finish(c.client().Items(ctx, args[0], []byte(c.prefix), emit))
}

// listNetworks calls emit with each rule of a cidr table, in their order. The key is the network, and the value its result.
func (c *listCommand) listNetworks(ctx context.Context, table string, emit func(key []byte, item dict.Item) error) error {
	var rules []dict.Item
	err := c.client().Items(ctx, table, nil, func(_ []byte, item dict.Item) error {
		line := item.Current().Value
		content := bytes.TrimLeft(line, dict.Blanks)
		switch {
		case len(content) == 0 || content[0] == '#':
		case len(content) < len(line) && len(rules) > 0:
			// Only the imported text has continuation lines, and its rules are permanent.
			last := &rules[len(rules)-1].Permanent
			last.Value = append(last.Value, line...)
		default:
			rules = append(rules, withValue(item, bytes.Clone(line)))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, rule := range rules {
		line := rule.Current().Value
		end := bytes.IndexAny(line, dict.Blanks)
		if end < 0 {
			end = len(line)
		}
		if err := emit(line[:end], withValue(rule, bytes.Trim(line[end:], dict.Blanks))); err != nil {
			return err
		}
	}
	return nil
}

// withValue returns an item with another value in the layer that lookups see.
func withValue(item dict.Item, value []byte) dict.Item {
	if item.IsTemporary() {
		item.Temporary.Value = value
	} else {
		item.Permanent.Value = value
	}
	return item
}

func addLongFlag(cmd *cobra.Command, long *bool) {
	cmd.Flags().BoolVar(long, "long", false, "also print the expiry and the note of each entry")
}

// entryWriter returns the function that writes an entry, with or without --long.
func entryWriter(long bool) func(*bufio.Writer, fsm.Entry) {
	if long {
		return writeLongEntry
	}
	return writeEntry
}

// writeLongEntry writes the line KEY<tab>VALUE<tab>EXPIRES<tab>NOTE.
func writeLongEntry(out *bufio.Writer, entry fsm.Entry) {
	key := formatField(fsm.ToBytes(entry.Key, entry.KeyBase64))
	value := formatField(fsm.ToBytes(entry.Value, entry.ValueBase64))
	fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", key, value, timeOrDash(entry.Expires), textOrDash(formatField([]byte(entry.Note))))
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
