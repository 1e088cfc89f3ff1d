package aliases

// This part of the screen (screen.go) decides whether the mail for an address arrives, once no virtual alias applies.
//
// Most of that is the same for a whole domain. An entry such as ".example.org error:closed" in transport_maps, or "default_transport =
// error:", refuses every address in it. So one invented address is traced for each domain. A real address then arrives if the trace has
// ended well, no table diverts that address itself, and the table of recipients has it.

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// A domainInfo says which addresses of a domain get their mail. If acceptsAll is false and recipients is empty, none is known to.
type domainInfo struct {
	acceptsAll bool   // every address does
	recipients string // the parameter whose tables list those that do

	// isDropped is true if the site has chosen that no mail arrives: it discards the domain, or refuses a domain that it does not host.
	isDropped bool

	class       string // see route.Domain
	hasBareKeys bool   // address tables are also searched for the local part alone
	isLocal     bool   // local(8) gets the mail, and applies alias_maps
}

// arrives reports whether the mail for an address that is no virtual alias is certain to arrive. keys are the address's lookup keys.
func (s *screen) arrives(keys []string, domain *domainInfo) bool {
	if s.isDiverted(keys, domain) {
		return false
	}
	return domain.acceptsAll || s.searchOrFail(domain.recipients, keys).value != ""
}

// isDiverted reports whether an entry may treat an address differently from the rest of its domain.
func (s *screen) isDiverted(keys []string, domain *domainInfo) bool {
	moved, err := s.search(s.sourcesOf("relocated_maps"), keys, s.lookupIfPossible)
	if err != nil || moved.value != "" {
		return true
	}
	// Many sites have a transport for each user, which names a server.
	transport, err := s.search(s.sourcesOf("transport_maps"), keys, s.lookupIfPossible)
	if err != nil || transport.value != "" && !s.instance.HandsOver(transport.value) {
		return true
	}
	if !domain.isLocal {
		return false
	}
	var names []string
	for _, key := range keys {
		names = append(names, mailaddr.LocalPart(key))
	}
	alias, err := s.search(s.sourcesOf("alias_maps"), names, s.lookupIfPossible)
	return err != nil || alias.value != ""
}

// lookupIfPossible treats a table that cannot be read as empty. A trace would not find a fault in that table either.
func (s *screen) lookupIfPossible(query route.Query) (route.Answer, error) {
	if s.sparesDatabases && model.IsDatabase(query.Table) && s.instance.RaftTable(query.Table) == "" {
		return route.Answer{}, nil
	}
	answer, err := s.tracer.Lookup(query)
	if err != nil {
		return route.Answer{}, nil
	}
	return answer, nil
}

// domain returns the cached description of a domain, or nil if its address class, such as virtual_mailbox_domains, is not known.
func (s *screen) domain(name string) *domainInfo {
	info, isKnown := s.domains[name]
	if isKnown {
		return info
	}
	if class, isClassified := s.tracer.Classify(name); isClassified {
		info = s.describeDomain(name, class)
	}
	name = strings.Clone(name) // It is a part of a list, which the cache would keep in memory.
	s.domains[name] = info
	s.newDomains = append(s.newDomains, name) // The answers may be provisional, in which case forget deletes the result.
	return info
}

// describeDomain concludes from the fate of an invented address which addresses of a domain get their mail.
func (s *screen) describeDomain(name string, class route.Domain) *domainInfo {
	address := model.SampleAddress(name)
	dests, isLocal := s.traceWithoutEntry(address)
	info := &domainInfo{class: class.Class, hasBareKeys: class.HasBareKeys, isLocal: isLocal}
	if len(dests) != 1 || dests[0].Address != address {
		return info // The whole domain is redirected.
	}
	dest := dests[0]
	switch {
	case model.IsRefused(dest):
		info.isDropped = mayBeIntended(dest, class)
	case dest.Cause == route.CauseUnknownRecipient && s.instance.DaemonOf(dest.Transport) == "virtual":
		// virtual(8) delivers only to the mailboxes in this parameter, whatever the class of the domain is.
		info.recipients = "virtual_mailbox_maps"
	case dest.Cause == route.CauseUnlistedRecipient:
		// The mail is passed on, and the only fault is that the table of recipients lacks the address.
		info.recipients = class.Recipients
	case s.instance.FaultKind(dest) != "":
		// After any other fault, no table says who gets mail. For example, the recipients of local(8) are the accounts of the host.
	case len(s.sourcesOf(class.Recipients)) > 0:
		// The trace has found no fault, although the class has a table of recipients. It may have stopped early, or skipped a database.
		info.recipients = class.Recipients
	default:
		// Nothing restricts the recipients, except that a virtual alias domain has none but its aliases.
		info.acceptsAll = class.Class != model.VirtualAliasDomains
	}
	return info
}

// traceWithoutEntry traces an address as if no table had an entry for it, or a catch-all. isLocal says that the mail has reached local(8).
// The destinations do not show that if local(8) passes the mail on to mailbox_transport, so the sign is a lookup in alias_maps.
func (s *screen) traceWithoutEntry(address string) (dests []route.Destination, isLocal bool) {
	tracer := s.tracer // a copy
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		if slices.ContainsFunc(s.sourcesOf("alias_maps"), func(aliases source) bool { return aliases.name == query.Table }) {
			isLocal = true
		}
		if strings.Contains(query.Key, "@") || query.Key == model.AnyLocalPart {
			return route.Answer{}, nil
		}
		return s.lookupIfPossible(query)
	}
	dests = tracer.Destinations(address)
	return dests, isLocal
}
