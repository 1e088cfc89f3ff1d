package wording

import (
	"slices"
	"strings"

	"postraft/ops/api"
)

// This file puts the traced effects of a change into sentences about mail.

// maxNamedRecipients is how many recipients a sentence names.
const maxNamedRecipients = 10

// Confirmation says where the mail for an address goes after a change that has been made.
func Confirmation(effect api.Effect) string {
	if effect.Unknown {
		return "Where the mail for " + addressee(effect) + " goes now is not known here."
	}
	sentence := "Mail for " + addressee(effect) + " now " + describeShift(effect.Now) + "."
	if effect.AfterExpiry != nil && describeShift(*effect.AfterExpiry) != describeShift(effect.Now) {
		sentence += " After the expiry, it " + describeShift(*effect.AfterExpiry) + "."
	}
	return sentence
}

// describeShift returns the predicate of a sentence about mail.
func describeShift(shift api.Shift) string {
	switch {
	case shift.Internal && len(shift.Recipients) == 0:
		return "is refused if a stranger sends it"
	case shift.Internal:
		return "is refused if a stranger sends it, and otherwise " + describeRecipients(shift)
	default:
		return describeRecipients(shift)
	}
}

// describeRecipients names the recipients of a shift. Of a long list, it names only those who gain and lose the mail.
func describeRecipients(shift api.Shift) string {
	if len(shift.Recipients) <= maxNamedRecipients {
		return "goes to " + recipients(shift.Recipients)
	}
	text := "goes to " + Count(len(shift.Recipients), "recipient", "recipients")
	if len(shift.Gains) > 0 {
		text += ", including " + recipients(shift.Gains)
	}
	if len(shift.Loses) > 0 {
		text += ", but no longer to " + recipients(shift.Loses)
	}
	return text
}

// Outcome says where the mail for an address would go after a planned change.
func Outcome(effect api.Effect) string {
	return "Mail for " + addressee(effect) + " would go to " + recipients(effect.Now.Recipients) + "."
}

// Gain says who would gain the mail for an address, now or after an expiry.
func Gain(effect api.Effect) string {
	gainers := slices.Clone(effect.Now.Gains)
	if effect.AfterExpiry != nil {
		gainers = append(gainers, effect.AfterExpiry.Gains...)
	}
	slices.Sort(gainers)
	return recipients(slices.Compact(gainers)) + " would get the mail for " + addressee(effect) + "."
}

// LostProtection says that strangers could write through an address.
func LostProtection(effect api.Effect) string {
	return "Anybody could write to " + addressee(effect) + ", and so reach recipients whom a rule protects from strangers."
}

// addressee returns the address of an effect, or describes the addresses that @DOMAIN stands for.
func addressee(effect api.Effect) string {
	if domain, isDomain := strings.CutPrefix(effect.Address, "@"); isDomain {
		return "any unlisted address in " + domain
	}
	return effect.Address
}

// recipients joins the first of some addresses.
func recipients(addresses []string) string {
	if len(addresses) == 0 {
		return "nobody"
	}
	return firstOf(recipientNames(addresses), maxNamedRecipients)
}

// recipientNames describes the recipients of the form @DOMAIN, to which an alias domain leads.
func recipientNames(addresses []string) []string {
	names := slices.Clone(addresses)
	for i, address := range names {
		if domain, isDomain := strings.CutPrefix(address, "@"); isDomain {
			names[i] = "the same name in " + domain
		}
	}
	return names
}

// firstOf joins up to limit names, and counts the others.
func firstOf(names []string, limit int) string {
	last := len(names) - 1
	switch {
	case len(names) > limit:
		return strings.Join(names[:limit], ", ") + " and " + Number(len(names)-limit) + " more"
	case last > 0:
		return strings.Join(names[:last], ", ") + " and " + names[last]
	default:
		return strings.Join(names, "")
	}
}
