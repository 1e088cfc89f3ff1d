package people

// A token that is limited to example.com can neither see nor copy the rule for board@old.example, which is the twin of board@example.com
// in an alias domain. If it renames the list to heads@, strangers can write to heads@old.example. UnprotectedTwins finds that with the
// rights of an operator, and tells the token no more than which of its own addresses is concerned.

import (
	"context"
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// UnprotectedTwins returns a surprise for each address in some granted domains whose twin in another domain a change opens to strangers.
// The Directory must be unrestricted. The result names nothing outside the granted domains.
func (d *Directory) UnprotectedTwins(ctx context.Context, draft Draft, intent Intent, granted []string) []Surprise {
	isElsewhere := func(address string) bool { return !slices.Contains(granted, mailaddr.Domain(address)) }
	hasAliasElsewhere := func(domain string) bool { return slices.ContainsFunc(d.allAliasDomainForms("@"+domain), isElsewhere) }
	d.outsideAliases() // This also finds the alias domains in those tables.
	if !slices.ContainsFunc(granted, hasAliasElsewhere) {
		return nil
	}

	var addresses []string
	for _, surprise := range d.Outlook(ctx, draft, intent).Surprises {
		twin := surprise.Effect.Address
		if surprise.Caution != api.Unprotected || !isElsewhere(twin) {
			continue
		}
		for _, domain := range granted {
			own := mailaddr.LocalPart(twin) + "@" + domain
			if slices.Contains(d.allAliasDomainForms(own), twin) {
				addresses = append(addresses, own)
			}
		}
	}
	var surprises []Surprise
	for _, address := range distinct(addresses) {
		surprises = append(surprises, surpriseAbout(UnprotectedElsewhere, address))
	}
	return surprises
}
