package tablecmd

// An import deletes or reverts whatever others have changed since the last one, unless its file has those changes too. Such changes are
// called drift. A person at a terminal is asked first:
//
//	The import deletes or reverts 1 change that others have made since the last import:
//	  jobs@example.com was added by mx2 (ann) in change 61 (...): the table has ann@example.net, the file has none
//	Import anyway? Type yes:
//
// A nightly job must not stop because somebody has written, so without a terminal the import goes ahead, and warns of each entry.

import (
	"cmp"
	"context"
	"errors"
	"reflect"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// confirmDrift asks a person before the import reverts the changes of others. It returns the changes that the person has agreed to revert,
// or nil if there was no question.
func (c *importCommand) confirmDrift(ctx context.Context, name string, content dict.Content) (*tables.Drift, error) {
	if !c.IsInteractive() || c.options.Force || c.options.DryRun {
		return nil, nil
	}
	// Somebody may write while the question waits for its answer, so each answer is followed by another dry run.
	var confirmed *tables.Drift
	for {
		drift, err := c.previewDrift(ctx, name, content)
		if err != nil {
			return nil, err
		}
		if isConfirmed(drift, confirmed) {
			return confirmed, nil
		}
		if err := c.askAboutDrift(*drift); err != nil {
			return nil, err
		}
		confirmed = drift
	}
}

// isConfirmed reports whether there is no drift, or exactly the confirmed one.
func isConfirmed(drift, confirmed *tables.Drift) bool {
	return drift == nil || reflect.DeepEqual(drift, confirmed)
}

// previewDrift returns the drift that a dry run finds. It returns nil if the import will be refused anyway.
func (c *importCommand) previewDrift(ctx context.Context, name string, content dict.Content) (*tables.Drift, error) {
	agent := c.Client()
	agent.Warn = nil // The import itself prints the same warnings.

	// A dry run of a large file takes long, and finds nothing for a new table. It is needed even if the last change looks like an import,
	// because the history shows a merge as one too, and an apply may have kept older changes.
	if _, err := agent.Table(ctx, name); api.HasKind(err, api.NotFound) {
		return nil, nil
	}

	options := c.options
	options.DryRun = true
	trial, _, err := c.send(ctx, agent, name, options, content)
	if api.HasKind(err, api.Full) {
		return nil, nil // The import may still fit, because unlike a dry run it can evict old versions of the table.
	}
	if err != nil || trial.Refused != "" {
		return nil, err
	}
	return trial.Drift, nil
}

// askAboutDrift lists the changes of others, and returns an error unless the person agrees to revert them.
func (c *importCommand) askAboutDrift(drift tables.Drift) error {
	c.PrintWrappedf("The import deletes or reverts %s that others have made since the last import:", plural.Count(drift.Len(), "change", "changes"))
	for _, reversal := range drift.Reverts {
		c.PrintItem("  ", describeReversal(c.Screen, reversal))
	}
	if drift.MoreReverts > 0 {
		c.Printf("  and %d more", drift.MoreReverts)
	}
	err := c.Confirm("Import anyway?")
	if errors.Is(err, screen.ErrDeclined) {
		return api.Errorf(api.Refused, "the import was not confirmed").WithCause(`the import was not confirmed with "yes"`).
			AdviseUnchanged("copy their changes into the file, or revert them with --force")
	}
	return err
}

// warnOfDrift names the changes of others that an import has reverted, or that its dry run would revert. It leaves out the values of
// entries, because cron mails the warnings, and a table may hold passwords.
func (c *importCommand) warnOfDrift(result tables.ImportResult) {
	for _, reversal := range result.Drift.Reverts {
		subject := screen.FormatField([]byte(reversal.Key))
		if reversal.Key == "" {
			subject = "the rule " + describe.ValueOr(cmp.Or(reversal.Now, reversal.File), "")
		}
		author := "somebody"
		if reversal.Index != 0 {
			author = describe.Author(reversal.Node, cmp.Or(reversal.Token, reversal.User))
		}
		c.Warnf("%s: the import %s %s, which %s has changed since the last import", result.Table, effectOf(reversal), subject, author)
	}
	if result.Drift.MoreReverts > 0 {
		c.Warnf("and %d more changes of others", result.Drift.MoreReverts)
	}
}

// effectOf returns the verb for what an import does to an entry that somebody else has changed.
func effectOf(reversal tables.Reversal) string {
	switch {
	case reversal.File == nil:
		return "deletes"
	case reversal.Now == nil:
		return "restores"
	default:
		return "overwrites"
	}
}
