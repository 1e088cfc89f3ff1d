// Package lagfilter builds the delivery status filters that make the lag of a mirror defer mail instead of bouncing it.
//
// smtpd(8) reads the raft table, so it accepts a new recipient at once. virtual(8) and local(8) read a mirror, which is written a
// moment later, or much later if the disk is full. Meanwhile they fail with
//
//	5.1.1 unknown user: "bob"
//
// Postfix looks such a line up in virtual_delivery_status_filter or local_delivery_status_filter, and uses the result in its place.
// Each filter here is a pipemap. Its first table extracts the user from that line and matches no other, and its last table has the
// new status.
package lagfilter

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/proxy"
)

// FileName is the name of the table that extracts the user, in Postfix's configuration directory. It is a file because Postfix has
// inline patterns only since version 3.7.
const FileName = "postraft-lag.regexp"

// FileContent is the text of that table.
const FileContent = `# Written by "postraft adopt". The delivery status filters in main.cf use this table
# to defer mail for a recipient that a mirror does not have yet.
/^5\.1\.1 unknown user: "(.+)"$/ $1
`

const (
	extractUser = "regexp:$config_directory/" + FileName
	deferMail   = "static:{4.1.1 unknown user; the mirror may be out of date}"
	bounceMail  = "static:{5.1.1 unknown user}"
)

// Query returns the table that finds an address unless a raft table certainly has no mailbox for it. The agent answers it, because one
// lookup in the raft table cannot tell: virtual(8) also tries the address without its extension, and the catch-all. The result must
// be approved in proxy_read_maps.
func Query(raftTable string) string {
	return "proxy:" + proxy.LagQueryPrefix + raftTable
}

// ForMailboxTable returns the filter for virtual(8) and one raft table, given by its bare name. It defers mail for a mailbox that the
// table has and the mirror lacks, and for any unknown mailbox while the table is stale.
func ForMailboxTable(raftTable string) string {
	return fmt.Sprintf("pipemap:{%s,%s,%s}", extractUser, Query(raftTable), deferMail)
}

// ForAliases returns the filter for local(8) and one alias table, given as its mirror and as proxy:raft:NAME.
//
// It defers mail only for a name that the raft table has and the mirror lacks. While one member of an alias is deferred, local(8)
// forwards to none of the others, so a member who has left must still bounce. That includes one whose alias names itself, as in
// "bob: bob, archive".
func ForAliases(mirror, raftTable string) string {
	inMirror := fmt.Sprintf("pipemap:{%s,%s,%s}", extractUser, mirror, bounceMail)
	inRaftTable := fmt.Sprintf("pipemap:{%s,%s,%s}", extractUser, raftTable, deferMail)
	return inMirror + ", " + inRaftTable
}

// ForExtendedAliases returns the filter that must follow ForAliases if Postfix has a recipient delimiter. With the delimiter "-", local(8)
// reports a missing alias dev-team as the unknown user "dev". The agent therefore looks for aliases that begin with that name.
func ForExtendedAliases(raftTable string) string {
	return ForMailboxTable(raftTable) // The agent tells the two queries apart by the missing domain.
}

// anyFilter matches one filter of this package, with the separators before it.
var anyFilter = regexp.MustCompile(`[,\s]*pipemap:\{` + regexp.QuoteMeta(extractUser) + `,[^{}]*static:\{[^{}]*\}\}`)

// Remove returns an unexpanded value without the filters of this package.
func Remove(value string) string {
	return anyFilter.ReplaceAllString(value, "")
}

// unconditionalFilter matches a filter that a stored configuration may give to virtual(8), with the separators before it. That filter
// defers mail for every unknown mailbox.
var unconditionalFilter = regexp.MustCompile(`[,\s]*pipemap:\{` + regexp.QuoteMeta(extractUser) + `,static:\{4[^{}]*\}\}`)

// RemoveUnconditional returns an unexpanded value without the unconditional filter for virtual(8).
func RemoveUnconditional(value string) string {
	rest := unconditionalFilter.ReplaceAllString(value, "")
	if rest == value {
		return value
	}
	return strings.TrimLeft(rest, dict.Separators)
}

// HasUnconditional reports whether a value, expanded or not, contains the unconditional filter for virtual(8).
func HasUnconditional(value string) bool {
	return strings.Contains(value, "/"+FileName+","+deferMail)
}

// IsFile reports whether a table, given as type:path, is the one with FileName.
func IsFile(table string) bool {
	return path.Base(table) == FileName
}
