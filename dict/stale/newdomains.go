package stale

import "time"

// AnyDomain stands in NewDomains for domains that cannot be listed, such as those that a new regular expression matches.
const AnyDomain = "*"

// NewDomains records when a relay first saw the domains that its raft tables have gained recently. Its keys are the name of the table and
// the folded domain. It is stored for the front end and for a restart, and must not change once it is in use.
type NewDomains map[string]map[string]time.Time

// Has reports whether a raft table has gained a folded domain within NewDomainTime.
func (n NewDomains) Has(raftTable string, domain []byte) bool {
	domains := n[raftTable]
	if len(domains) == 0 {
		return false
	}
	return IsRecent(domains[string(domain)]) || IsRecent(domains[AnyDomain])
}

// IsRecent reports whether a domain that was added at the given time is still new.
func IsRecent(added time.Time) bool {
	return time.Since(added) < NewDomainTime
}
