package engine

// This file answers two questions about a change whose answers are not problems, and so never refuse it: whether it blocks the site's own
// senders, and which addresses show the effect of a new next hop. Each is asked separately from a review, so that it cannot use up the
// time of one.

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
)

// maxReroutedDomains is for how many entries of a transport table an address is sought.
const maxReroutedDomains = 10

// BlockedSenders returns the hosted domains whose users can no longer send mail after a change, each with the relays that stop them.
func BlockedSenders(ctx context.Context, site *model.Site, change Change) map[string][]string {
	relays := map[string][]string{}
	for c := range checkersFor(ctx, site, change) {
		var candidates []string
		for _, table := range c.changedTables(change, func(u model.Use) bool { return u.Keys == catalog.SenderKeys }) {
			candidates = append(candidates, c.services.ConcernedSenderDomains(table, change.Entries[table])...)
		}
		if len(candidates) == 0 {
			continue
		}
		slices.Sort(candidates)
		for _, domain := range c.services.BlockedSenderDomains(slices.Compact(candidates)) {
			relays[domain] = append(relays[domain], c.Nodes()...)
		}
	}
	return relays
}

// ReroutedAddresses returns a few existing addresses whose mail takes another way, because a change alters the transport of their domain.
func ReroutedAddresses(ctx context.Context, site *model.Site, change Change) []string {
	var addresses []string
	for c := range checkersFor(ctx, site, change) {
		var entries []model.Entry
		for _, table := range c.changedTables(change, func(u model.Use) bool { return u.Role == catalog.Transport }) {
			entries = append(entries, c.domainRoutes(table, change.Entries[table])...)
		}
		addresses = append(addresses, c.effects.ReroutedAddresses(entries)...)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// checkersFor yields a checker for each instance. What they report is discarded.
func checkersFor(ctx context.Context, site *model.Site, change Change) iter.Seq[*checker] {
	return func(yield func(*checker) bool) {
		for _, inst := range site.Instances {
			found := findings.NewCollector(site, maxChangeProblems)
			if !yield(newChecker(pass.New(ctx, inst, found, change.Before, change.After))) {
				return
			}
		}
	}
}

// changedTables returns the sorted tables of a change that have some use in this instance, and still exist afterwards.
func (c *checker) changedTables(change Change, isWanted func(model.Use) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(change.Entries)), func(table string) bool {
		return !slices.ContainsFunc(c.Uses[table], isWanted) || c.After(table) == nil
	})
}

// domainRoutes returns the first changed entries of a transport table that are not for a single address. For a pattern table, it returns
// one entry without a key.
func (c *checker) domainRoutes(table string, changes iter.Seq[fsm.Change]) []model.Entry {
	if dict.IsPattern(c.After(table).Type) {
		return []model.Entry{{Table: table}}
	}
	var entries []model.Entry
	for change := range changes {
		if e := model.EntryOf(table, change); !strings.Contains(e.Key, "@") {
			entries = append(entries, e)
		}
		if len(entries) == maxReroutedDomains {
			break
		}
	}
	return entries
}
