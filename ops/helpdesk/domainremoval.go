package helpdesk

// This file plans the removal of a mail domain: the entries to delete, and the tokens that lose their right to it.

import (
	"context"
	"slices"

	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A DomainRemoval is what removing a domain takes: Batch with its edits, and then EndDelegations if it has delegates. That order keeps
// the tokens if the edits fail.
type DomainRemoval struct {
	Edits       []tables.Edit
	Delegates   []service.Delegate
	Staying     []domains.Share // in the tables that the caller cannot change
	StaysHosted bool            // see domains.Site.StaysHosted
}

// PlanDomainRemoval returns the removal of a domain in each of its spellings.
func (d *Desk) PlanDomainRemoval(ctx context.Context, name string) (DomainRemoval, error) {
	var removal DomainRemoval
	spellings := domains.Spellings(name)
	err := d.WithDomains(ctx, func(site domains.Site) error {
		for _, spelling := range spellings {
			readOnly := slices.DeleteFunc(site.Shares(spelling), func(share domains.Share) bool { return share.Writable })
			removal.Staying = append(removal.Staying, readOnly...)
			removal.StaysHosted = removal.StaysHosted || site.StaysHosted(spelling)
		}
		var err error
		removal.Edits, err = site.Removal(name)
		return err
	})
	if err != nil {
		return DomainRemoval{}, err
	}
	// A delegate who can only empty the domain has no say about its other delegates.
	if !removal.StaysHosted || !d.rights.HasDomains() {
		removal.Delegates, err = d.Delegates(spellings)
		if err != nil {
			return DomainRemoval{}, err
		}
	}
	if len(removal.Edits) == 0 && !slices.ContainsFunc(removal.Delegates, func(delegate service.Delegate) bool { return delegate.CanEnd }) {
		return DomainRemoval{}, api.Errorf(api.NotFound, "no table that you may change has entries for %s", name)
	}
	return removal, nil
}
