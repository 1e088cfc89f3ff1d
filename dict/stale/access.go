package stale

import (
	"bytes"
)

// Some sites list their valid recipients in check_recipient_access. Postfix searches such a table with these keys (access(5)):
//
//	user+extension@example.com
//	user@example.com             the last miss before an entry such as "example.com REJECT"
//	example.com, com
//	user+extension@
//	user@                        the last miss before the next restriction
//
// RETRY is right for the one of these misses after which a rejection is certain.

// An AccessList is a raft table that is used only in check_recipient_access.
type AccessList struct {
	RaftTable string `json:"raft_table"`

	// RejectsOthers says that the restriction "reject" follows each use of the table.
	RejectsOthers bool `json:"rejects_others,omitempty"`
}

// isRejectedBy reports whether Postfix rejects the recipient after a miss in an access list.
func (r *Rule) isRejectedBy(list AccessList, key []byte, tables Tables) bool {
	_, domain, ok := r.splitPlain(key)
	if !ok {
		return false
	}
	if len(domain) == 0 {
		return list.RejectsOthers
	}
	action, found, _ := tables.Lookup(list.RaftTable, domain) // If this lookup fails, so does Postfix's next one, which defers the mail.
	return found && isPermanentRejection(action)
}

// isPermanentRejection reports whether an access(5) action is "REJECT text" or "5NN text".
func isPermanentRejection(action []byte) bool {
	words := bytes.Fields(action)
	if len(words) == 0 {
		return false
	}
	name := words[0]
	isReplyCode := len(name) == len("550") && name[0] == '5' && len(bytes.Trim(name, "0123456789")) == 0
	return bytes.EqualFold(name, []byte("REJECT")) || isReplyCode && len(words) > 1 // A number without text means OK.
}
