package people

// This file warns the administrator of one domain of a side effect in another domain, which that administrator cannot see.
//
// Suppose that old.example is an alias domain of example.com, so that board@old.example reaches the list board@example.com. The two
// addresses are called twins. Each has an access rule that keeps strangers from writing to the list. A token for example.com renames the
// list to heads@. That moves the rule in its own domain, but not the one in old.example, so strangers can write to heads@old.example.
//
// Invariant: the warning names only addresses in the token's own domains, here heads@example.com.

import (
	"context"
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// UnprotectedTwins previews a change, and returns a warning for each address in ownDomains whose twin would accept mail from strangers.
// The Directory must see all domains.
func (d *Directory) UnprotectedTwins(ctx context.Context, draft Draft, intent Intent, ownDomains []string) []Surprise {
	if !d.hasForeignAliasDomain(ownDomains) {
		return nil // There are no such twins, so the costly preview is not needed.
	}

	var ownAddresses []string
	for _, warning := range d.Outlook(ctx, draft, intent).Surprises {
		address := warning.Effect.Address
		if warning.Caution == api.Unprotected && isForeignTo(ownDomains, address) {
			ownAddresses = append(ownAddresses, d.twinsIn(ownDomains, address)...)
		}
	}

	var warnings []Surprise
	for _, address := range distinct(ownAddresses) {
		warnings = append(warnings, surpriseAbout(UnprotectedElsewhere, address))
	}
	return warnings
}

// hasForeignAliasDomain reports whether one of the domains has an alias domain that is not among them.
func (d *Directory) hasForeignAliasDomain(domains []string) bool {
	d.outsideAliases() // This call loads the remaining alias tables, which can define alias domains too.
	for _, domain := range domains {
		for _, catchAll := range d.allAliasDomainForms("@" + domain) {
			if isForeignTo(domains, catchAll) {
				return true
			}
		}
	}
	return false
}

// twinsIn returns the addresses in some domains that have the given twin.
func (d *Directory) twinsIn(domains []string, twin string) []string {
	var addresses []string
	for _, domain := range domains {
		address := mailaddr.LocalPart(twin) + "@" + domain
		if slices.Contains(d.allAliasDomainForms(address), twin) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// isForeignTo reports whether an address is in none of the domains.
func isForeignTo(domains []string, address string) bool {
	return !slices.Contains(domains, mailaddr.Domain(address))
}
