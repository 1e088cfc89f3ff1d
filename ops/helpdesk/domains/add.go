package domains

import (
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/role"
	"postraft/ops/tables"
)

// An Addition describes a new domain.
type Addition struct {
	Domain string // in any of its spellings
	Class  Class

	// Postmaster gets the mail for postmaster@ and abuse@, which RFC 2142 asks of every domain. It may be empty.
	Postmaster string

	// These apply only to the class Relay.
	Transport    string // the value for transport_maps; may be empty
	AnyRecipient bool   // every address is valid, without an entry of its own
}

// FirstWritable returns the first table of a parameter that the caller may change, or "".
func (s Site) FirstWritable(parameter string) string {
	for _, table := range s.Tables[parameter] {
		if s.Writable(table) {
			return table
		}
	}
	return ""
}

// AddableClasses returns the classes to which the caller can add a domain. Local is never among them, because a local domain
// has no addresses of its own.
func (s Site) AddableClasses() []Class {
	return slices.DeleteFunc([]Class{Alias, Mailbox, Relay}, func(class Class) bool { return s.FirstWritable(string(class)) == "" })
}

// ChecksRelayRecipients reports whether a relay domain needs entries for its recipients in a table that the caller may change.
func (s Site) ChecksRelayRecipients() bool {
	return s.FirstWritable(RelayRecipientMaps) != ""
}

// Add returns the edits that add a domain in each of its spellings. Permanent entries that already exist are kept.
func (s Site) Add(a Addition) ([]tables.Edit, error) {
	if a.Postmaster != "" && !role.IsAddress(a.Postmaster) {
		return nil, api.Errorf(api.BadData, "%.100q is not an email address; enter it as name@example.com", a.Postmaster)
	}
	var wanted []wantedEntry
	for _, spelling := range Spellings(a.Domain) {
		if class := s.Classify(spelling); class == Foreign || class == Unknown || !s.isListed(spelling, class) {
			wanted = append(wanted, a.entriesFor(spelling)...)
		}
	}
	if len(wanted) == 0 {
		return nil, api.Errorf(api.Exists, "the domain %s already exists", a.Domain)
	}
	return s.editsFor(wanted)
}

func (a Addition) entriesFor(domain string) []wantedEntry {
	// The transport comes first, because one table can serve as both transport_maps and relay_domains.
	var wanted []wantedEntry
	if a.Class == Relay && a.Transport != "" {
		wanted = append(wanted, wantedEntry{parameter: TransportMaps, purpose: "next hops", key: domain, value: a.Transport})
	}
	if a.Class == Relay && a.AnyRecipient {
		wanted = append(wanted, wantedEntry{parameter: RelayRecipientMaps, purpose: "recipients", key: "@" + domain, value: "OK"})
	}
	wanted = append(wanted, wantedEntry{parameter: string(a.Class), purpose: "domains", key: domain, value: "OK"})
	if a.Postmaster != "" {
		for _, name := range []string{"postmaster@", "abuse@"} {
			wanted = append(wanted, wantedEntry{parameter: AliasMaps, purpose: "aliases", key: name + domain, value: a.Postmaster})
		}
	}
	return wanted
}

// isListed reports whether a domain has its class by itself. A subdomain of a relay domain can still be added.
func (s Site) isListed(domain string, class Class) bool {
	if class != Relay || slices.Contains(s.Configured, domain) {
		return true
	}
	return slices.ContainsFunc(s.Tables[string(Relay)], func(table string) bool {
		return s.Item(table, []byte(domain)).Current().Value != nil
	})
}

// A wantedEntry belongs into the first writable table of a parameter.
type wantedEntry struct {
	parameter string
	purpose   string // what such a table lists
	key       string
	value     string
}

func (s Site) editsFor(wanted []wantedEntry) ([]tables.Edit, error) {
	var edits []tables.Edit
	for _, entry := range wanted {
		table := s.FirstWritable(entry.parameter)
		if table == "" {
			return nil, api.Errorf(api.Refused, "the entry for %s needs a table of %s that you may change, and there is none",
				entry.key, entry.purpose)
		}
		key := []byte(entry.key)
		isPlanned := slices.ContainsFunc(edits, func(edit tables.Edit) bool { return edit.Table == table && string(edit.Key) == entry.key })
		item := s.Item(table, key)
		if isPlanned || item.Permanent.Value != nil {
			continue
		}
		edit := tables.Edit{Table: table, Key: key, Value: []byte(entry.value), If: fsm.IfAbsent}
		if item.IsTemporary() {
			// The temporary value stays, and the new one takes effect when it expires.
			edit.If = fsm.IfItem(item)
			edit.Value = item.Temporary.Value
			edit.Expires = item.Expires
			edit.Permanent = new(entry.value)
		}
		edits = append(edits, edit)
	}
	return edits, nil
}
