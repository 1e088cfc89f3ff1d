package stale

// When a domain is added on another node, this relay may not know it yet, and would reject its mail with "Relay access denied". The lookups
// in the lists of domains cannot fail temporarily instead, because Postfix also looks up the domain of every sender there. So the
// restrictions of smtpd(8) begin with one more lookup, called the defer lookup:
//
// 	smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, permit_mynetworks, reject_unauth_destination
//
// Its answer is either "not found" or the action DEFER_IF_REJECT. After that action, Postfix turns a later rejection of the recipient
// into a temporary error, and still accepts what it would have accepted. The lookup can therefore not open the relay.
//
// This file chooses the answer. The first row that applies decides:
//
// 	the recipient's domain                                                  answer
// 	has been listed for a long time                                         not found
// 	was listed recently, so smtpd(8) may have cached that it is unknown     DEFER_IF_REJECT
// 	may be missing from an outdated table, and no database denies that      DEFER_IF_REJECT
// 	is certainly in no list                                                 not found

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// DeferAction is the access(5) action with which the defer lookup answers if the relay may have missed a domain.
const DeferAction = "DEFER_IF_REJECT This server may not know the domain yet, please try again later"

// NewDomainTime is how long a domain counts as new, unless the agent restarts smtpd(8). Such a process remembers the class of an address
// until it exits, which with Postfix's defaults takes up to max_use times max_idle, or nearly three hours.
const NewDomainTime = 3 * time.Hour

// Domains describes the domains for which a Postfix instance accepts mail. The zero value describes an instance without any.
type Domains struct {
	Lists []DomainList `json:"lists,omitempty"` // one for each address class, such as relay_domains

	// RaftPatterns are the items of those lists that refer to a replicated table, and can therefore be outdated. The JSON is stored, so
	// its name must not change.
	RaftPatterns []DomainPattern `json:"served,omitempty"`
}

// Patterns returns a pointer to each pattern, in an order that survives storage.
func (d *Domains) Patterns() []*DomainPattern {
	var patterns []*DomainPattern
	for _, list := range append(slices.Clone(d.Lists), d.RaftPatterns) {
		for i := range list {
			patterns = append(patterns, &list[i])
		}
	}
	return patterns
}

// A DomainHistory knows how current the lists of domains on a relay are. Its methods must not block.
type DomainHistory interface {
	// IsStale reports whether a raft table may lack recent changes.
	IsStale(raftTable string) bool

	// IsNew reports whether a raft table has gained a domain since the oldest smtpd(8) may have started. The domain is case-folded, and
	// the table has it now.
	IsNew(raftTable string, domain []byte) bool
}

// DomainServers are the SQL and LDAP servers that have some lists of domains. A raft table with a copy of such a list answers only while
// the server is down.
type DomainServers interface {
	// HasRecentFallbackMiss reports whether the copy has answered "not found" in place of its server within NewDomainTime. smtpd(8) may
	// have cached that answer, even if the server is up again.
	HasRecentFallbackMiss(raftTable string) bool

	// ConfirmsAbsence looks up a domain on the server of a raft table, and reports whether the answer is "not found". It returns false if
	// the table has no server, or the server fails. It may block.
	ConfirmsAbsence(raftTable string, domain []byte) bool
}

// MayHaveMissedDomain reports whether the defer lookup must answer DeferAction for a recipient.
func (r *Rule) MayHaveMissedDomain(recipient []byte, tables Tables, history DomainHistory, servers DomainServers) bool {
	if r == nil || r.Domains == nil {
		return true // The lists of this Postfix instance are unknown, so no rejection is safe.
	}
	domain := dict.AppendFoldAs(nil, mailaddr.KeyDomain(recipient), r.NoUTF8) // Postfix compares domains in lower case.

	isLongListed := r.Domains.contains(domain, withoutNewDomains{tables: tables, history: history})
	if isLongListed {
		return false
	}
	isNewlyListed := r.Domains.contains(domain, tables)
	if isNewlyListed {
		return true
	}
	return slices.ContainsFunc(r.Domains.RaftPatterns, func(pattern DomainPattern) bool {
		return mayBeOutdated(pattern.RaftTable, history, servers) && !pattern.isAbsentOnServer(domain, servers)
	})
}

// mayBeOutdated reports whether a "not found" that smtpd(8) has got from a raft table may be wrong.
func mayBeOutdated(raftTable string, history DomainHistory, servers DomainServers) bool {
	return history.IsStale(raftTable) || servers.HasRecentFallbackMiss(raftTable)
}

func (d *Domains) contains(domain []byte, tables Tables) bool {
	for _, list := range d.Lists {
		if list.contains(domain, tables) {
			return true
		}
	}
	return false
}

// isAbsentOnServer reports whether the database server confirms that the pattern does not match a domain. If the pattern matches
// subdomains, the server must also lack each parent domain: a.example.org, then example.org, then org.
func (p DomainPattern) isAbsentOnServer(domain []byte, servers DomainServers) bool {
	for key := domain; len(key) > 0; key = p.parentKey(key) {
		if !servers.ConfirmsAbsence(p.RaftTable, key) {
			return false
		}
	}
	return len(domain) > 0
}

// withoutNewDomains presents the raft tables as they were before they gained their new domains.
type withoutNewDomains struct {
	tables  Tables
	history DomainHistory
}

func (w withoutNewDomains) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	value, found, err = w.tables.Lookup(table, key)
	if found && w.history.IsNew(table, key) {
		return nil, false, nil
	}
	return value, found, err
}
