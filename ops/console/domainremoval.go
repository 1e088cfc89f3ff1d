package console

import (
	"context"
	"fmt"
	"net/url"

	"postraft/ops/console/wording"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
)

// domainRemovalPage previews the removal of a domain with all of its entries, which also ends the rights of its delegates.
type domainRemovalPage struct {
	batchPreview
	helpdesk.DomainRemoval
	Name string
}

func (*domainRemovalPage) template() string { return "domain-removal" }
func (p *domainRemovalPage) title() string  { return "Remove " + p.Name + "?" }

// removeDomain previews or makes the removal of the domain in the parameter "name".
func removeDomain(r *request) (response, error) {
	name, err := domainField(r, "name")
	if err != nil {
		return response{}, err
	}
	return previewOrCommit(r, &domainRemovalPage{Name: name})
}

func (p *domainRemovalPage) preview(r *request) (*review, error) {
	*p = domainRemovalPage{Name: p.Name}
	var err error
	p.DomainRemoval, err = r.desk().PlanDomainRemoval(r.Context(), p.Name)
	if err != nil {
		return nil, err
	}
	current, err := p.previewPlan(r, people.Plan{Edits: p.Edits, Intent: people.Intent{RemovedDomain: p.Name}}, p.Name)
	if err != nil {
		return nil, err
	}
	for _, staying := range p.Staying {
		entries := wording.Count(staying.Entries, "entry stays", "entries stay")
		p.Remarks = append(p.Remarks, entries+" in "+staying.Table+", which you cannot change here.")
	}
	p.warnOfDelegates()
	return current, nil
}

// warnOfDelegates says what becomes of each token, and makes that a part of what the person confirms.
func (p *domainRemovalPage) warnOfDelegates() {
	ending := &warning{
		Field:   "tokens",
		Title:   "These tokens lose their right to the domain",
		Confirm: "End their access, which Undo does not restore",
	}
	staying := &warning{
		Field:   "kept_tokens",
		Title:   "These tokens can still change the domain's mail",
		Confirm: "I will tell the mail administrator",
	}
	for _, delegate := range p.Delegates {
		switch {
		case !delegate.CanEnd:
			staying.add(delegate.Name + " has rights that you lack.")
		case delegate.HasOthers:
			ending.add(delegate.Name + " keeps its other domains.")
		default:
			ending.add(delegate.Name + " is revoked, because it has no other domain.")
		}
		p.Seen = inputDigest(p.Seen, delegate.Name, fmt.Sprint(delegate.CanEnd, delegate.HasOthers))
	}
	p.warnIfAny(ending)
	p.warnIfAny(staying)
}

// commit ends the delegations last, because the deletion may still turn out to differ from its preview.
func (p *domainRemovalPage) commit(r *request) (response, error) {
	resp, err := p.commitEdits(r, "/domains", url.Values{})
	if err != nil || len(p.Delegates) == 0 {
		return resp, err
	}
	err = r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		return r.Session.EndDelegations(ctx, domains.Spellings(p.Name))
	})
	if err != nil {
		return response{}, wording.FormError("The entries were deleted, but the tokens may still have their rights. Submit this form again.")
	}
	return resp, nil
}
