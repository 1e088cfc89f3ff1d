package helpdesk

import (
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
)

// A people.Directory searches the hash tables that the caller may read. All other tables are "outside": files, SQL, LDAP, pattern tables
// and raft tables that are hidden from the caller. Postfix can only look keys up in them, so this file supplies the keys that are worth
// trying. It gets them from the relay, which lists its world-readable files.

// connectOutsideTables sets the fields of a directory that list outside tables. No file is read until they are called.
func (d *Desk) connectOutsideTables(directory *people.Directory, relay *hostingRelay) {
	localAliases := relay.outsideTables(directory, "alias_maps")
	aliases := relay.outsideTables(directory, domains.AliasMaps, "canonical_maps", "recipient_canonical_maps")
	mailboxes := relay.outsideTables(directory, domains.RelayRecipientMaps, "virtual_mailbox_maps")
	mailboxes = slices.DeleteFunc(mailboxes, func(table string) bool { return slices.Contains(aliases, table) })

	if d.rights.IsRestricted() {
		// Such a caller may not see the keys, and only learns that some are missing.
		directory.OutsideMailboxes = func() people.Listing { return people.Listing{IsPartial: len(mailboxes) > 0} }
		directory.HasClosedAliases = len(aliases) > 0
		return
	}
	directory.OutsideMailboxes = sync.OnceValue(func() people.Listing { return relay.list(mailboxes) })
	if len(localAliases)+len(aliases) == 0 {
		return
	}
	directory.OutsideAliases = sync.OnceValue(func() people.Listing {
		local := relay.listLocalAliases(localAliases, directory.LocalDomain)
		others := relay.list(aliases)
		isPartial := local.IsPartial || others.IsPartial || slices.ContainsFunc(aliases, hasRules)
		return people.Listing{Keys: slices.Concat(local.Keys, others.Keys), IsPartial: isPartial}
	})
}

// hasRules reports whether a table of main.cf is a pattern table. Its listing is empty, although its rules can define lists.
func hasRules(table string) bool {
	typ, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	return dict.IsPattern(typ)
}

// outsideTables returns those tables of some parameters that a directory cannot search.
func (r *hostingRelay) outsideTables(directory *people.Directory, parameters ...string) []string {
	var outside []string
	for _, parameter := range parameters {
		for _, table := range dict.Words(r.Config.Value(parameter)) {
			if _, isSearchable := directory.Uses[r.RaftTableBehind(table)]; !isSearchable {
				outside = append(outside, table)
			}
		}
	}
	return outside
}

func (r *hostingRelay) list(tables []string) people.Listing {
	var all people.Listing
	for _, table := range tables {
		keys, err := r.reader.Keys(table)
		if err != nil {
			all.IsPartial = true
		}
		all.Keys = append(all.Keys, keys...)
	}
	return all
}

// listLocalAliases returns the names in tables of alias_maps as addresses in a local domain. Without such a domain, no mail reaches them.
func (r *hostingRelay) listLocalAliases(tables []string, localDomain string) people.Listing {
	if localDomain == "" {
		return people.Listing{}
	}
	names := r.list(tables)
	// Nearly every host has these two, so they are tried even if no table can be listed.
	names.Keys = append(names.Keys, "root", "postmaster")
	for i, name := range names.Keys {
		if !strings.Contains(name, "@") {
			names.Keys[i] = name + "@" + localDomain
		}
	}
	return names
}
