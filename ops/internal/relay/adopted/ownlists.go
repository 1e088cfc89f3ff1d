package adopted

// local(8) and virtual(8) refuse proxy:, so a migration gives each its own copy of a list in master.cf, with mirrors in place of the
// raft tables. A table that is added to main.cf afterwards, as by a list manager, is missing from that copy. smtpd(8) then accepts
// recipients whom the delivery agent does not know.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// compareOwnLists returns the tables of main.cf that a delivery agent lacks.
func compareOwnLists(record *Record, live Live) []Difference {
	return slices.Concat(
		compareOwnList(record, live, "local_transport", "alias_maps"),
		compareOwnList(record, live, "virtual_transport", "virtual_mailbox_maps"))
}

// compareOwnList compares one list of the service that a transport parameter names. If the service has no mirror of a table in
// main.cf, its list has another purpose, and is not compared.
func compareOwnList(record *Record, live Live, transportParameter, listParameter string) []Difference {
	service, _, _ := strings.Cut(live.Parameter(transportParameter), ":")
	place := service + "/unix/" + listParameter
	own := maincf.Names(live.value(place))
	isMirrored := map[string]bool{} // by raft:NAME
	for target, raft := range record.Mirrors {
		if own[target] {
			isMirrored[dict.RaftType+":"+raft] = true
		}
	}

	var differences []Difference
	isCopy := false
	for _, table := range maincf.Mentions(live.value(listParameter)) {
		switch {
		case isMirrored[table.Text]:
			isCopy = true
		case table.Leaf && !own[table.Text]:
			// The name of an inline table has its entries, which do not belong in a warning.
			name, _, _ := strings.Cut(table.Text, "{")
			text := fmt.Sprintf("%s in master.cf lacks the table %s from main.cf, so mail for its recipients is not delivered", place, name)
			differences = append(differences, Difference{Text: text})
		}
	}
	if !isCopy {
		return nil
	}
	return differences
}
