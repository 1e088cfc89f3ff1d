package console

// This file has the form that makes one domain an alias of another, so that mail for ann@old.example goes to ann@example.com.

import (
	"net/url"

	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// domainAliasPage makes an existing domain an alias of another.
type domainAliasPage struct {
	eventPreview
	people.DomainAlias
}

func (*domainAliasPage) template() string { return "domain-alias" }

func (p *domainAliasPage) title() string { return "Make " + p.Domain + " an alias" }

// aliasDomain shows the form for the domain in the parameter "name", previews the change, or makes it.
func aliasDomain(r *request) (response, error) {
	name, err := domainField(r, "name")
	if err != nil {
		return response{}, err
	}
	page := &domainAliasPage{DomainAlias: people.DomainAlias{Domain: name, Target: r.field("target")}}
	if !r.isPost() {
		return show(page), nil
	}
	target, err := domainField(r, "target")
	if err != nil {
		return show(page), err
	}
	page.Target = target
	return previewOrCommit(r, page)
}

func (p *domainAliasPage) preview(r *request) (*review, error) {
	current, err := p.previewEvent(r, p.DomainAlias, p.Domain, p.Target)
	// The comparison traces no unlisted address to its end if the target only has aliases.
	if p.Lead == "" {
		p.Lead = "Mail for any name in " + p.Domain + " would go to the same name in " + p.Target + "."
	}
	return current, err
}

func (p *domainAliasPage) commit(r *request) (response, error) {
	result, err := p.send(r, p.DomainAlias, service.WriteOptions{If: tables.IfPreview(p.Seen)})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone("/domain", url.Values{"name": {p.Domain}}, result.Index), nil
}
