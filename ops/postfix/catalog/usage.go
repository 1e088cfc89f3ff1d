package catalog

// What an entry means depends on where Postfix uses its table. A key in virtual_alias_maps makes an address valid, whereas the same key in
// transport_maps only routes its mail. This file describes the uses of the raft tables, for the code that has to judge a change.

import "slices"

// A Usage says what the relays of a cluster do with its raft tables, at one moment.
type Usage interface {
	// Uses returns the uses of a table on all relays.
	Uses(table string) []Use

	// RelaysUsing returns the sorted names of the nodes whose Postfix uses a table.
	RelaysUsing(table string) []string

	// PasswordMark says whether a table with this name holds passwords or has held them, even if no relay uses it any more.
	PasswordMark(table string) PasswordMark

	// HasLocalAliasesIn reports whether local(8) on some relay reads the mirror of a table.
	HasLocalAliasesIn(table string) bool

	// LacksPostfix reports whether no node is known to have Postfix.
	LacksPostfix() bool
}

// HasRole reports whether one of the uses of a table gives it a role.
func HasRole(uses []Use, role Role) bool {
	return slices.ContainsFunc(uses, func(use Use) bool { return Of(use).Role == role })
}

// Users returns the sorted parameters and restrictions of some uses.
func Users(uses []Use) []string {
	var users []string
	for _, use := range uses {
		users = append(users, use.name())
	}
	slices.Sort(users)
	return slices.Compact(users)
}
