package stale

// postraft can defer an unknown recipient only if it answers the last lookup of the search. If a parameter ends with a file that Postfix
// reads itself, an empty raft table after that file provides such a lookup. It is called a last table:
//
//	relay_recipient_maps = proxy:raft:recipients, hash:/etc/postfix/lists, proxy:raft:last_relay_recipient
//
// Postfix defers mail while a table is missing, so a last table must exist for as long as main.cf names it. A last table is recognized by
// its name, because the name is all that main.cf, a snapshot file and a rebuilt cluster have in common.

import (
	"regexp"
	"strconv"
	"strings"
)

var lastTableName = regexp.MustCompile(`^last_(local_recipient|relay_recipient|virtual_alias|virtual_mailbox)(_[0-9]+)?$`)

// LastTableName returns a name for the last table of a parameter, such as last_relay_recipient for relay_recipient_maps. Each parameter
// needs its own table, because a lookup does not say for which parameter it is made. If the name with the number 1 is taken, higher
// numbers give alternatives, such as last_relay_recipient_2.
func LastTableName(parameter string, number int) string {
	name := "last_" + strings.TrimSuffix(parameter, "_maps")
	if number > 1 {
		return name + "_" + strconv.Itoa(number)
	}
	return name
}

// IsLastTable reports whether a raft table has the name of a last table.
func IsLastTable(raftTable string) bool {
	return lastTableName.MatchString(raftTable)
}
