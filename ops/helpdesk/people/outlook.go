package people

import (
	"context"
	"slices"
	"time"

	"postraft/ops/api"
)

// This file predicts what a planned change does to mail, so that the console can ask before it commits. The caller says what the change is
// for, in an Intent. The affected addresses are then traced before and after it (effects.go), and each difference is an effect. An effect
// that the Intent does not cover is a surprise, and a Caution says of which kind. All this together is the Outlook of the change.
//
// For example, "Gina's mail goes to Tom until May" covers that Tom gains the mail for gina@. It does not cover that he also gains the
// mail for payroll@, a list that she is on.

// An Outlook is all that the comparison has found for one change.
type Outlook struct {
	// Effects has the addresses whose mail goes elsewhere, and those that deserve a caution. They are sorted.
	Effects []api.Effect

	// Expiries has the time from which the AfterExpiry of an effect applies, by its address.
	Expiries map[string]time.Time

	Surprises []Surprise

	IsPartial          bool // a limit has left affected addresses out
	HasUnsearchedLists bool // the change may also affect lists that cannot be searched; see UnsearchedLists
}

// UnsearchedLists is the sentence about the aliases that can only be looked up, and not be searched for a member.
const UnsearchedLists = "Lists in databases, pattern tables and other tables that you cannot search could not be checked."

// A Surprise is a consequence of a change that its Intent does not cover.
type Surprise struct {
	Caution api.Caution

	// Effect has at least the address that the surprise is about.
	Effect api.Effect

	// Detail is the mailbox for MissesMailbox, the target of an alias domain for EndsAddress, and the present value for Overwrites. Expires
	// is when that value ends, if it is temporary.
	Detail  string
	Expires time.Time
}

// The cautions beside those of package api.
const (
	EndsAddress   api.Caution = "ends-address"   // nobody is left to get the mail for an address that the change does not name
	LosesMail     api.Caution = "loses-mail"     // somebody whom the change is not about loses the mail for such an address
	MissesMailbox api.Caution = "misses-mailbox" // the address of the person is only an alias, and their mailbox is left alone
	Overwrites    api.Caution = "overwrites"     // an entry that is meant to be new replaces another
	StaysHosted   api.Caution = "stays-hosted"   // the relays remain responsible for a removed domain

	// Incomplete is about no address. The comparison is partial, so there may be further surprises.
	Incomplete api.Caution = "incomplete"

	// RevertsOnExpiry is for an edit of a temporary alias. The AfterExpiry of its effect has who gains and who loses the mail again then.
	RevertsOnExpiry api.Caution = "reverts-on-expiry"

	// UnprotectedElsewhere is api.Unprotected for the same name in an alias domain that the caller may not see.
	UnprotectedElsewhere api.Caution = "unprotected-elsewhere"

	// The address of these two is a sender.
	SenderAccepted   api.Caution = "sender-accepted"   // mail from the blocked sender still arrives
	SenderOverridden api.Caution = "sender-overridden" // a block stops a sender whom another entry lets in
)

// Outlook compares the stored tables with a planned change. Without Postfix, it has only the surprises that the entries themselves show.
func (d *Directory) Outlook(ctx context.Context, draft Draft, intent Intent) Outlook {
	c := d.newComparison(nil, draft)
	effects := c.run(ctx)
	effects, surprises := c.review(ctx, effects, intent)
	outlook := c.newOutlook(ctx, effects)
	// An undo of the newest change only returns to the state of a moment ago, so all its effects are intended.
	if intent.Undo != UndoNewest {
		outlook.Surprises = withoutAliasDomainRepeats(surprises, outlook.Effects)
	}
	return outlook
}

// PastOutlook is Outlook for a change that has been committed, and has no surprises. before and after have the items of the changed entries.
func (d *Directory) PastOutlook(ctx context.Context, before, after Draft) Outlook {
	c := d.newComparison(before, after)
	return c.newOutlook(ctx, c.run(ctx))
}

func (c *comparison) newOutlook(ctx context.Context, effects []api.Effect) Outlook {
	effects = notable(effects)
	// No list can depend on an address that has had no mail so far.
	mayAffectLists := slices.ContainsFunc(effects, func(effect api.Effect) bool { return effect.Unknown || movesMail(effect) && hadRecipients(effect) })
	return Outlook{
		Effects:            effects,
		Expiries:           c.expiries,
		IsPartial:          c.isPartial || ctx.Err() != nil,
		HasUnsearchedLists: mayAffectLists && c.HasUnsearchableLists(),
	}
}

// withoutAliasDomainRepeats drops a surprise about ann@old.example if there is the same one about ann@example.com, whose alias that is.
func withoutAliasDomainRepeats(surprises []Surprise, effects []api.Effect) []Surprise {
	type identity struct {
		caution api.Caution
		address string
	}
	exists := map[identity]bool{}
	for _, surprise := range surprises {
		exists[identity{caution: surprise.Caution, address: surprise.Effect.Address}] = true
	}
	originalOf := map[string]string{}
	for _, effect := range effects {
		originalOf[effect.Address] = effect.SameAs
	}
	return slices.DeleteFunc(surprises, func(surprise Surprise) bool {
		original := originalOf[surprise.Effect.Address]
		return original != "" && exists[identity{caution: surprise.Caution, address: original}]
	})
}
