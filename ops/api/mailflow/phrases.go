package mailflow

// This file has the phrases from which a front end builds its sentences, such as "bob@example.com would get the mail for any unlisted
// address in example.net".

import "strings"

// A Verb has the forms in which a sentence says that mail is gained, or that it is lost.
type Verb struct {
	Gets string // after one recipient
	Get  string // after several recipients
	Goes string // after "the mail", and before "to"
}

// PlannedVerb returns the verb for the preview of a change.
func (d Direction) PlannedVerb() Verb {
	if d == Gain {
		return Verb{Gets: "would get", Get: "would get", Goes: "would go"}
	}
	return Verb{Gets: "would no longer get", Get: "would no longer get", Goes: "would no longer go"}
}

// PastVerb returns the verb for a change that has been made.
func (d Direction) PastVerb() Verb {
	if d == Gain {
		return Verb{Gets: "now gets", Get: "now get", Goes: "now goes"}
	}
	return Verb{Gets: "no longer gets", Get: "no longer get", Goes: "no longer goes"}
}

// IsWholeDomain reports whether an address or a recipient has the form @DOMAIN, as both sides of an alias domain have.
func IsWholeDomain(address string) bool {
	return strings.HasPrefix(address, "@")
}

// AddressName names an address to which mail is sent. "@example.net" becomes "any unlisted address in example.net".
func AddressName(address string) string {
	if domain, isDomain := strings.CutPrefix(address, "@"); isDomain {
		return "any unlisted address in " + domain
	}
	return address
}

// RecipientNames names some recipients. "@example.com" becomes "the same name in example.com".
func RecipientNames(recipients []string) []string {
	var names []string
	for _, name := range recipients {
		if domain, isDomain := strings.CutPrefix(name, "@"); isDomain {
			name = "the same name in " + domain
		}
		names = append(names, name)
	}
	return names
}

// JoinNames joins names as in "a, b and c". After limit names, it ends as in "and 15 more", where formatCount writes the number.
func JoinNames(names []string, limit int, formatCount func(int) string) string {
	last := len(names) - 1
	switch {
	case len(names) > limit:
		return strings.Join(names[:limit], ", ") + " and " + formatCount(len(names)-limit) + " more"
	case last > 0:
		return strings.Join(names[:last], ", ") + " and " + names[last]
	default:
		return strings.Join(names, "")
	}
}
