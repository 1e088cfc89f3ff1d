package fallback

import (
	"bytes"
	"time"

	"postraft/dict"
)

// AnyDomain stands for all domains of a table that has lost too many to list them. No domain is empty, so it cannot be mistaken for one.
const AnyDomain = ""

// DeletedDomains records when domains were deleted from the raft tables that answer while an SQL or LDAP server is down. Its keys are
// the name of the raft table and the folded domain.
//
// An operator who has deleted domains by mistake stops the database to restore it. Plain Postfix then defers their mail, so a raft table
// must not answer "not found" for them, which would reject it.
//
// The maps must not change once they are in use.
type DeletedDomains map[string]map[string]time.Time

// Has reports whether a key is a domain that was deleted from a raft table. The key need not be folded.
func (d DeletedDomains) Has(raftTable string, key []byte) bool {
	domains := d[raftTable]
	if len(domains) == 0 || bytes.ContainsRune(key, '@') {
		return false
	}
	_, isListed := domains[string(dict.Fold(key))]
	_, coversAll := domains[AnyDomain]
	return isListed || coversAll
}
