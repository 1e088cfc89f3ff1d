package role

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/internal/mailaddr"
	"postraft/ops/internal/postfix/action"
	"postraft/ops/internal/postfix/catalog"
)

// This file finds typing errors in a single entry, such as "bob@example" or "REJCET". It judges only the syntax, so it needs no other
// table. Whether well-formed mail arrives is a question for package check.

// A Flaw is a key, or a part of a value, that does not look like what its table expects.
type Flaw struct {
	Text      string // as it is written
	Complaint string // the rest of a sentence that starts with Text

	// IsShorthand is true if Postfix completes the text, as it turns "root" into root@$myorigin. Postmasters write that on purpose,
	// whereas in a form it is usually an unfinished input.
	IsShorthand bool
}

// String returns a clause that says what is wrong.
func (f Flaw) String() string {
	return fmt.Sprintf("%.100q %s", f.Text, f.Complaint)
}

const (
	notAnAddress  = "is not an email address; enter it as name@example.com"
	notATransport = "is not a transport; enter its name, a colon and the next hop, as in smtp:[mail.example.com]:25"
	notAnAction   = "is not an action that Postfix knows; use OK, REJECT, DEFER, HOLD, DISCARD, DUNNO, or REDIRECT with an address"
)

// bareName matches a user without a domain, or a transport without a colon.
var bareName = regexp.MustCompile(`^[\pL\pN_.+-]+$`)

// A Validator knows what the entries of one table look like.
type Validator struct {
	Values             catalog.Grammar
	RestrictionClasses []string // the site's own actions for access(5)
}

// Flaws returns the flaws that a change adds to an entry. Whoever adds a member to a list is not blamed for the other members.
func (v Validator) Flaws(change fsm.Change) []Flaw {
	if change.New == nil {
		return nil
	}
	key := string(change.Key)
	if v.Values == catalog.AddressList && mailaddr.IsDomain(key) {
		return nil // The entry only declares a virtual alias domain, and Postfix ignores its value.
	}

	var flaws []Flaw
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
func (v Validator) AddedTargets(change fsm.Change) []string {
	old := Targets(v.Values, change.Old)
	slices.Sort(old)
	return slices.DeleteFunc(Targets(v.Values, change.New), func(target string) bool {
		_, existed := slices.BinarySearch(old, target)
		return existed
	})
}

// Targets returns the folded addresses to which a value sends mail.
func Targets(grammar catalog.Grammar, value []byte) []string {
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

func (v Validator) newFlaw(text, complaint string) Flaw {
	return Flaw{
		Text:        text,
		Complaint:   complaint,
		IsShorthand: v.Values != catalog.AccessAction && bareName.MatchString(text),
	}
}

func (v Validator) isValidKey(key string) bool {
	if strings.ContainsAny(key, " \t") && !strings.Contains(key, `"`) {
		return false
	}
	return v.Values != catalog.AddressList || IsAddress(key)
}

// split returns the parts of a value that are validated separately.
func (v Validator) split(value []byte) []string {
	if v.Values == catalog.AddressList || v.Values == catalog.LocalTargets {
		return SplitRecipients(string(value))
	}
	return []string{string(value)}
}

// complaintAbout returns the Complaint about one part of a value, or "" if that is valid.
func (v Validator) complaintAbout(part string) string {
	switch v.Values {
	case catalog.AddressList, catalog.OneAddress:
		if !IsAddress(part) {
			return notAnAddress
		}
	case catalog.LocalTargets:
		if !IsLocalRecipient(part) {
			return notAnAddress
		}
	case catalog.AccessAction:
		return v.complaintAboutAction(part)
	case catalog.TransportNextHop, catalog.TransportOrDunno:
		isDunno := v.Values == catalog.TransportOrDunno && strings.EqualFold(part, "DUNNO")
		if !isDunno && !IsTransport(part) {
			return notATransport
		}
	}
	return ""
}

func (v Validator) complaintAboutAction(value string) string {
	keyword, argument := action.Split(value)
	keyword = strings.ToUpper(keyword)
	switch {
	case value != "" && strings.Trim(value, "0123456789") == "":
		return "accepts the mail, like any number on its own; to reject mail, add a message after the number"
	case action.Validator{Classes: v.RestrictionClasses}.Check(value) != nil,
		(keyword == "REDIRECT" || keyword == "BCC") && !IsAddress(argument),
		keyword == "FILTER" && !IsTransport(argument):
		return notAnAction
	default:
		return ""
	}
}
