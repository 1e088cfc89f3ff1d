package review

// This file warns of a change that keeps the site's own users from sending, such as "example.com REJECT" in a table of senders. The warning
// is a notice, which never refuses the change, because a site may mean to suspend a domain.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/relays/site"
	"postraft/ops/tables"
)

// maxNamedDomains is how many blocked domains the notice names.
const maxNamedDomains = 3

// blockedSenders has the hosted domains whose users can no longer send mail, each with the relays that stop them.
type blockedSenders map[string][]string

// findBlockedSenders traces the site's own senders through a change, if that concerns a table of senders. It has a time limit of its own,
// so that a database which hangs cannot make the change fail.
func (c *Change) findBlockedSenders(ctx context.Context, view *site.View, d *draft) blockedSenders {
	isForSenders := func(use catalog.Use) bool { return catalog.Of(use).Keys == catalog.SenderKeys }
	listsSenders := func(table *tables.TableChange) bool { return slices.ContainsFunc(view.Uses(table.Name), isForSenders) }
	if !slices.ContainsFunc(d.examined, listsSenders) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, editBudget))
	defer cancel()
	relays := c.viewer.open(ctx, view)
	defer relays.close()
	return relays.BlockedSenders(ctx, d.immediateChange())
}

func (b blockedSenders) domains() []string {
	return slices.Sorted(maps.Keys(b))
}

// notice returns the warning, which is the same for a dry run and for a committed change.
func (b blockedSenders) notice(view *site.View) string {
	domains := b.domains()
	named := strings.Join(domains[:min(len(domains), maxNamedDomains)], ", ")
	if len(domains) > maxNamedDomains {
		named += " and other domains"
	}
	relays := slices.Concat(slices.Collect(maps.Values(b))...)
	slices.Sort(relays)
	return fmt.Sprintf("this change blocks your own users in %s: Postfix stops their mail even after a login or from mynetworks%s; "+
		"to block only forged senders, use a table that follows permit_mynetworks and permit_sasl_authenticated",
		named, onRelays(slices.Compact(relays), view))
}
