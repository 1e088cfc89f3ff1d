// Package stale recognizes the one lookup whose "not found" makes Postfix reject a recipient.
//
// A stale table is one that may lack recent entries. Answering "not found" from it rejects new recipients. Answering RETRY to every
// miss stops all mail, because each message causes a dozen harmless misses. But Postfix searches for a recipient with a fixed
// sequence of keys (mail_addr_find.c), and tries each key in all tables of a parameter before the next key:
//
//	user+extension@example.com
//	user@example.com
//	user+extension, user         only in a local domain
//	@example.com                 the catch-all
//
// A known recipient is found before that search ends. So RETRY for the last miss defers exactly the unknown recipients.
//
// Two other searches can decide about a recipient: that of an access table (access.go), and that of the aliases where smtpd(8) does not
// validate the recipient (unlisted.go).
//
// An unknown domain cannot be deferred in this way, and has a lookup of its own (domains.go).
//
// A Rule says which miss that is in one Postfix instance. The agent derives it from main.cf and master.cf. It is plain data, so that
// the front end can apply a stored rule while the agent is down. The JSON names must therefore not change.
package stale

import (
	"bytes"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// ErrUnknownRecipient is the answer to a miss that would reject a recipient because of a stale table.
var ErrUnknownRecipient = fmt.Errorf("an unknown recipient is deferred instead of rejected: %w", dict.ErrRetry)

// A Miss is a lookup that has found nothing.
type Miss struct {
	Table     string // as Postfix names it, without "proxy:": raft:virtual or unix:passwd.byname
	RaftTable string // the raft table that has answered; empty if the stock proxymap(8) has
	Key       []byte // need not be folded

	// IsInOriginal reports whether the SQL or LDAP table that a raft table has replaced has a key. It may block, and may be nil.
	IsInOriginal func(raftTable string, key []byte) bool

	// IsAnsweredByServer reports whether Postfix now gets the answers for a raft table from that original. The raft table then need not be
	// current. It must not block, and may be nil.
	IsAnsweredByServer func(raftTable string) bool
}

// withoutAnswered returns those of some raft tables for which no server answers. It does not modify its argument.
func (m Miss) withoutAnswered(raftTables []string) []string {
	if m.IsAnsweredByServer == nil || !slices.ContainsFunc(raftTables, m.IsAnsweredByServer) {
		return raftTables
	}
	return slices.DeleteFunc(slices.Clone(raftTables), m.IsAnsweredByServer)
}

// Tables reads the raft tables from which the miss was answered. *fsm.State implements it.
type Tables interface {
	Lookup(table string, key []byte) (value []byte, found bool, err error)
}

// A Rule describes the misses that reject a recipient. It is immutable. For the zero Rule, every miss is harmless.
type Rule struct {
	Deciders map[string]Decider `json:"deciders,omitempty"` // by Miss.Table
	NoUTF8   bool               `json:"no_utf8,omitempty"`  // smtputf8_enable is off, so Postfix folds only ASCII letters

	AccessLists map[string]AccessList `json:"access_lists,omitempty"` // by Miss.Table
	Unlisted    *Unlisted             `json:"unlisted,omitempty"`
	Delimiters  string                `json:"delimiters,omitempty"` // the characters of recipient_delimiter, in any service

	// WithCopies is the rule that also applies while fallback copies answer, or nil if the relay has none. In that rule, a copy counts as
	// a raft table, and Copies lists those that the instance uses.
	WithCopies *Rule    `json:"with_copies,omitempty"`
	Copies     []string `json:"copies,omitempty"`

	// Gaps names the settings because of which Postfix rejects unknown recipients in spite of the rule, such as relay_recipient_maps. They
	// are only reported, and affect no lookup.
	Gaps []string `json:"gaps,omitempty"`

	// Domains is for the defer lookup (domains.go). It is stored apart from the rule, and is nil in a stored rule that lacks it.
	Domains *Domains `json:"-"`

	// These have the tables whose entries make a recipient or a domain valid, by Miss.Table. They are not stored.
	RecipientTables []string `json:"-"`
	DomainTables    []string `json:"-"`
}

// InOutage returns the rule that applies while raft tables answer in place of SQL or LDAP servers. It returns nil for a nil rule.
func (r *Rule) InOutage() *Rule {
	if r != nil && r.WithCopies != nil {
		return r.WithCopies
	}
	return r
}

// A Decider is a table whose miss decides that a recipient is unknown, usually the last one in a parameter such as
// relay_recipient_maps.
type Decider struct {
	// DependsOn has the raft tables in which a newer entry could make the recipient valid, such as those of virtual_alias_maps.
	DependsOn []string `json:"depends_on"`

	// Alternatives has the raft tables that can still supply the same key, such as the other members of a unionmap. The miss is
	// harmless if one of them does.
	Alternatives []string `json:"alternatives,omitempty"`

	// WholeAddress says that the parameter has only pattern tables. Postfix then looks up no other key than the address itself.
	WholeAddress bool `json:"whole_address,omitempty"`

	// Domains, unless it is nil, limits the rule to some domains. Postfix searches virtual_alias_maps for every recipient, but
	// rejects only those in virtual alias domains.
	Domains *DomainClass `json:"domains,omitempty"`
}

// Rejects returns the raft tables in which a newer entry could have saved the recipient whom this miss rejects. The caller answers
// RETRY if one of them is stale. The result is empty if the miss is harmless, and must not be modified.
func (r *Rule) Rejects(miss Miss, tables Tables) (dependsOn []string) {
	if list, isList := r.AccessLists[miss.Table]; isList && r.isRejectedBy(list, miss.Key, tables) {
		return []string{list.RaftTable}
	}
	decider, isDecider := r.Deciders[miss.Table]
	if !isDecider || !decider.isLastKey(miss.Key) {
		return nil
	}

	key := dict.AppendFoldAs(nil, miss.Key, r.NoUTF8)
	domain := mailaddr.KeyDomain(key)
	if decider.Domains != nil && !decider.Domains.contains(domain, tables) {
		return nil
	}
	for _, alternative := range decider.Alternatives {
		if has(tables, alternative, key) {
			return nil
		}
	}
	return decider.DependsOn
}

// isLastKey reports whether Postfix ends its search for an address with this key.
func (d Decider) isLastKey(key []byte) bool {
	user, _, hasAt := mailaddr.Cut(key)
	if d.WholeAddress {
		// After an address with a quoted local part, Postfix tries the same address without the quotes.
		return hasAt && len(user) > 0 && key[0] != '"'
	}
	return hasAt && len(user) == 0
}

// splitPlain splits a key of the form user@domain or user@. It fails if the key has an extension or quotes, because Postfix then tries
// the same key without them.
func (r *Rule) splitPlain(key []byte) (user, domain []byte, ok bool) {
	user, domain, hasAt := mailaddr.Cut(key)
	if !hasAt || len(user) == 0 || key[0] == '"' || bytes.IndexAny(user, r.Delimiters) > 0 {
		return nil, nil, false
	}
	return user, domain, true
}

// has reports whether a raft table has a key. An error can be ignored here: Postfix makes the same lookup itself, and then defers.
func has(tables Tables, table string, key []byte) bool {
	_, found, _ := tables.Lookup(table, key)
	return found
}

// A DomainClass is the set of domains in one of Postfix's address classes.
type DomainClass struct {
	Listed DomainList `json:"listed,omitempty"` // such as virtual_alias_domains
	Except DomainList `json:"except,omitempty"` // the class that takes precedence, such as mydestination
}

func (c *DomainClass) contains(domain []byte, tables Tables) bool {
	return c.Listed.contains(domain, tables) && !c.Except.contains(domain, tables)
}

// A DomainList is the value of a parameter such as mydestination. The first pattern that matches a domain decides.
type DomainList []DomainPattern

// A DomainPattern matches either some names, or the keys of a raft table.
type DomainPattern struct {
	Names     []string `json:"names,omitempty"` // folded and sorted
	RaftTable string   `json:"raft_table,omitempty"`
	Negated   bool     `json:"negated,omitempty"` // a match excludes the domain from the list, as with "!example.com"

	// At most one of these is set. With Subdomains, example.org also matches a.example.org. With DotSubdomains, .example.org does.
	// The standby copy stores DotSubdomains apart from the rule, and only for the defer lookup.
	Subdomains    bool `json:"subdomains,omitempty"`
	DotSubdomains bool `json:"-"`
}

func (l DomainList) contains(domain []byte, tables Tables) bool {
	for _, pattern := range l {
		if pattern.matches(domain, tables) {
			return !pattern.Negated
		}
	}
	return false
}

func (p DomainPattern) matches(domain []byte, tables Tables) bool {
	for key := domain; len(key) > 0; key = p.parentKey(key) {
		if p.matchesExactly(key, tables) {
			return true
		}
	}
	return false
}

// parentKey returns the key that Postfix tries after a miss for key, or nil if there is none (match_hostname in match_ops.c):
//
//	Subdomains      a.example.org   example.org    org
//	DotSubdomains   a.example.org   .example.org   .org
func (p DomainPattern) parentKey(key []byte) []byte {
	dot := bytes.IndexByte(key[1:], '.') + 1 // A leading dot does not count.
	switch {
	case dot == 0:
		return nil
	case p.Subdomains:
		return key[dot+1:]
	case p.DotSubdomains:
		return key[dot:]
	default:
		return nil
	}
}

func (p DomainPattern) matchesExactly(domain []byte, tables Tables) bool {
	if p.RaftTable != "" {
		return has(tables, p.RaftTable, domain)
	}
	_, found := slices.BinarySearch(p.Names, string(domain))
	return found
}
