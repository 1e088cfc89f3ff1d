package validation

import (
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/internal/postfix/action"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/role"
	"postraft/ops/internal/service"
)

// This file finds typing errors in a single entry, such as "bob@example" or "REJCET". It judges only the syntax, so it needs no other
// table. Whether well-formed mail arrives is a question for package check.

const (
	notAnAddress  = "is not an email address; enter it as name@example.com"
	notATransport = "is not a transport; enter its name, a colon and the next hop, as in smtp:[mail.example.com]:25"
	notAnAction   = "is not an action that Postfix knows; use OK, REJECT, DEFER, HOLD, DISCARD, DUNNO, or REDIRECT with an address"
)

// bareName matches a user without a domain, or a transport without a colon.
var bareName = regexp.MustCompile(`^[\pL\pN_.+-]+$`)

// A validator knows what the entries of one table look like.
type validator struct {
	Values             catalog.Grammar
	RestrictionClasses []string // the site's own actions for access(5)
}

// Flaws returns the flaws that a change adds to an entry. Whoever adds a member to a list is not blamed for the other members.
func (v validator) Flaws(change fsm.Change) []service.Flaw {
	if change.New == nil {
		return nil
	}
	key := string(change.Key)
	if v.Values == catalog.AddressList && mailaddr.IsDomain(key) {
		return nil // The entry only declares a virtual alias domain, and Postfix ignores its value.
	}

	var flaws []service.Flaw
	if change.Old == nil && !v.isValidKey(key) {
		flaws = append(flaws, v.newFlaw(key, "does not look like an address or name that Postfix would look up"))
	}
	oldParts := v.split(change.Old)
	slices.Sort(oldParts)
	for _, part := range v.split(change.New) {
		if _, existed := slices.BinarySearch(oldParts, part); existed {
			continue
		}
		if complaint := v.complaintAbout(part); complaint != "" {
			flaws = append(flaws, v.newFlaw(part, complaint))
		}
	}
	return flaws
}

// AddedTargets returns the folded addresses to which a change newly sends mail.
func (v validator) AddedTargets(change fsm.Change) []string {
	old := targetsOf(v.Values, change.Old)
	slices.Sort(old)
	return slices.DeleteFunc(targetsOf(v.Values, change.New), func(target string) bool {
		_, existed := slices.BinarySearch(old, target)
		return existed
	})
}

// targetsOf returns the folded addresses to which a value sends mail.
func targetsOf(grammar catalog.Grammar, value []byte) []string {
	switch grammar {
	case catalog.AddressList, catalog.OneAddress, catalog.LocalTargets:
		return dict.BareRecipients(string(value))
	case catalog.AccessAction:
		keyword, address := action.Split(string(value))
		if strings.EqualFold(keyword, "REDIRECT") || strings.EqualFold(keyword, "BCC") {
			return dict.BareRecipients(address)
		}
	}
	return nil
}

func (v validator) newFlaw(text, complaint string) service.Flaw {
	return service.Flaw{
		Text:        text,
		Complaint:   complaint,
		IsShorthand: v.Values != catalog.AccessAction && bareName.MatchString(text),
	}
}

func (v validator) isValidKey(key string) bool {
	if strings.ContainsAny(key, " \t") && !strings.Contains(key, `"`) {
		return false
	}
	return v.Values != catalog.AddressList || role.IsAddress(key)
}

// split returns the parts of a value that are validated separately.
func (v validator) split(value []byte) []string {
	if v.Values == catalog.AddressList || v.Values == catalog.LocalTargets {
		return role.SplitRecipients(string(value))
	}
	return []string{string(value)}
}

// complaintAbout returns the Complaint about one part of a value, or "" if that is valid.
func (v validator) complaintAbout(part string) string {
	switch v.Values {
	case catalog.AddressList, catalog.OneAddress:
		if !role.IsAddress(part) {
			return notAnAddress
		}
	case catalog.LocalTargets:
		if !role.IsLocalRecipient(part) {
			return notAnAddress
		}
	case catalog.AccessAction:
		return v.complaintAboutAction(part)
	case catalog.TransportNextHop, catalog.TransportOrDunno:
		isDunno := v.Values == catalog.TransportOrDunno && strings.EqualFold(part, "DUNNO")
		if !isDunno && !role.IsTransport(part) {
			return notATransport
		}
	}
	return ""
}

func (v validator) complaintAboutAction(value string) string {
	keyword, argument := action.Split(value)
	keyword = strings.ToUpper(keyword)
	switch {
	case value != "" && strings.Trim(value, "0123456789") == "":
		return "accepts the mail, like any number on its own; to reject mail, add a message after the number"
	case action.Validator{Classes: v.RestrictionClasses}.Check(value) != nil,
		(keyword == "REDIRECT" || keyword == "BCC") && !role.IsAddress(argument),
		keyword == "FILTER" && !role.IsTransport(argument):
		return notAnAction
	default:
		return ""
	}
}
