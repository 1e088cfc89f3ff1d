package restriction

// A relay that has missed a new domain treats it as foreign, and rejects its mail. The defer lookup (package stale) makes that rejection
// temporary. It can be relied on only within the restriction list that contains it, because Postfix resets its effect after the client,
// helo and sender lists, and the order of the relay and recipient lists varies.
//
// This file finds the lists that need the lookup, which are those that can reject a recipient permanently for its domain:
//
//	permit_mynetworks, reject_unauth_destination     needs it
//	permit_auth_destination, reject                  needs it
//	permit_mynetworks, defer_unauth_destination      does not, because its error is temporary
//	permit_sasl_authenticated, reject                does not, because it treats all domains alike

import (
	"slices"
	"strings"

	"postraft/dict"
)

// DeferLookup is the restriction that makes the defer lookup.
const DeferLookup = "check_recipient_access proxy:" + dict.RaftType + ":" + dict.DeferTable

// Settings returns the expanded value of a parameter, as one smtpd(8) service sees it.
type Settings func(parameter string) string

// LackingDeferLookup returns the parameters whose restrictions need the defer lookup, and do not make it. The restriction classes come
// first. Each class counts as a list of its own, because an access table can lead to it.
func LackingDeferLookup(settings Settings) []string {
	classes := dict.Words(settings("smtpd_restriction_classes"))
	var lists []List
	for _, class := range classes {
		// A table without a check_... before it is read as in the recipient restrictions.
		lists = append(lists, List{Parameter: class, defaultCheck: RecipientList.defaultCheck})
	}
	lists = append(lists, ClientList, HeloList, SenderList, RelayList, RecipientList)

	hasTemporaryCode := strings.HasPrefix(settings("relay_domains_reject_code"), "4")
	var parameters []string
	for _, list := range lists {
		restrictions := list.expandClasses(settings(list.Parameter), settings, classes)

		// That code applies to reject_unauth_destination, but not to the reject in "permit_auth_destination, reject".
		isRejectionTemporary := hasTemporaryCode && !slices.ContainsFunc(restrictions, permitsOwnDomains)
		if canRejectNewDomain(restrictions) && !isRejectionTemporary {
			parameters = append(parameters, list.Parameter)
		}
	}
	return parameters
}

// expandClasses parses a list of restrictions, and replaces the name of each class with the restrictions of that class. It omits a
// restriction after warn_if_reject, which rejects nothing.
func (l List) expandClasses(text string, settings Settings, classes []string) []Restriction {
	var restrictions []Restriction
	for _, r := range l.Parse(text) {
		if r.WarnOnly {
			continue
		}
		name := r.Spelling // The names of classes are case-sensitive.
		if !slices.Contains(classes, name) {
			restrictions = append(restrictions, r)
			continue
		}
		// A class that refers to itself is expanded only once.
		otherClasses := slices.DeleteFunc(slices.Clone(classes), func(class string) bool { return class == name })
		restrictions = append(restrictions, l.expandClasses(settings(name), settings, otherClasses)...)
	}
	return restrictions
}

// canRejectNewDomain reports whether some restrictions can reject a recipient because its domain is foreign, before they have made the
// defer lookup.
func canRejectNewDomain(restrictions []Restriction) bool {
	areOwnDomainsPermitted := false
	for _, r := range restrictions {
		switch {
		case dict.IsDeferLookup(r.Argument):
			return false
		case r.Name == "permit", r.Name == "defer", r.Name == "defer_unauth_destination":
			return false // Mail for a foreign domain gets no further.
		case r.Name == "reject_unauth_destination", r.Name == "check_relay_domains":
			return true
		case permitsOwnDomains(r):
			areOwnDomainsPermitted = true
		case r.Name == "reject":
			return areOwnDomainsPermitted
		case areOwnDomainsPermitted && !strings.HasPrefix(r.Name, "permit_"):
			return true // Only foreign domains reach this check.
		}
	}
	return false
}

func permitsOwnDomains(r Restriction) bool {
	return r.Name == "permit_auth_destination" || r.Name == "permit_mx_backup"
}
