package entrycmd

// "postraft replace --remove" is refused if an entry would have no recipient left, such as the second address of a departing user. --force
// would delete those entries, and their mail would bounce. So the refusal lists the commands that hand them to a successor:
//
//	postraft put virtual bob.smith@example.com --member SUCCESSOR
//	postraft delete sender_logins bob@example.com
//	postraft replace bob@example.com --remove
//
// "postraft replace OLD SUCCESSOR" would be shorter, but the successor would also inherit all lists and logins.

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/route/conf"
	"postraft/ops/tables"
)

const (
	// successorPlaceholder stands for an address in a suggested command. "postraft put" refuses it.
	successorPlaceholder = "SUCCESSOR"

	// maxHandovers limits the commands in one refusal. The next refusal lists the remaining ones.
	maxHandovers = 50
)

// withHandover returns the error of a removal. If the removal was refused, it adds the commands that hand the entries to a successor.
func (c *replaceCommand) withHandover(ctx context.Context, refusal error) error {
	if !c.request.Remove || c.request.Force || !api.HasKind(refusal, api.BadData) {
		return refusal
	}
	changes := c.previewRemoval(ctx, c.request.Old) // The refusal has only a text, whereas a dry run lists the entries.
	emptied := slices.DeleteFunc(changes, func(entry tables.ReplacedEntry) bool { return entry.Value != "" })
	if len(emptied) == 0 {
		return refusal
	}

	var commands, cautions []string
	for _, entry := range emptied[:min(len(emptied), maxHandovers)] {
		purpose, err := c.DetailsClient().Purpose(ctx, entry.Table)
		if err != nil {
			return refusal
		}
		commands = append(commands, c.handOver(entry, purpose).String())
		cautions = append(cautions, c.inheritedWith(ctx, entry, purpose)...)
	}
	again := c.Suggest("replace", c.request.Old).With("--remove")
	for _, table := range c.request.Tables {
		again = again.With("--table", table)
	}

	advice := "with --force, those entries are deleted; to keep their mail, give them to a successor"
	if len(cautions) > 0 {
		advice += ", who then also " + strings.Join(cautions, ", and ")
	}
	return &cmderr.WithCommands{
		Err:      api.Classify(refusal).AdviseUnchanged("%s; run these commands with an address in place of %s", advice, successorPlaceholder),
		Commands: append(commands, again.String()),
	}
}

// previewRemoval returns the entries that name an address, with their values after its removal. It returns none if the agent fails, because
// the refusal is right without any advice.
func (c *replaceCommand) previewRemoval(ctx context.Context, address string) []tables.ReplacedEntry {
	planned, _ := c.DetailsClient().Replace(ctx, tables.Replacement{Old: address, Remove: true, Tables: c.request.Tables, DryRun: true})
	return planned.Changes
}

// inheritedWith says what a successor gets together with an entry, such as the mail of a list that contains the entry's address.
func (c *replaceCommand) inheritedWith(ctx context.Context, entry tables.ReplacedEntry, purpose api.TablePurpose) []string {
	if conf.ServesOnlySenders(purpose.UsedBy) {
		return nil // The entry is deleted.
	}
	var clauses []string
	if slices.Contains(purpose.UsedBy, "smtpd_sender_login_maps") { // Some sites use their table of aliases for the logins too.
		clauses = append(clauses, "may send from "+entry.Key)
	}
	for _, list := range c.previewRemoval(ctx, entry.Key) {
		if list.Value != "" {
			clauses = append(clauses, fmt.Sprintf("gets the mail for %s unless you take %s out of it", list.Key, entry.Key))
		}
	}
	return clauses
}

// handOver returns the command after which the removal no longer leaves an entry empty.
func (c *replaceCommand) handOver(entry tables.ReplacedEntry, purpose api.TablePurpose) app.Suggestion {
	key := fsm.ToBytes(entry.Key, entry.KeyBase64)
	hasAliases := slices.Contains(purpose.UsedBy, "virtual_alias_maps") || slices.Contains(purpose.UsedBy, "alias_maps")
	var command app.Suggestion
	switch {
	case conf.ServesOnlySenders(purpose.UsedBy):
		command = c.Suggest("delete", entry.Table, string(key))
	case !entry.Expires.IsZero():
		command = c.Suggest("put", entry.Table, string(key), successorPlaceholder).With("--expires", entry.Expires.Format(time.RFC3339))
	case hasAliases:
		// Unlike a new value, --member keeps any recipient that somebody adds in the meantime.
		command = c.Suggest("put", entry.Table, string(key)).With("--member", successorPlaceholder)
	default:
		command = c.Suggest("put", entry.Table, string(key), successorPlaceholder) // A table such as canonical_maps takes only one address.
	}
	if !bytes.Equal(key, dict.Fold(key)) {
		return command.With("--no-fold")
	}
	return command
}
