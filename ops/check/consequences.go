package check

// This file reports two side effects of a change to the tables:
//
//   - BlockedSenders: "example.com REJECT" in a sender access table may stop the site's own users from sending.
//   - ReroutedAddresses: "example.com smtp:[backend]" in a transport table sends the domain's mail to another host.
//
// The operator may intend either effect, so neither is a reason to refuse the change. Both functions run apart from the review that can
// refuse a change, so that they do not use up its time limit.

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
	"postraft/ops/postfix/catalog"
)

// maxReroutedDomains is how many changed entries of each transport table get an example address.
const maxReroutedDomains = 10

// BlockedSenders returns the hosted domains whose users can no longer send mail after a change. It maps each domain to the names of the
// nodes that stop its mail.
func BlockedSenders(ctx context.Context, site *model.Site, change Change) map[string][]string {
	nodesByDomain := map[string][]string{}
	for instance := range instanceCheckers(ctx, site, change) {
		for _, domain := range instance.blockedSenderDomains(change) {
			nodesByDomain[domain] = append(nodesByDomain[domain], instance.Nodes()...)
		}
	}
	return nodesByDomain
}

// blockedSenderDomains returns the hosted domains whose users can no longer send mail through one instance.
func (c *checker) blockedSenderDomains(change Change) []string {
	var candidates []string
	for _, table := range c.changedTables(change, isLookedUpBySender) {
		candidates = append(candidates, c.services.AffectedSenderDomains(table, change.Entries[table])...)
	}
	if len(candidates) == 0 {
		return nil
	}
	slices.Sort(candidates)
	return c.services.BlockedSenderDomains(slices.Compact(candidates))
}

// ReroutedAddresses returns sorted examples of existing addresses whose mail takes another route after a change to a transport table.
func ReroutedAddresses(ctx context.Context, site *model.Site, change Change) []string {
	var addresses []string
	for instance := range instanceCheckers(ctx, site, change) {
		var entries []model.Entry
		for _, table := range instance.changedTables(change, isTransportMap) {
			entries = append(entries, instance.changedDomainEntries(table, change.Entries[table])...)
		}
		addresses = append(addresses, instance.effects.ReroutedAddresses(entries)...)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// instanceCheckers yields a checker for each Postfix instance. A checker simulates its instance with the tables before and after the change.
func instanceCheckers(ctx context.Context, site *model.Site, change Change) iter.Seq[*checker] {
	return func(yield func(*checker) bool) {
		for _, instance := range site.Instances {
			// A pass, which is the state of one check of one instance, needs a collector for problems. Nothing here reads them.
			ignoredProblems := findings.NewCollector(site, maxChangeProblems)
			state := pass.New(ctx, instance, ignoredProblems, change.Before, change.After)
			if !yield(newChecker(state)) {
				return
			}
		}
	}
}

// changedTables returns the sorted names of the changed tables for which the instance has a wanted use. Dropped tables are omitted.
func (c *checker) changedTables(change Change, isWantedUse func(model.Use) bool) []string {
	var tables []string
	for _, table := range slices.Sorted(maps.Keys(change.Entries)) {
		if slices.ContainsFunc(c.Uses[table], isWantedUse) && c.After(table) != nil {
			tables = append(tables, table)
		}
	}
	return tables
}

func isLookedUpBySender(use model.Use) bool {
	return use.Keys == catalog.SenderKeys
}

func isTransportMap(use model.Use) bool {
	return use.Role == catalog.Transport
}

// changedDomainEntries returns up to maxReroutedDomains changed entries of a transport table that apply to whole domains: "example.com",
// but not "ann@example.com".
func (c *checker) changedDomainEntries(table string, changes iter.Seq[fsm.Change]) []model.Entry {
	if dict.IsPattern(c.After(table).Type) {
		// A regular expression may match any domain. Package effects takes an entry without a key to mean all rules of the table.
		allRules := model.Entry{Table: table}
		return []model.Entry{allRules}
	}
	var entries []model.Entry
	for change := range changes {
		entry := model.EntryOf(table, change)
		if !strings.Contains(entry.Key, "@") {
			entries = append(entries, entry)
		}
		if len(entries) == maxReroutedDomains {
			break
		}
	}
	return entries
}
