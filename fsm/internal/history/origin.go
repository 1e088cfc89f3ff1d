package history

import (
	"strconv"
	"strings"
)

// A Way says who or what made a change. The numbers are written to the log. An unknown number comes from a newer
// version and is kept as it is.
type Way uint8

// The ways. Their numbers are never reused.
const (
	WayUnknown    Way = 0
	WayProxywrite Way = 1 // a Postfix process
	WayCommand    Way = 2 // an operator's command that changes one entry or the table itself
	WayImport     Way = 3
	WayRestore    Way = 4 // of an earlier version of the table; in a stored record, possibly from a snapshot file
	WayWatchFile  Way = 5 // an import that started because a watched file had changed
	WayExpiry     Way = 6 // a temporary value has ended, or expire-after or max-entries has removed the entry
	WayRename     Way = 7 // the table got another name
	WayServer     Way = 8 // read from the SQL or LDAP server or command that the table follows
	WayApply      Way = 9 // from a directory of tables
	WayUndo       Way = 10

	// These refine another way for the program, and people see the name of that one.
	WayMerge Way = 11 // a WayImport that builds on the entries of the table, so that the table need not equal any file
	WayLimit Way = 12 // a WayCommand that has set max-entries or expire-after, and so removes entries

	WaySnapshot Way = 13 // a WayRestore from a snapshot file, after which sources and watched files bring the table up to date
)

// imports are the ways that change many entries at once.
var imports = []Way{WayImport, WayRestore, WayWatchFile, WayServer, WayApply, WayMerge, WaySnapshot}

var wayNames = [...]string{"", "proxywrite", "command", "import", "restore", "watch-file", "expiry", "rename", "source", "apply", "undo",
	"import", "command", "restore"}

// String returns the name that the history shows. It is empty for WayUnknown.
func (w Way) String() string {
	if int(w) < len(wayNames) {
		return wayNames[w]
	}
	return "way " + strconv.Itoa(int(w))
}

// An Origin says where a change was made, for the history. It has no influence on the tables. Each Op of a Write has its
// own Way.
type Origin struct {
	Node  string // name of the node that accepted the change; empty if it is not known
	Way   Way
	Token string // name of the token that allowed it, if the request came from another host
	User  string // login name of the operator, if the request came from this host and the system knows it; or see EditAuthor
}

// editPrefix begins the User of a merged edit. No login name contains a space.
const editPrefix = "edit of "

// EditAuthor returns the User for the edit of a file, such as "edit of /etc/postfix/virtual". Nobody knows which person has made the edit.
func EditAuthor(path string) string {
	return editPrefix + path
}

// EditedFile returns the path from EditAuthor. isEdit is false for any other change.
func (o Origin) EditedFile() (path string, isEdit bool) {
	return strings.CutPrefix(o.User, editPrefix)
}

// userMark precedes the name of a user in the place of a token's name, which cannot contain it. So a user needs no field of its own in a
// log entry.
const userMark = "~"

// Author returns the name of the token or of the user, or "" if there is neither.
func (o Origin) Author() string {
	if o.Token != "" {
		return o.Token
	}
	return o.User
}

// EncodeAuthor returns the token or the user as the log and snapshots have it.
func EncodeAuthor(o Origin) string {
	if o.Token == "" && o.User != "" {
		return userMark + o.User
	}
	return o.Token
}

// DecodeAuthor is the inverse of EncodeAuthor.
func DecodeAuthor(encoded string) (token, user string) {
	if user, isUser := strings.CutPrefix(encoded, userMark); isUser {
		return "", user
	}
	return encoded, ""
}
