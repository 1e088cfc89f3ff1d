package console

// A departed person has a temporary alias, called a forward, for each of their addresses. The form for an entry edits one alias, and
// this file finds the other forwards to which the edit applies. If carol@ is the main address, and c.lind@ is another one:
//
//	edited alias   from the table of aliases   from a box on the person's page
//	carol@         also c.lind@                also c.lind@
//	c.lind@        no other                    also carol@

import (
	"postraft/dict"
	"postraft/ops/helpdesk/people"
)

// findOtherForwards returns the forwards that change together with an alias in the request's table.
func findOtherForwards(r *request, key string, item dict.Item) ([]people.Entry, error) {
	if !item.IsTemporary() {
		return nil, nil
	}
	alias := people.Entry{Table: r.Table, Key: key, Item: item}
	isFromPersonPage := r.field("person") != "" // The buttons in person.html add this field.

	var others []people.Entry
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		if isFromPersonPage {
			others = directory.FindDepartureForwards(key).SiblingsOf(alias)
		} else {
			others = directory.OtherForwards(alias)
		}
		return nil
	})
	return others, err
}
