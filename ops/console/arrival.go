package console

import (
	"fmt"

	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/role"
)

// arrivalPage gives a new person an address, further addresses and lists, as one change.
type arrivalPage struct {
	eventPreview
	people.Arrival

	// The form has the fields for a login and for the path of a mailbox only where the site has such a table.
	HasLogins    bool
	HasMailboxes bool
}

func (*arrivalPage) template() string { return "arrival" }
func (*arrivalPage) title() string    { return "New person" }

func addPerson(r *request) (response, error) {
	page := &arrivalPage{Arrival: people.Arrival{
		Address:   r.field("address"),
		DeliverTo: r.corrected(r.field("to")),
		Mailbox:   r.field("mailbox"),
		Aliases:   role.SplitRecipients(r.field("aliases")),
		Lists:     role.SplitRecipients(r.field("lists")),
		Login:     r.field("login"),
		Note:      r.field("note"),
	}}
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		page.HasLogins = directory.LoginTable() != ""
		page.HasMailboxes = directory.FirstWritable(domains.Mailbox.RecipientMaps()) != ""
		return nil
	})
	if err != nil || !r.isPost() {
		return show(page), err
	}
	return previewOrCommit(r, page)
}

func (p *arrivalPage) preview(r *request) (*review, error) {
	return p.previewEvent(r, p.Arrival, fmt.Sprintf("%q", p.Arrival))
}

func (p *arrivalPage) commit(r *request) (response, error) {
	return p.commitEvent(r, p.Arrival, p.Address)
}
