package validation

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/spelling"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/postfix/nearmiss"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// An alias to bob@exmaple.com is valid, and no trace finds fault with it: Postfix sends the mail to whoever owns that domain. This file
// finds the targets of a change whose domain is a near miss of a hosted one, and adds them to its flaws. A partner may have such a
// domain, so one that another entry already names is accepted.
//
// It runs for every write, so it must not read whole tables. It collects candidates cheaply, and asks Postfix's configuration about the
// two domains only once it has found a resemblance.

const (
	// sampledKeys is how many keys of each table are read for their domains.
	sampledKeys = 1000

	// maxSuspectedDomains limits the distinct domains of one change that are compared with the hosted ones.
	maxSuspectedDomains = 1000

	// maxTargets is how many targets are remembered before only the first of each further domain is.
	maxTargets = 10_000
)

// A target is an address to which a changed entry newly sends mail.
type target struct {
	entry   api.Place
	address string
}

// A targetSample has some targets of a change. An import can have millions, and a commit consumes its entries before they are compared.
// The size of the sample is limited, but it has a target in each domain that will be compared.
type targetSample struct {
	targets []target
	domains map[string]bool // those of the targets
}

// add records those addresses of an entry that are not in the domain of its key.
func (s *targetSample) add(entry api.Place, addresses []string) {
	for _, address := range addresses {
		domain := mailaddr.Domain(address)
		if domain == "" || domain == mailaddr.Domain(entry.Key) || !s.hasRoomFor(domain) {
			continue
		}
		if s.domains == nil {
			s.domains = map[string]bool{}
		}
		// The address is a part of the entry's value, and would keep all of that in memory.
		address = strings.Clone(address)
		s.targets = append(s.targets, target{entry: entry, address: address})
		s.domains[mailaddr.Domain(address)] = true
	}
}

func (s *targetSample) hasRoomFor(domain string) bool {
	if s.domains[domain] {
		return len(s.targets) < maxTargets
	}
	return len(s.domains) < maxSuspectedDomains
}

// addNearMisses adds a flaw for each recorded target whose domain looks like a mistyped hosted one.
func (v *findings) addNearMisses(ctx context.Context, desk *helpdesk.Desk) {
	if len(v.sample.targets) == 0 {
		return
	}
	// The error only says that this node has no tables yet, and then there is nothing to compare with.
	_ = desk.WithDomains(ctx, func(site domains.Site) error {
		search := v.newSearch(desk.Node(), site)
		for _, to := range v.sample.targets {
			if suggestion := search.Suggest(to.address); suggestion != "" {
				v.addFlaw(service.Flaw{
					Place:      to.entry,
					Text:       to.address,
					Complaint:  "is not in one of your domains, so its mail leaves the site; did you mean " + suggestion + "?",
					Suggestion: suggestion,
				})
			}
		}
		return nil
	})
}

// sendsMailTo reports whether one of the caller's entries in some tables has a recipient in a domain. Somebody has then accepted that domain.
func sendsMailTo(node tables.Node, state *fsm.State, names []string, domain string) bool {
	isInDomain := func(recipient string) bool { return mailaddr.Domain(recipient) == domain }
	for _, name := range names {
		table, exists := state.Table(name)
		if !exists {
			continue
		}
		for _, item := range listing.Select(node, name, table, listing.Filter{Text: "@" + domain}).Items() {
			values := strings.ToLower(string(item.Permanent.Value) + " " + string(item.Temporary.Value))
			if slices.ContainsFunc(dict.BareRecipients(values), isInDomain) {
				return true
			}
		}
	}
	return false
}

func (v *findings) newSearch(node tables.Node, site domains.Site) *nearmiss.Search {
	sampled, largeTables := sampleDomains(site, v.sample.targets)
	aliasTables := site.AddressTables()
	for _, to := range v.sample.targets {
		if !slices.Contains(aliasTables, to.entry.Table) {
			aliasTables = append(aliasTables, to.entry.Table)
		}
	}
	return &nearmiss.Search{
		Candidates: func(typed string) []string {
			return slices.Concat(sampled, listedVariants(site, largeTables, typed))
		},
		IsMistake: func(typed, candidate string) bool {
			// If its class cannot be read, a domain with entries counts as hosted.
			class := site.Classify(typed)
			isForeign := class == domains.Foreign || class == domains.Unknown && !slices.Contains(sampled, typed)
			return isForeign && site.Classify(candidate) != domains.Foreign && !sendsMailTo(node, v.before, aliasTables, typed)
		},
		MaxDomains: maxSuspectedDomains,
	}
}

// sampleDomains returns the domains from main.cf, from the changed keys, and from the first keys of each table. It also returns the
// tables of domains that have further keys.
func sampleDomains(site domains.Site, targets []target) (sampled, largeTables []string) {
	names := map[string]bool{}
	for _, name := range site.Granted {
		names[name] = true
	}
	for _, to := range targets {
		names[mailaddr.Domain(to.entry.Key)] = true
	}
	domainTables := site.DomainTables()
	for _, table := range domainTables {
		if isComplete := addDomainsOfKeys(names, site.Entries(table)); !isComplete {
			largeTables = append(largeTables, table)
		}
	}
	// The addresses reveal the domains that a file or a database lists.
	for _, table := range site.AddressTables() {
		if !slices.Contains(domainTables, table) {
			addDomainsOfKeys(names, site.Entries(table))
		}
	}
	// A list file can have a thousand domains, which are too many to sort for each write.
	return slices.Concat(site.Configured, slices.Sorted(maps.Keys(names))), largeTables
}

// addDomainsOfKeys adds the domains of the first keys of a table to a set, and reports whether those were all keys.
func addDomainsOfKeys(names map[string]bool, entries iter.Seq2[[]byte, []byte]) (isComplete bool) {
	read := 0
	for key := range entries {
		if read == sampledKeys {
			return false
		}
		read++
		// The lookup needs no allocation, unlike the assignment, and most keys repeat a domain.
		if name := mailaddr.KeyDomain(key); !names[string(name)] {
			names[string(name)] = true
		}
	}
	return true
}

// listedVariants looks up each name that could have been meant, which is cheaper than reading a large table.
func listedVariants(site domains.Site, largeTables []string, typed string) []string {
	var listed []string
	for _, table := range largeTables {
		for name := range spelling.Variants(typed) {
			if site.Item(table, []byte(name)).Current().Value != nil {
				listed = append(listed, name)
			}
		}
	}
	return listed
}
