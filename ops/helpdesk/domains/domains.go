// Package domains views raft tables by mail domain: which domains there are, and which entries add or remove one.
//
// Postfix has no table of domains. A domain belongs to an address class because a parameter such as relay_domains lists it, and its
// addresses are keys in further tables; see ADDRESS_CLASS_README. This package only computes edits. It neither authorizes nor
// commits them.
package domains

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// A Class is an address class, named after the parameter that lists its domains.
type Class string

// The classes.
const (
	Local   Class = "mydestination"
	Alias   Class = "virtual_alias_domains"
	Mailbox Class = "virtual_mailbox_domains"
	Relay   Class = "relay_domains"

	Foreign Class = ""        // no parameter lists the domain
	Unknown Class = "unknown" // the configuration or a table cannot be read
)

// The other parameters whose tables have the entries of a domain.
const (
	AliasMaps          = "virtual_alias_maps"
	RelayRecipientMaps = "relay_recipient_maps"
	mailboxMaps        = "virtual_mailbox_maps"
	localRecipientMaps = "local_recipient_maps"
	TransportMaps      = "transport_maps"
	RelocatedMaps      = "relocated_maps"
)

// RecipientMaps returns the parameter that lists the mailboxes of a class, or "". Without Postfix, a table of recipients is taken for that
// of relay domains.
func (c Class) RecipientMaps() string {
	switch c {
	case Local:
		return localRecipientMaps
	case Mailbox:
		return mailboxMaps
	case Relay, Unknown:
		return RelayRecipientMaps
	default:
		return ""
	}
}

// Parameters returns all parameters that Site.Tables should have.
func Parameters() []string {
	return append(catalog.AddressClasses(), AliasMaps, RelayRecipientMaps, mailboxMaps, localRecipientMaps, TransportMaps, RelocatedMaps)
}

// A Site is the tables and the configuration of one relay, as far as one caller may see them.
type Site struct {
	Tables     map[string][]string // the raft hash tables that each parameter names, in order
	Configured []string            // domains that main.cf names itself or in a plain file, in lower case
	Granted    []string            // domains that the caller's token is limited to

	Entries  func(table string) iter.Seq2[[]byte, []byte] // a key is valid until the next one is yielded
	Item     func(table string, key []byte) dict.Item
	Writable func(table string) bool
	Classify func(domain string) Class

	// NextHop returns the transport for a domain in the form transport:nexthop, or "" if it is not known.
	NextHop func(domain string) string
}

// A Domain has the number of entries whose keys belong to it.
type Domain struct {
	Name       string
	Aliases    int
	Recipients int // mailboxes, and the valid recipients of a relay domain
}

// tablesOf returns the distinct tables of some parameters, sorted by name.
func (s Site) tablesOf(parameters ...string) []string {
	var names []string
	for _, parameter := range parameters {
		names = append(names, s.Tables[parameter]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AllTables returns the tables that can have entries of a domain.
func (s Site) AllTables() []string {
	return s.tablesOf(Parameters()...)
}

// AddressTables returns the tables of aliases and recipients, which whoever looks after a domain needs. They do not include those
// that only route the domain, or only decide whether it is hosted here.
func (s Site) AddressTables() []string {
	return s.tablesOf(AliasMaps, RelayRecipientMaps, mailboxMaps)
}

// RecipientTables returns the tables of mailboxes and of valid recipients.
func (s Site) RecipientTables() []string {
	return s.tablesOf(RelayRecipientMaps, mailboxMaps, localRecipientMaps)
}

// DomainTables returns the tables that give domains their class.
func (s Site) DomainTables() []string {
	return s.tablesOf(catalog.AddressClasses()...)
}

// List returns the domains that are listed in a class or have addresses, sorted by name. A domain that only has a transport is
// somebody else's, and is left out.
func (s Site) List() []Domain {
	byName := map[string]*Domain{}
	for _, name := range slices.Concat(s.Configured, s.Granted) {
		byName[name] = &Domain{Name: name}
	}
	aliasTables := s.tablesOf(AliasMaps)
	recipientTables := s.RecipientTables()
	domainTables := s.DomainTables()

	for _, table := range s.AllTables() {
		hasAliases := slices.Contains(aliasTables, table)
		hasRecipients := slices.Contains(recipientTables, table)
		hasDomains := slices.Contains(domainTables, table)
		for key := range s.Entries(table) {
			name := mailaddr.KeyDomain(key)
			isAddress := len(name) < len(key)
			if isAddress && !hasAliases && !hasRecipients || !isAddress && !hasDomains {
				continue
			}
			domain := byName[string(name)]
			if domain == nil {
				domain = &Domain{Name: string(name)}
				byName[domain.Name] = domain
			}
			switch {
			case isAddress && hasAliases:
				domain.Aliases++
			case isAddress:
				domain.Recipients++
			}
		}
	}

	var list []Domain
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		// A key without a dot is the name of a local user.
		if strings.Contains(name, ".") && mailaddr.IsDomain(name) {
			list = append(list, *byName[name])
		}
	}
	return list
}

// AliasOf returns the domain to which an entry such as "@old.example @example.com" maps a domain, or "".
func (s Site) AliasOf(domain string) string {
	for _, table := range s.Tables[AliasMaps] {
		value := s.Item(table, []byte("@"+domain)).Current().Value
		if value == nil {
			continue
		}
		if target, isMapped := strings.CutPrefix(fold(string(value)), "@"); isMapped && mailaddr.IsDomain(target) {
			return target
		}
		return ""
	}
	return ""
}

// A Share is the entries that one table has for a domain.
type Share struct {
	Table    string
	Entries  int
	Writable bool
}

// Shares returns the tables that have entries of a domain.
func (s Site) Shares(domain string) []Share {
	var shares []Share
	for _, table := range s.AllTables() {
		share := Share{Table: table, Writable: s.Writable(table)}
		for range s.keysOf(table, domain) {
			share.Entries++
		}
		if share.Entries > 0 {
			shares = append(shares, share)
		}
	}
	return shares
}

// StaysHosted reports whether Postfix is still responsible for a domain after its Removal, because main.cf or a table that the caller
// may not change lists it.
func (s Site) StaysHosted(domain string) bool {
	class := s.Classify(domain)
	if class == Foreign || class == Unknown {
		return false
	}
	isRemovable := func(table string) bool {
		return s.Writable(table) && s.Item(table, []byte(domain)).Current().Value != nil
	}
	return slices.Contains(s.Configured, domain) || !slices.ContainsFunc(s.Tables[string(class)], isRemovable)
}

// Removal returns the edits that delete the entries of a domain from all writable tables, in each of its spellings. Subdomains stay.
func (s Site) Removal(domain string) ([]tables.Edit, error) {
	var edits []tables.Edit
	for _, table := range s.AllTables() {
		if !s.Writable(table) {
			continue
		}
		for key := range s.keysOf(table, Spellings(domain)...) {
			if len(edits) == tables.MaxEdits {
				return nil, api.Errorf(api.Refused, "%s has more than %d entries, which is too many for one change", domain, tables.MaxEdits)
			}
			edits = append(edits, tables.Edit{Table: table, Key: bytes.Clone(key)})
		}
	}
	return edits, nil
}

func (s Site) keysOf(table string, domains ...string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for key := range s.Entries(table) {
			name := mailaddr.KeyDomain(key)
			if slices.Contains(domains, string(name)) && !yield(key) {
				return
			}
		}
	}
}
