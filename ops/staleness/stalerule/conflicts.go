package stalerule

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
	"postraft/ops/route/restriction"
)

// This file finds the cases in which RETRY for the last key would defer mail that Postfix accepts. For example, a table of recipients
// that is also in canonical_maps gets the key @domain for nearly every message.

// checkUses returns an error unless every use of a table tolerates RETRY for the last key of a search. The result has the raft tables
// that can still supply that key, in any of those uses.
func (p *planner) checkUses(s search, table string) (alternatives []string, err error) {
	for _, use := range p.uses {
		if use.Table != table {
			continue
		}
		affected, isSafe := p.affectedSearches(s, use)
		if !isSafe {
			return nil, useConflict{table: table, parameter: use.Parameter}
		}
		for _, other := range affected {
			more, err := p.alternativesTo(table, other)
			if err != nil {
				return nil, err
			}
			alternatives = union(alternatives, more)
		}
	}
	return alternatives, nil
}

// affectedSearches returns the searches of a use that would get the RETRY that is meant for s. isSafe says that each of them ends in
// a rejection if it finds nothing.
func (p *planner) affectedSearches(s search, use catalog.Use) (affected []search, isSafe bool) {
	entry := catalog.Of(use)
	switch {
	case use.Parameter == "local_delivery_status_filter":
		// A migration puts the local aliases here (package lagfilter). Postfix consults the filter only after a delivery has failed.
		return nil, true
	case entry.Miss == catalog.RejectsLogin:
		return p.loginSearches(use)
	case entry.Miss != catalog.RejectsRecipient:
		return nil, !mayLookUpLastKey(entry.Keys, s)
	case use.Parameter == aliasMaps && !s.isForAliases():
		// cleanup(8) also searches the aliases for recipients that smtpd(8) has not validated, such as the targets of other aliases.
		return nil, false
	case use.Parameter != aliasMaps && s.isForAliases():
		// The tables of the other classes are never searched for a virtual alias domain.
		return nil, true
	}
	for _, other := range p.searches {
		if other.parameter == use.Parameter {
			affected = append(affected, other)
		}
	}
	return affected, true
}

// mayLookUpLastKey reports whether some keys of a form look like the last key of a search.
func mayLookUpLastKey(form catalog.KeyForm, s search) bool {
	if s.hasOnlyPatterns() {
		return form != catalog.DomainKeys && form != catalog.HostKeys
	}
	return form == catalog.AddressKeys || form == catalog.UnknownKeys || form == catalog.TextKeys
}

// loginSearches is affectedSearches for smtpd_sender_login_maps, which often shares its tables with the mailboxes or the aliases.
func (p *planner) loginSearches(use catalog.Use) (affected []search, isSafe bool) {
	for _, service := range p.services("smtpd") {
		if !isEnabled(service, "smtpd_sasl_auth_enable") || !strings.Contains(service.Value(use.Parameter), use.Table) {
			continue
		}
		for _, r := range restrictionsOf(service) {
			if !strings.HasSuffix(r.Name, "_sender_login_mismatch") {
				continue
			}
			if acceptsUnownedSender(service, r) {
				return nil, false
			}
			affected = append(affected, p.newSearch(service, use.Parameter))
		}
	}
	return affected, true
}

// acceptsUnownedSender reports whether a message can pass a restriction, and be accepted, although no login owns its sender address.
func acceptsUnownedSender(service *conf.Service, r restriction.Restriction) bool {
	switch {
	case r.WarnOnly || r.Name == "reject_known_sender_login_mismatch":
		return true
	case r.Name == "reject_authenticated_sender_login_mismatch":
		return false
	default: // These accept such a sender from a client that has not logged in.
		return !requiresLogin(service)
	}
}

// requiresLogin reports whether a service has a list such as "permit_sasl_authenticated, reject", as submission services do.
func requiresLogin(service *conf.Service) bool {
	for _, list := range restriction.Lists() {
		if list == restriction.ETRNList {
			continue
		}
		for _, r := range list.Parse(service.Value(list.Parameter)) {
			if r.Name == "reject" && !r.WarnOnly {
				return true
			}
			onlyRejects := r.Kind != restriction.NotBuiltIn && strings.HasPrefix(r.Name, "reject_")
			permitsNobody := onlyRejects || dict.IsDeferLookup(r.Argument)
			if !permitsNobody && r.Name != "permit_sasl_authenticated" {
				break
			}
		}
	}
	return false
}

// restrictionsOf returns the restrictions in all lists and classes of an SMTP service.
func restrictionsOf(service *conf.Service) []restriction.Restriction {
	return slices.Concat(restrictionListsOf(service)...)
}

// restrictionListsOf is like restrictionsOf, but keeps the lists and classes apart.
func restrictionListsOf(service *conf.Service) [][]restriction.Restriction {
	var lists [][]restriction.Restriction
	for _, list := range restriction.Lists() {
		lists = append(lists, list.Parse(service.Value(list.Parameter)))
	}
	for _, class := range dict.Words(service.Value("smtpd_restriction_classes")) {
		lists = append(lists, restriction.RecipientList.Parse(service.Value(class)))
	}
	return lists
}

// enforcedBy has the restrictions that search for an address in its class, each with the parameter that implies it.
var enforcedBy = map[string]string{
	"reject_unlisted_recipient": "smtpd_reject_unlisted_recipient",
	"check_recipient_maps":      "smtpd_reject_unlisted_recipient",
	"reject_unlisted_sender":    "smtpd_reject_unlisted_sender",
}

// checkServices returns an error if the services are set up so that a failed search need not reject anything.
func (p *planner) checkServices(s search) error {
	for _, service := range p.services("smtpd") {
		for _, r := range restrictionsOf(service) {
			parameter, searches := enforcedBy[r.Name]
			if searches && r.WarnOnly && !isEnabled(service, parameter) {
				return fmt.Errorf("a temporary error would defer the mail that warn_if_reject %s only logs", r.Name)
			}
		}
	}
	if !s.isForAliases() {
		return nil
	}

	// Around a content filter, a second cleanup(8) may know an alias that the first one lacks.
	var values []string
	for _, service := range p.services("cleanup") {
		value := service.Value(aliasMaps)
		if value != "" && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	if len(values) > 1 {
		return fmt.Errorf("the cleanup services in master.cf differ in %s", aliasMaps)
	}
	return nil
}
