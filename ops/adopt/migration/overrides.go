package migration

// local(8) and virtual(8) refuse proxy:, so a migration overrides their list of tables in master.cf, with mirrors in place of the raft
// tables. A table that is added to main.cf afterwards, as by a list manager, is missing from that override. smtpd(8) then accepts
// recipients whom the delivery agent does not know.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// compareOverrides returns the tables of main.cf that a delivery agent lacks.
func compareOverrides(record *Record, live Live) []Difference {
	return slices.Concat(
		compareOverride(record, live, "local_transport", "alias_maps"),
		compareOverride(record, live, "virtual_transport", "virtual_mailbox_maps"))
}

// compareOverride compares one list of the service that a transport parameter names. If the service has no mirror of a table in
// main.cf, its list has another purpose, and is not compared.
func compareOverride(record *Record, live Live, transportParameter, listParameter string) []Difference {
	service, _, _ := strings.Cut(live.Parameter(transportParameter), ":")
	override := service + "/unix/" + listParameter
	overridden := maincf.Names(live.Value(override))
	isMirrored := map[string]bool{} // by raft:NAME
	for target, raft := range record.Mirrors {
		if overridden[target] {
			isMirrored[dict.RaftType+":"+raft] = true
		}
	}

	var differences []Difference
	isDerived := false
	for _, table := range maincf.TableWords(live.Value(listParameter)) {
		switch {
		case isMirrored[table.Text]:
			isDerived = true
		case table.Leaf && !overridden[table.Text]:
			// The name of an inline table has its entries, which do not belong in a warning.
			name, _, _ := strings.Cut(table.Text, "{")
			text := fmt.Sprintf("%s in master.cf lacks the table %s from main.cf, so mail for its recipients is not delivered", override, name)
			differences = append(differences, Difference{Text: text})
		}
	}
	if !isDerived {
		return nil
	}
	return differences
}
