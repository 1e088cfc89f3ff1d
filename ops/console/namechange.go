package console

import "postraft/ops/helpdesk/people"

// nameChangePage gives a person another address, and keeps the old one working.
type nameChangePage struct {
	eventPreview
	people.NameChange
}

func (*nameChangePage) template() string { return "name-change" }
func (*nameChangePage) title() string    { return "Change of name" }

func renamePerson(r *request) (response, error) {
	page := &nameChangePage{NameChange: people.NameChange{Address: r.field("address"), NewAddress: r.field("new_address")}}
	if !r.isPost() {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *nameChangePage) preview(r *request) (*review, error) {
	return p.previewEvent(r, p.NameChange, p.Address, p.NewAddress)
}

func (p *nameChangePage) commit(r *request) (response, error) {
	return p.commitEvent(r, p.NameChange, p.NewAddress)
}
