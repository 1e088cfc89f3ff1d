// Package catalog describes what Postfix uses lookup tables for.
//
// A Use is a place in the configuration that names a table: a parameter, or a restriction of smtpd(8). The catalog has one Entry for
// each (entries.go). Checks, the migration, the console, the rights of domain tokens and the rule for stale tables all read it, so
// a new parameter of Postfix needs only a line there.
//
// An unlisted use gets the zero Entry, which is the most cautious one: nothing is assumed about its keys or values, and a domain
// token may write nothing. Its values count as secret.
package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A Use is one place in which Postfix opens a table. The members of a unionmap or pipemap count as separate tables.
type Use struct {
	Parameter string
	Table     string // as written in main.cf, without "debug:"
	Write     bool   // the daemon updates the table, and creates it if necessary

	Restriction string // such as check_sender_access, for an access table
	InPipeline  bool   // the table is a member of a pipemap, so its keys or values are not those of the parameter
}

// name returns the restriction or the parameter under which the catalog would list a use.
func (u Use) name() string {
	return cmp.Or(u.Restriction, u.Parameter)
}

// HoldSecrets reports whether a table with these uses has passwords or private keys as its values, or may have. That is assumed if all
// uses are unlisted. Beside a listed use, which says what the values are, an unlisted one is usually a variable for proxy_read_maps.
func HoldSecrets(uses ...Use) bool {
	hasListedUse := false
	for _, use := range uses {
		entry, isListed := byName[use.name()]
		if entry.Values == Password || entry.Values == PrivateKeys || entry.Values == HostCache {
			return true
		}
		hasListedUse = hasListedUse || isListed
	}
	return len(uses) > 0 && !hasListedUse
}

// An Entry is what is known about one kind of use. Callers must not modify its slice.
type Entry struct {
	Role    Role
	Keys    KeyForm
	Values  Grammar
	Miss    MissEffect
	Tenant  TenantRights
	Readers []Reader

	// Class is set if Miss is RejectsRecipient. It names the parameter with the domains in which that happens, such as relay_domains.
	Class string

	IsList         bool // the parameter may also contain names, networks or keywords
	NoSubstitution bool // Postfix skips the pattern rules that have $number in their result
}

// IsCache reports whether a daemon writes the table.
func (e Entry) IsCache() bool {
	return e.Values == SharedCache || e.Values == HostCache
}

// HoldsRecipientLists reports whether the values are lists of recipients.
func (e Entry) HoldsRecipientLists() bool {
	return e.Values == AddressList || e.Values == LocalTargets
}

// byName has the entry of each parameter and restriction.
var byName = func() map[string]Entry {
	entries := map[string]Entry{}
	for _, row := range rows {
		for _, name := range row.names {
			entries[name] = row.entry
		}
	}
	return entries
}()

// Of returns the entry for a use.
func Of(use Use) Entry {
	entry := Named(use.name())
	if use.InPipeline {
		return Entry{Readers: entry.Readers, NoSubstitution: entry.NoSubstitution}
	}
	return entry
}

// Named returns the entry for a parameter or a restriction.
func Named(name string) Entry {
	return byName[name]
}

// Lists reports whether the catalog has a parameter or a restriction.
func Lists(name string) bool {
	_, isListed := byName[name]
	return isListed
}

// ApprovalParams returns the parameters that say which tables proxymap(8) may open: that for reading, and that for writing.
func ApprovalParams() []string {
	return []string{"proxy_read_maps", "proxy_write_maps"}
}

// TemporaryParam returns the parameter in which an unfinished migration keeps its additions to one of the ApprovalParams.
func TemporaryParam(approvalParam string) string {
	return "postraft_migration_" + strings.TrimPrefix(approvalParam, "proxy_")
}

// OnlyApproves reports whether a parameter is one of the ApprovalParams or their temporary additions. Those cause no lookup.
func OnlyApproves(parameter string) bool {
	return slices.ContainsFunc(ApprovalParams(), func(approvalParam string) bool {
		return parameter == approvalParam || parameter == TemporaryParam(approvalParam)
	})
}

// Names returns all parameters and restrictions, sorted.
func Names() []string {
	return slices.Sorted(maps.Keys(byName))
}

// Parameters returns the parameters whose entries satisfy a condition, in the order of the catalog.
func Parameters(condition func(Entry) bool) []string {
	var parameters []string
	for _, row := range rows {
		isRestriction := row.entry.Role == Access
		if !isRestriction && condition(row.entry) {
			parameters = append(parameters, row.names...)
		}
	}
	return parameters
}

// AddressClasses returns the parameters that list the domains of an address class, in the order in which Postfix tries them.
func AddressClasses() []string {
	return Parameters(func(entry Entry) bool { return entry.Role == Domains })
}

// OpenedBy returns the parameters whose tables a program opens. smtpd(8) also opens those in its restrictions.
func OpenedBy(program string) []string {
	return Parameters(func(entry Entry) bool {
		return slices.ContainsFunc(entry.Readers, func(reader Reader) bool { return reader.Program == program })
	})
}

// ConcernsRecipients reports whether the entries of a table can decide what becomes of a recipient. Those of a list of clients cannot.
func ConcernsRecipients(use Use) bool {
	entry := Of(use)
	switch entry.Keys {
	case AddressKeys, TransportKeys, RecipientKeys:
		return true
	default:
		return entry.Role == Domains || entry.Role == LocalAliases
	}
}

// MinEmptiedEntries is the size from which a table that ListsRecipients is hardly ever cleared on purpose.
const MinEmptiedEntries = 20

// ListsRecipients reports whether a table with these uses lists recipients or domains, so that their mail is rejected or misrouted when it
// loses its entries. A list of blocked senders does not. A table without known uses may.
func ListsRecipients(uses ...Use) bool {
	return len(uses) == 0 || slices.ContainsFunc(uses, func(use Use) bool {
		return slices.Contains([]Role{Domains, Recipients, Aliases, LocalAliases, Transport}, Named(use.name()).Role)
	})
}

// ValidatesRecipients reports whether Postfix rejects mail when a table with these uses loses its entries. Unlike ListsRecipients, it is
// false for a transport table. A table without known uses may validate recipients.
func ValidatesRecipients(uses ...Use) bool {
	return len(uses) == 0 || slices.ContainsFunc(uses, func(use Use) bool {
		return slices.Contains([]Role{Domains, Recipients, Aliases, LocalAliases}, Named(use.name()).Role)
	})
}
