package stale

// A relay can miss a new domain as it can miss a new recipient. But a temporary error for each unknown domain would stop all mail,
// because Postfix also looks up the domain of every sender. So the restrictions of smtpd(8) begin with a separate lookup, the defer lookup:
//
//	smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, permit_mynetworks, reject_unauth_destination
//
// Its answer is either "not found" or the action DEFER_IF_REJECT. After that action, Postfix turns a later rejection of the recipient
// into a temporary error, and still accepts what it would have accepted. The lookup can therefore not open the relay.
//
//	the recipient's domain                                    answer
//	has been in one of the lists for a long time              not found
//	is new, so smtpd(8) may still remember it as foreign      DEFER_IF_REJECT
//	is in no list, and one of the lists may be outdated       DEFER_IF_REJECT
//	is in no list, and all lists are current                  not found

import (
	"bytes"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// DeferAction is the access(5) action with which the defer lookup answers if the relay may have missed a domain.
const DeferAction = "DEFER_IF_REJECT This server may not know the domain yet, please try again later"

// NewDomainTime is how long a domain counts as new. An smtpd(8) process remembers the class of an address until it exits, which with
// Postfix's defaults takes up to max_use times max_idle, or nearly three hours.
const NewDomainTime = 3 * time.Hour

// Domains describes the domains for which a Postfix instance accepts mail. With the zero value, the defer lookup finds nothing.
type Domains struct {
	Lists []DomainList `json:"lists,omitempty"` // one for each address class, such as relay_domains

	// RaftPatterns has a pattern for each raft table in those lists, including the fallback copies of SQL and LDAP tables.
	RaftPatterns []DomainPattern `json:"served,omitempty"`
}

// A DomainHistory knows how current the lists of domains on a relay are. Its methods must not block.
type DomainHistory interface {
	// IsStale reports whether a raft table may lack recent changes.
	IsStale(raftTable string) bool

	// IsNew reports whether a raft table has gained a domain within NewDomainTime. The domain is case-folded, and the table has it now.
	IsNew(raftTable string, domain []byte) bool
}

// DomainServers are the SQL and LDAP servers that answer for some lists of domains. A raft table answers only while its server fails.
type DomainServers interface {
	// HasRecentFallbackMiss reports whether a raft table has answered "not found" in place of its server within NewDomainTime.
	HasRecentFallbackMiss(raftTable string) bool

	// ConfirmsAbsence looks up a domain on the server of a raft table, and reports whether the answer is "not found". It returns false if
	// the table has no server, or the server fails. It may block.
	ConfirmsAbsence(raftTable string, domain []byte) bool
}

// MayHaveMissedDomain reports whether the defer lookup must answer DeferAction for a recipient. Without a description of the
// domains, it returns true for every recipient.
func (r *Rule) MayHaveMissedDomain(recipient []byte, tables Tables, history DomainHistory, servers DomainServers) bool {
	if r == nil || r.Domains == nil {
		return true
	}
	domain := dict.AppendFoldAs(nil, mailaddr.KeyDomain(recipient), r.NoUTF8) // Postfix compares domains in lower case.
	if r.Domains.contains(domain, withoutNewDomains{tables: tables, history: history}) {
		return false
	}
	isNew := r.Domains.contains(domain, tables)
	if isNew {
		return true
	}
	for _, pattern := range r.Domains.RaftPatterns {
		mayBeOutdated := history.IsStale(pattern.RaftTable) || servers.HasRecentFallbackMiss(pattern.RaftTable)
		if mayBeOutdated && !pattern.isAbsentOnServer(domain, servers) {
			return true
		}
	}
	return false
}

func (d *Domains) contains(domain []byte, tables Tables) bool {
	for _, list := range d.Lists {
		if list.contains(domain, tables) {
			return true
		}
	}
	return false
}

// isAbsentOnServer reports whether the server of a raft table confirms that the pattern does not match a domain. If the pattern matches
// subdomains, the server must also lack each parent domain: a.example.org, then example.org, then org.
func (p DomainPattern) isAbsentOnServer(domain []byte, servers DomainServers) bool {
	if !servers.ConfirmsAbsence(p.RaftTable, domain) {
		return false
	}
	if !p.Subdomains {
		return true
	}
	for {
		_, parent, hasParent := bytes.Cut(domain, []byte("."))
		if !hasParent {
			return true
		}
		if !servers.ConfirmsAbsence(p.RaftTable, parent) {
			return false
		}
		domain = parent
	}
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
