package review

// This file warns of a change that deletes all recipients of a domain that is still hosted, as an incomplete export does. The warning never
// refuses the change, because an operator who retires a domain deletes its recipients first.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/check"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// maxEmptiedDomains is how many domains the warning lists.
const maxEmptiedDomains = 20

// findEmptiedDomains returns the sorted domains that a proposed change leaves without recipients. The search has its own time limit for
// the tables of the relays, so that a hanging database cannot make the change fail.
func (c *Change) findEmptiedDomains(ctx context.Context, view *site.View, proposed *draft) []string {
	mayDeleteRecipients := func(table *tables.TableChange) bool {
		uses := view.Uses(table.Name)
		return len(uses) > 0 && mayDeleteEntries(table) && catalog.ValidatesRecipients(uses...)
	}
	if !slices.ContainsFunc(proposed.examined, mayDeleteRecipients) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, editBudget))
	defer cancel()
	relays := c.viewer.open(ctx, view)
	defer relays.close()
	return check.EmptiedDomains(ctx, relays.Site, proposed.immediateChange())
}

// mayDeleteEntries reports whether a change deletes an entry of an existing table, or replaces that table as a whole.
func mayDeleteEntries(table *tables.TableChange) bool {
	if table.Creates {
		return false
	}
	isDeletion := func(change fsm.Change) bool { return change.New == nil }
	return table.Structural || changeset.HasAny(changeset.Filter(table.PeekChanges(), isDeletion))
}

// emptiedDomainsNotice returns the warning, which is the same for a dry run and for a committed change.
func emptiedDomainsNotice(domains []string) string {
	if len(domains) == 1 {
		return fmt.Sprintf("this change deletes the last recipients of %s, which is still hosted, so Postfix rejects their mail; "+
			"add them again, or remove the domain too", domains[0])
	}
	return fmt.Sprintf("this change deletes the last recipients of %s, which are still hosted, so Postfix rejects their mail; "+
		"add them again, or remove the domains too", listEmptiedDomains(domains))
}

func listEmptiedDomains(domains []string) string {
	if len(domains) <= maxEmptiedDomains {
		return strings.Join(domains, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(domains[:maxEmptiedDomains], ", "), len(domains)-maxEmptiedDomains)
}
