package console

import (
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// membershipPage adds a person to a list, or takes them off it. The pages of the person and of the list have the controls, so this one is
// shown only with a question or an error.
type membershipPage struct {
	eventPreview
	Address string
	List    string
	Table   string // of the list that the person leaves; empty if they join one

	ReturnsToList bool // the request comes from the page of the list
}

func (*membershipPage) template() string { return "membership" }

func (p *membershipPage) title() string {
	if p.Table != "" {
		return "Remove " + p.Address + " from a list"
	}
	if p.ReturnsToList {
		return "Add a member to " + p.List
	}
	return "Add " + p.Address + " to a list"
}

// changeMembership saves the change at once, unless it has a warning.
func changeMembership(r *request) (response, error) {
	page := &membershipPage{
		Address:       r.corrected(r.field("address")),
		List:          r.field("list"),
		Table:         r.field("leave"),
		ReturnsToList: r.checked("from_list"),
	}
	address, err := people.ParseAddress(page.Address)
	if err != nil {
		return show(page), err
	}
	page.Address = address
	return previewOrCommit(r, page)
}

func (p *membershipPage) event() people.Event {
	if p.Table != "" {
		return people.Leaving{Address: p.Address, List: api.Place{Table: p.Table, Key: p.List}}
	}
	return people.Joining{Address: p.Address, List: p.List}
}

func (p *membershipPage) preview(r *request) (*review, error) {
	current, err := p.previewEvent(r, p.event(), p.Address, p.List, p.Table)
	p.IsSingle = true
	return current, err
}

func (p *membershipPage) commit(r *request) (response, error) {
	if p.ReturnsToList {
		return p.commitEvent(r, p.event(), p.List)
	}
	return p.commitEvent(r, p.event(), p.Address)
}
