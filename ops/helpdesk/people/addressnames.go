package people

// This file guesses from the text of addresses alone whom they are named after. It looks nothing up.

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
)

// groupNames are the local parts that stand for a group or a function, also while it has only one member. They include those of RFC 2142.
const groupNames = `abuse accounting accounts all billing board contact everybody everyone finance hello help helpdesk hostmaster hr info
	jobs legal marketing noc office orders postmaster press root sales security service staff support team webmaster`

func hasGroupName(address string) bool {
	return slices.Contains(strings.Fields(groupNames), mailaddr.LocalPart(address))
}

// isSameName reports whether two addresses seem to be named after the same person. For anna.berg@, examples are aberg@ and ab@.
func isSameName(address, other string) bool {
	isInitials := mailaddr.LocalPart(other) == initialsOf(address) || mailaddr.LocalPart(address) == initialsOf(other)
	return isInitials || isSpellingOf(address, other)
}
