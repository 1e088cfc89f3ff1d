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
	"slices"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

const (
	// successorPlaceholder stands for an address in a suggested command. "postraft put" refuses it.
	successorPlaceholder = "SUCCESSOR"

	// maxHandovers is for how many entries a refusal lists a command. The next refusal lists the remaining ones.
	maxHandovers = 50
)

// withHandover adds the commands for a successor to the refusal to leave entries empty. It returns any other error unchanged.
func (c *replaceCommand) withHandover(ctx context.Context, refusal error) error {
	if !c.request.Remove || !api.HasKind(refusal, api.BadData) {
		return refusal
	}
	// The refusal has only a text, whereas a dry run lists the entries.
	request := c.request
	request.DryRun = true
	planned, err := c.DetailsClient().Replace(ctx, request)
	if err != nil || planned.Refused == "" {
		return refusal
	}

	const advice = "with --force, those entries are deleted; to keep their mail, run these commands with an address in place of " + successorPlaceholder
	caveat := ""
	var commands []string
	for _, entry := range planned.Changes {
		if entry.Value != "" || len(commands) == maxHandovers {
			continue
		}
		purpose, err := c.DetailsClient().Purpose(ctx, entry.Table)
		if err != nil {
			return refusal
		}
		// Some sites use their table of aliases for the logins too.
		if slices.Contains(purpose.UsedBy, "smtpd_sender_login_maps") && !isOnlyForSenders(purpose) {
			caveat = ", who may then also send from those addresses"
		}
		commands = append(commands, c.handOver(entry, purpose).String())
	}
	again := c.Suggest("replace", c.request.Old).With("--remove")
	for _, table := range c.request.Tables {
		again = again.With("--table", table)
	}
	return &cmderr.WithCommands{
		Err:      api.Classify(refusal).AdviseUnchanged("%s%s", advice, caveat),
		Commands: append(commands, again.String()),
	}
}

// handOver returns the command after which the removal no longer leaves an entry empty.
func (c *replaceCommand) handOver(entry tables.ReplacedEntry, purpose api.TablePurpose) app.Suggestion {
	key := fsm.ToBytes(entry.Key, entry.KeyBase64)
	var command app.Suggestion
	switch {
	case isOnlyForSenders(purpose):
		command = c.Suggest("delete", entry.Table, string(key))
	case !entry.Expires.IsZero():
		command = c.Suggest("put", entry.Table, string(key), successorPlaceholder).With("--expires", entry.Expires.Format(time.RFC3339))
	case purpose.ValidatesRecipients:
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

// isOnlyForSenders reports whether a table only decides who sends as whom, so that no incoming mail depends on it.
func isOnlyForSenders(purpose api.TablePurpose) bool {
	for _, parameter := range purpose.UsedBy {
		if !slices.Contains([]string{"smtpd_sender_login_maps", "sender_canonical_maps", "smtp_generic_maps"}, parameter) {
			return false
		}
	}
	return len(purpose.UsedBy) > 0
}
