package domains

import (
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// An Addition describes a new domain.
type Addition struct {
	Domain string // in lower case
	Class  Class

	// Postmaster gets the mail for postmaster@ and abuse@, which RFC 2142 asks of every domain. It may be empty.
	Postmaster string

	// These apply only to the class Relay.
	Transport    string // the value for transport_maps; may be empty
	AnyRecipient bool   // every address is valid, without an entry of its own
}

// firstWritable returns the first table of a parameter that the caller may change, or "".
func (s Site) firstWritable(parameter string) string {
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
	return slices.DeleteFunc(Classes(), func(class Class) bool {
		return class == Local || s.firstWritable(string(class)) == ""
	})
}

// ChecksRelayRecipients reports whether a relay domain needs entries for its recipients in a table that the caller may change.
func (s Site) ChecksRelayRecipients() bool {
	return s.firstWritable(RelayRecipientMaps) != ""
}

// Add returns the edits that add a domain. Entries that already exist are kept.
func (s Site) Add(a Addition) ([]tables.Edit, error) {
	if class := s.Classify(a.Domain); class != Foreign && class != Unknown && s.isListed(a.Domain, class) {
		return nil, api.Errorf(api.Exists, "the domain %s already exists", a.Domain)
	}

	// The transport comes first, because one table can serve as both transport_maps and relay_domains.
	var wanted []wantedEntry
	if a.Class == Relay && a.Transport != "" {
		wanted = append(wanted, wantedEntry{parameter: transportMaps, key: a.Domain, value: a.Transport})
	}
	if a.Class == Relay && a.AnyRecipient {
		wanted = append(wanted, wantedEntry{parameter: RelayRecipientMaps, key: "@" + a.Domain, value: "OK"})
	}
	wanted = append(wanted, wantedEntry{parameter: string(a.Class), key: a.Domain, value: "OK"})
	if a.Postmaster != "" {
		for _, name := range []string{"postmaster@", "abuse@"} {
			wanted = append(wanted, wantedEntry{parameter: AliasMaps, key: name + a.Domain, value: a.Postmaster})
		}
	}
	return s.editsFor(wanted)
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
	key       string
	value     string
}

func (s Site) editsFor(wanted []wantedEntry) ([]tables.Edit, error) {
	var edits []tables.Edit
	for _, entry := range wanted {
		table := s.firstWritable(entry.parameter)
		if table == "" {
			return nil, api.Errorf(api.Refused, "the entry for %s needs a table in %s that you may change, and there is none",
				entry.key, entry.parameter)
		}
		key := []byte(entry.key)
		isPlanned := slices.ContainsFunc(edits, func(edit tables.Edit) bool { return edit.Table == table && string(edit.Key) == entry.key })
		if !isPlanned && s.Item(table, key).Current().Value == nil {
			edits = append(edits, tables.Edit{Table: table, Key: key, Value: []byte(entry.value), If: fsm.IfAbsent})
		}
	}
	return edits, nil
}
