package console

// This file has the page that lists the people of the site by address.

import "postraft/ops/helpdesk/people"

// rosterPage lists the people of the site; see people.Directory.Roster.
type rosterPage struct {
	pager
	People []people.Entry
}

func (*rosterPage) template() string { return "roster" }

func (*rosterPage) title() string { return "People" }

// showRoster shows a page of the people whose address follows the parameter "after".
func showRoster(r *request) (response, error) {
	page := &rosterPage{}
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		page.People = directory.Roster(r.field("after"), pageSize+1)
		return nil
	})
	if err != nil {
		return response{}, err
	}
	if len(page.People) > pageSize {
		page.People = page.People[:pageSize]
		page.Next = r.linkWith("after", page.People[pageSize-1].Key)
	}
	if r.field("after") != "" {
		page.First = r.linkWith("after", "")
	}
	return show(page), nil
}
