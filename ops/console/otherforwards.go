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

// findOtherForwards sets Others and NeedsEnd for an alias in the request's table.
func (f *entryForm) findOtherForwards(r *request, key string, item dict.Item) error {
	if !item.IsTemporary() {
		return nil
	}
	alias := people.Entry{Table: r.Table, Key: key, Item: item}
	isFromPersonPage := r.field("person") != "" // The buttons in person.html add this field.

	return r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		if isFromPersonPage {
			f.Others = directory.FindDepartureForwards(key).SiblingsOf(alias)
		} else {
			f.Others = directory.OtherForwards(alias)
		}
		f.NeedsEnd = directory.IsMainForward(alias) || len(f.Others) > 0
		return nil
	})
}
