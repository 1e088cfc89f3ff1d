package review

// This file warns of a change that stops the site's own users from sending, such as "example.com REJECT" in a sender access table. The
// warning never refuses the change, because the operator may intend to suspend the domain.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/check"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
)

// maxNamedDomains is how many blocked domains the warning lists.
const maxNamedDomains = 3

// blockedSenders maps each hosted domain whose users can no longer send mail to the names of the relays (mail hosts) that stop them.
type blockedSenders map[string][]string

// findBlockedSenders simulates mail from the site's own users before and after a proposed change. It returns nil unless the change writes
// to a sender access table. The simulation has its own time limit, so that a hanging database cannot make the change fail.
func (c *Change) findBlockedSenders(ctx context.Context, view *site.View, proposed *draft) blockedSenders {
	if !includesSenderTable(proposed.examined, view) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, editBudget))
	defer cancel()
	simulator := c.viewer.open(ctx, view)
	defer simulator.close()
	return check.BlockedSenders(ctx, simulator.Site, proposed.immediateChange())
}

// includesSenderTable reports whether Postfix looks up sender addresses in any of the changed tables.
func includesSenderTable(changed []*tables.TableChange, view *site.View) bool {
	hasSenderKeys := func(use catalog.Use) bool { return catalog.Of(use).Keys == catalog.SenderKeys }
	return slices.ContainsFunc(changed, func(table *tables.TableChange) bool {
		return slices.ContainsFunc(view.Uses(table.Name), hasSenderKeys)
	})
}

func (b blockedSenders) domains() []string {
	return slices.Sorted(maps.Keys(b))
}

// relayNames returns the sorted names of the relays that block any domain.
func (b blockedSenders) relayNames() []string {
	var names []string
	for _, relays := range b {
		names = append(names, relays...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// notice returns the warning, which is the same for a dry run and for a committed change.
func (b blockedSenders) notice(view *site.View) string {
	domains := b.domains()
	named := strings.Join(domains[:min(len(domains), maxNamedDomains)], ", ")
	if len(domains) > maxNamedDomains {
		named += " and other domains"
	}
	return fmt.Sprintf("this change blocks your own users in %s: Postfix stops their mail even after a login or from mynetworks%s; "+
		"to block only forged senders, use a table that follows permit_mynetworks and permit_sasl_authenticated",
		named, onRelays(b.relayNames(), view))
}
