package validation

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/spelling"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk"
	"postraft/ops/internal/feature/helpdesk/domains"
	"postraft/ops/internal/feature/helpdesk/listing"
	"postraft/ops/internal/postfix/nearmiss"
	"postraft/ops/internal/service"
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
)

// A target is an address to which a changed entry newly sends mail.
type target struct {
	entry   api.Place
	address string
}

// addTargets records those addresses of an entry that are not in the domain of its key.
func (v *findings) addTargets(entry api.Place, addresses []string) {
	for _, address := range addresses {
		if domain := mailaddr.Domain(address); domain != "" && domain != mailaddr.Domain(entry.Key) {
			v.targets = append(v.targets, target{entry: entry, address: address})
		}
	}
}

// addNearMisses adds a flaw for each recorded target whose domain looks like a mistyped hosted one.
func (v *findings) addNearMisses(ctx context.Context, desk *helpdesk.Desk) {
	if len(v.targets) == 0 {
		return
	}
	// The error only says that this node has no tables yet, and then there is nothing to compare with.
	_ = desk.WithDomains(ctx, func(site domains.Site) error {
		finder := newDomainFinder(site, v.targets)
		meant := map[string]string{}
		for _, to := range v.targets {
			typed := mailaddr.Domain(to.address)
			if _, isKnown := meant[typed]; !isKnown && len(meant) < maxSuspectedDomains {
				meant[typed] = finder.meantBy(typed)
				if meant[typed] != "" && sendsMailTo(desk.Node(), v.before, append(site.AddressTables(), to.entry.Table), typed) {
					meant[typed] = ""
				}
			}
			if meant[typed] != "" {
				v.addFlaw(newNearMissFlaw(to, meant[typed]))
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

func newNearMissFlaw(to target, hosted string) service.Flaw {
	suggestion := strings.TrimSuffix(to.address, mailaddr.Domain(to.address)) + hosted
	complaint := "is not in one of your domains, so its mail leaves the site; did you mean " + suggestion + "?"
	return service.Flaw{
		Place:      to.entry,
		Text:       to.address,
		Complaint:  complaint,
		Suggestion: suggestion,
	}
}

// A domainFinder knows the domains that a site may host.
type domainFinder struct {
	site        domains.Site
	candidates  []string // sorted; from main.cf, from the changed keys, and from the first keys of each table
	largeTables []string // the tables of domains that have further keys
}

func newDomainFinder(site domains.Site, targets []target) *domainFinder {
	finder := &domainFinder{site: site}
	names := map[string]bool{}
	for _, name := range slices.Concat(site.Configured, site.Granted) {
		names[name] = true
	}
	for _, to := range targets {
		names[mailaddr.Domain(to.entry.Key)] = true
	}
	domainTables := site.DomainTables()
	for _, table := range domainTables {
		if isComplete := addDomainsOfKeys(names, site.Entries(table)); !isComplete {
			finder.largeTables = append(finder.largeTables, table)
		}
	}
	// The addresses reveal the domains that a file or a database lists.
	for _, table := range site.AddressTables() {
		if !slices.Contains(domainTables, table) {
			addDomainsOfKeys(names, site.Entries(table))
		}
	}
	finder.candidates = slices.Sorted(maps.Keys(names))
	return finder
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

// meantBy returns the hosted domain of which a foreign one is a near miss, or "".
func (f *domainFinder) meantBy(typed string) string {
	for _, hosted := range slices.Concat(nearmiss.Among(typed, f.candidates), f.nearMissesInLargeTables(typed)) {
		if f.isForeign(typed) && f.site.Classify(hosted) != domains.Foreign {
			return hosted
		}
	}
	return ""
}

// nearMissesInLargeTables looks up each name that could have been meant, which is cheaper than reading such a table.
func (f *domainFinder) nearMissesInLargeTables(typed string) []string {
	var listed []string
	for _, table := range f.largeTables {
		for name := range spelling.Variants(typed) {
			if f.site.Item(table, []byte(name)).Current().Value != nil {
				listed = append(listed, name)
			}
		}
	}
	return nearmiss.Among(typed, listed)
}

// isForeign reports whether a domain is not hosted. If its class cannot be read, a domain with entries counts as hosted.
func (f *domainFinder) isForeign(domain string) bool {
	class := f.site.Classify(domain)
	return class == domains.Foreign || class == domains.Unknown && !slices.Contains(f.candidates, domain)
}
