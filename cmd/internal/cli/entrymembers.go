package cli

// This file has the flag --member of put and delete, which edits the recipients of one alias. The agent makes the edit, so that
// concurrent ones do not overwrite each other. Without the flag, put replaces the whole list, and says so on a terminal.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
)

// putArgs checks the arguments of put, which has no value with --member.
func (c *writeCommand) putArgs(cmd *cobra.Command, args []string) error {
	if len(c.members) == 0 {
		return exactArgs(3)(cmd, args)
	}
	if len(args) != 2 {
		return errors.New("--member takes the place of the value; usage: postraft put TABLE KEY --member ADDRESS")
	}
	return nil
}

func (c *writeCommand) addMembers(ctx context.Context, table string, key []byte) error {
	agent := c.changeClient(c.dryRun)
	err := agent.EditMembers(ctx, table, key, client.MemberEdit{Add: c.members}, c.force)
	if api.HasKind(err, api.NotFound) {
		// A mistyped key must not become a new alias.
		return api.Errorf(api.NotFound, "key %q not found", key).Advise("to create that alias, run: postraft put %s %s %s",
			table, tablefile.ShellQuote(string(key)), tablefile.ShellQuote(strings.Join(c.members, ", ")))
	}
	if err != nil {
		return err
	}
	return c.finish(ctx, agent)
}

func (c *writeCommand) removeMembers(ctx context.Context, table string, key []byte) error {
	agent := c.changeClient(c.dryRun)
	if err := c.checkAreMembers(ctx, table, key); err != nil {
		return err
	}
	if err := agent.EditMembers(ctx, table, key, client.MemberEdit{Remove: c.members}, c.force); err != nil {
		return err
	}
	return c.finish(ctx, agent)
}

// checkAreMembers returns an error unless the alias has each address to remove. The agent would skip a mistyped one silently.
func (c *writeCommand) checkAreMembers(ctx context.Context, table string, key []byte) error {
	entry, err := c.client().Get(ctx, table, key, true, false)
	if err != nil {
		return err
	}
	if !entry.Found {
		return api.Errorf(api.NotFound, "key %q not found", key)
	}
	recipients := slices.Concat(dict.BareRecipients(entry.Value), dict.BareRecipients(entry.Permanent))
	for _, member := range c.members {
		for _, address := range dict.BareRecipients(member) {
			if !slices.Contains(recipients, address) {
				return api.Errorf(api.NotFound, "%s is not a member of %s", member, key).
					Advise("nothing was changed; to see the members, run: postraft get %s %s", table, tablefile.ShellQuote(string(key)))
			}
		}
	}
	return nil
}

// printReplaced says which value a put has replaced, if any. The history knows that even after a concurrent write.
func (c *writeCommand) printReplaced(ctx context.Context, table string, key []byte, index uint64) {
	history, err := c.client().History(ctx, table, key)
	if err != nil {
		c.warnf("the entry is saved, but its previous value is unknown: %v", err)
		return
	}
	for _, event := range slices.Backward(history.Events) {
		if event.Index > index {
			continue
		}
		if event.Old == nil || string(event.Old) == string(event.New) {
			return
		}
		advice := fmt.Sprintf("to revert that: postraft undo --index %d", event.Index)
		if dropsMembers(string(event.Old), string(event.New)) {
			advice += "; to add a member instead, use --member"
		}
		c.printf("%s: replaced %s; %s", formatField(key), formatLastField(event.Old), advice)
		return
	}
}

// dropsMembers reports whether before is a list of addresses, of which after lacks one.
func dropsMembers(before, after string) bool {
	if dict.IsActionOrTransport(before) {
		return false
	}
	kept := dict.BareRecipients(after)
	return slices.ContainsFunc(dict.BareRecipients(before), func(address string) bool {
		return strings.Contains(address, "@") && !slices.Contains(kept, address)
	})
}
