package entrycmd

// This file has the flag --member of put and delete, which edits the recipients of one alias. The agent makes the edit, so that
// concurrent ones do not overwrite each other. Without the flag, put replaces the whole list, and says so on a terminal.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/client"
)

// putArgs checks the arguments of put, which has no value with --member.
func (c *writeCommand) putArgs(cmd *cobra.Command, args []string) error {
	if slices.Contains(c.members, successorPlaceholder) || len(args) == 3 && args[2] == successorPlaceholder {
		return &cmderr.Usage{Text: "the word " + successorPlaceholder + " is a placeholder", Hint: "replace it with an address"}
	}
	if len(c.members) == 0 && len(args) == 2 {
		return c.MissingValueError(cmd, args[0], args[1])
	}
	if len(c.members) == 0 {
		return app.ExactArgs(3)(cmd, args)
	}
	if len(args) != 2 {
		return &cmderr.Usage{Text: "--member takes the place of the value", Hint: "usage: postraft put TABLE KEY --member ADDRESS"}
	}
	return nil
}

func (c *writeCommand) addMembers(ctx context.Context, table string, key []byte) error {
	agent := c.ChangeClient(c.dryRun)
	err := agent.EditMembers(ctx, table, key, client.MemberEdit{Add: c.members}, c.force)
	if api.HasKind(err, api.NotFound) {
		return c.noAliasError(ctx, table, key) // A mistyped key must not become a new alias.
	}
	if err != nil {
		return err
	}
	return c.finish(ctx, agent, table, key)
}

// noAliasError advises how to create an alias with the members. The address may have a mailbox, or an alias in a later table, which the
// new alias would hide. The advice then keeps those recipients.
func (c *writeCommand) noAliasError(ctx context.Context, table string, key []byte) error {
	putCommand := func(recipients []string) app.Suggestion {
		return c.Suggest("put", table, string(key), strings.Join(recipients, ", "))
	}
	notFound := noEntryError(table, string(key))
	losers, err := c.losersOfNewAlias(ctx, table, key)
	switch {
	case err != nil:
		return notFound.Advise("to see what a new alias would change, run: %s", putCommand(c.members).With("--dry-run"))
	case len(losers) == 0:
		return notFound.Advise("to create that alias, run: %s", putCommand(c.members))
	default:
		return notFound.Advise("the address is in use, and a new alias would take its mail away from %s; "+
			"if another table has the alias, add the member there; otherwise run: %s",
			strings.Join(losers, ", "), putCommand(slices.Concat(losers, c.members)))
	}
}

// losersOfNewAlias returns the recipients from whom a new alias with only the members would take over the mail for its key.
func (c *writeCommand) losersOfNewAlias(ctx context.Context, table string, key []byte) ([]string, error) {
	var review api.Review
	agent := c.Client()
	agent.DryRun = true
	agent.Warn = nil // The user has not asked for this change.
	agent.OnReview = func(received api.Review) { review = received }
	if err := agent.PutExact(ctx, table, key, []byte(strings.Join(c.members, ", ")), api.EntryDetails{}, c.force); err != nil {
		return nil, err
	}
	if review.Preview == nil {
		return nil, nil
	}
	for _, effect := range review.Preview.Effects {
		if effect.Caution == api.TakesOver {
			return effect.Now.Loses, nil
		}
	}
	return nil, nil
}

func (c *writeCommand) removeMembers(ctx context.Context, table string, key []byte, typedKey string) error {
	entry, err := c.Client().Get(ctx, table, key, true, false)
	if err != nil {
		return err
	}
	if !entry.Found {
		return noEntryError(table, string(key)).Advise("%s", noFoldAdvice(ctx, c.App, table, typedKey))
	}
	recipients := slices.Concat(dict.BareRecipients(entry.Value), dict.BareRecipients(entry.Permanent))
	removed := dict.BareRecipients(strings.Join(c.members, ", "))
	advice := c.namesakeAdvice(table, key, namesakesOf(removed, recipients))

	// The agent would skip a mistyped address silently.
	for _, address := range removed {
		if !slices.Contains(recipients, address) {
			listing := fmt.Sprintf("to see the members, run: %s", c.Suggest("get", table, string(key)))
			return api.Errorf(api.NotFound, "%s is not a member of %s", address, key).AdviseUnchanged("%s", cmp.Or(advice, listing))
		}
	}

	agent := c.ChangeClient(c.dryRun)
	if err := agent.EditMembers(ctx, table, key, client.MemberEdit{Remove: c.members}, c.force); err != nil {
		return err
	}
	if advice != "" {
		c.Warnf("%s", advice)
	}
	return c.finish(ctx, agent, table, key)
}

// namesakesOf returns the other recipients that have the user name of one of the addresses. Postfix may deliver a bare name, an address
// with an extension and an address in an alias domain to the same person.
func namesakesOf(addresses, recipients []string) []string {
	var namesakes []string
	for _, recipient := range recipients {
		isSameUser := func(address string) bool { return userName(address) == userName(recipient) }
		if slices.ContainsFunc(addresses, isSameUser) && !slices.Contains(addresses, recipient) && !slices.Contains(namesakes, recipient) {
			namesakes = append(namesakes, recipient)
		}
	}
	return namesakes
}

// userName returns an address without its domain and its extension.
func userName(address string) string {
	name, _, _ := strings.Cut(mailaddr.LocalPart(address), "+")
	return name
}

// namesakeAdvice says how to remove some namesakes from an alias. It returns "" if there are none.
func (c *writeCommand) namesakeAdvice(table string, key []byte, namesakes []string) string {
	if len(namesakes) == 0 {
		return ""
	}
	command := c.Suggest("delete", table, string(key))
	for _, namesake := range namesakes {
		command = command.With("--member", namesake)
	}
	return fmt.Sprintf("the alias still has %s; if that is the same person, run: %s", strings.Join(namesakes, ", "), command)
}

// dropsMembers reports whether before is a list of several addresses, of which after lacks one.
func dropsMembers(before, after string) bool {
	if dict.IsActionOrTransport(before) || len(dict.BareRecipients(before)) < 2 {
		return false
	}
	kept := dict.BareRecipients(after)
	return slices.ContainsFunc(dict.BareRecipients(before), func(address string) bool {
		return strings.Contains(address, "@") && !slices.Contains(kept, address)
	})
}
