package validation

import (
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
	"postraft/ops/relays/syntax"
	"postraft/ops/service"
)

// This file finds the typing errors that a change adds to a single entry, such as "bob@example" or "REJCET". Package syntax judges the
// values. Unlike an audit, a write also reports its mere doubts, because whoever has just typed the value can tell.

// bareName matches a user without a domain, or a transport without a colon. The name of a user may be escaped or quoted, as in
// ann\@example.com.
var bareName = regexp.MustCompile(`^([\pL\pN_.+-]|\\.)+$|^"[^"]+"$`)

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
		for _, fault := range (syntax.Validator{Classes: v.RestrictionClasses}).Faults(v.Values, part) {
			flaws = append(flaws, v.newFlaw(part, fault.Why+"; "+fault.Hint))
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
		keyword, address := syntax.SplitAction(string(value))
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
