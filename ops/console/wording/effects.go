package wording

import (
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

// This file puts the traced effects of a change into sentences about mail.

// maxNamedRecipients is how many recipients a sentence names.
const maxNamedRecipients = 10

// maxConfirmedRecipients is how many recipients a confirmation names.
const maxConfirmedRecipients = 3

// Confirmation says in one short sentence where the mail for an address goes after a change that has been made. expiry is when the
// temporary entries on its way end.
func Confirmation(effect api.Effect, expiry time.Time) string {
	mail := "Mail for " + Addressee(effect)
	now := effect.Now
	until := ""
	if effect.AfterExpiry != nil && !slices.Equal(effect.AfterExpiry.Recipients, now.Recipients) {
		until = periodWords(mailflow.UntilExpiry, expiry)
		// The date alone would read as the end of a change that lasts.
		if later := effect.AfterExpiry; len(later.Recipients) > 0 && len(later.Gains)+len(later.Loses) > 0 {
			until += ", and then goes to " + fewRecipients(later.Recipients)
		}
	}
	switch {
	case effect.Unknown:
		return "Where the mail for " + Addressee(effect) + " goes now is not known here."
	case len(now.Gains)+len(now.Loses) == 0 || len(now.Recipients) > maxConfirmedRecipients && hasFewChanges(now):
		return PastSummary([]api.Effect{effect}, Expiries{effect.Address: expiry})
	case now.Internal && len(now.Recipients) == 0:
		return mail + " is now refused if a stranger sends it" + until + "."
	case slices.Equal(now.Recipients, []string{effect.Address}):
		return mail + " is now delivered to their own mailbox" + until + "."
	default:
		return mail + " now goes to " + fewRecipients(now.Recipients) + until + "."
	}
}

// EndOfForward says where the mail for an address goes once its temporary alias has expired. effect is that of deleting the alias.
func EndOfForward(effect api.Effect) string {
	mail := "The forward then ends, and mail for " + Addressee(effect)
	switch recipients := effect.Now.Recipients; {
	case len(recipients) == 0:
		return mail + " reaches nobody."
	case slices.Equal(recipients, []string{effect.Address}):
		return mail + " goes only to that address again."
	default:
		return mail + " goes to " + fewRecipients(recipients) + "."
	}
}

// fewRecipients names the recipients of a confirmation, or counts them if they are many.
func fewRecipients(addresses []string) string {
	if len(addresses) > maxConfirmedRecipients {
		return Number(len(addresses)) + " recipients"
	}
	return recipients(addresses)
}

func hasFewChanges(shift api.Shift) bool {
	return len(shift.Gains)+len(shift.Loses) <= maxNamedInSummary
}

// Outcome says where the mail for an address would go after a planned change.
func Outcome(effect api.Effect) string {
	return "Mail for " + Addressee(effect) + " would go to " + recipients(effect.Now.Recipients) + "."
}

// Gain says who would gain the mail for an address, now or after an expiry.
func Gain(effect api.Effect) string {
	return nowOrLater(effect, mailflow.Gain) + " would get the mail for " + Addressee(effect) + "."
}

// Loss says who would lose the mail for an address, now or after an expiry.
func Loss(effect api.Effect) string {
	return nowOrLater(effect, mailflow.Loss) + " would no longer get the mail for " + Addressee(effect) + "."
}

// nowOrLater names the recipients who gain, or who lose, the mail for an address at any time.
func nowOrLater(effect api.Effect, direction mailflow.Direction) string {
	all := slices.Concat(direction.Recipients(effect.Now), direction.Recipients(effect.LastingShift()))
	slices.Sort(all)
	return recipients(slices.Compact(all))
}

// Reversal says whose edit of a temporary alias the expiry would revert.
func Reversal(effect api.Effect) string {
	var sentences []string
	for _, recipient := range effect.AfterExpiry.Gains {
		sentences = append(sentences, recipient+" gets this mail again when the entry expires.")
	}
	for _, recipient := range effect.AfterExpiry.Loses {
		sentences = append(sentences, recipient+" no longer gets this mail when the entry expires.")
	}
	return effect.Address + ": " + strings.Join(sentences[:min(len(sentences), maxNamedRecipients)], " ")
}

// LostProtection says that strangers could write through an address.
func LostProtection(effect api.Effect) string {
	return "Anybody could write to " + Addressee(effect) + ", and so reach recipients whom a rule protects from strangers."
}

// Addressee returns the address of an effect, or describes the addresses that @DOMAIN stands for.
func Addressee(effect api.Effect) string {
	return mailflow.AddressName(effect.Address)
}

// recipients joins the first of some addresses.
func recipients(addresses []string) string {
	if len(addresses) == 0 {
		return "nobody"
	}
	return mailflow.JoinNames(mailflow.RecipientNames(addresses), maxNamedRecipients, Number)
}
