package api

import (
	"slices"
	"time"
)

// An Effect says how a change alters who gets the mail for one address.
type Effect struct {
	// Address has the form @DOMAIN for the addresses that have no entry of their own.
	Address string `json:"address"`

	// Now compares the tables as they are before and after the change.
	Now Shift `json:"now"`

	// AfterExpiry compares them as they will be once all temporary values have expired. It is nil if that makes no difference.
	AfterExpiry *Shift `json:"after_expiry,omitempty"`

	// Expires is when AfterExpiry begins to apply.
	Expires time.Time `json:"expires,omitzero"`

	// Unknown is true if a table cannot be read, or the caller may not see it. The shifts are then empty.
	Unknown bool `json:"unknown,omitempty"`

	Caution Caution `json:"caution,omitempty"`

	// SameAs is set if the address is a twin: the same user has the same shifts in another domain, as with an alias domain. It is the
	// Address of that other effect, which is no twin itself.
	SameAs string `json:"same_as,omitempty"`
}

// LastingShift returns who gains and who loses mail permanently by the change.
//
// AfterExpiry alone does not say that. If a change ends a holiday forward from Carol to Bob early, it makes no difference once the
// forward would have expired, so AfterExpiry lists nobody. Yet Carol keeps the mail that she gains now, and Bob never gets it again.
func (e Effect) LastingShift() Shift {
	if e.AfterExpiry == nil {
		return e.Now
	}
	later := *e.AfterExpiry
	getsMailLater := func(recipient string) bool { return slices.Contains(later.Recipients, recipient) }
	lacksMailLater := func(recipient string) bool { return !getsMailLater(recipient) }
	later.Gains = union(later.Gains, slices.DeleteFunc(slices.Clone(e.Now.Gains), lacksMailLater))
	later.Loses = union(later.Loses, slices.DeleteFunc(slices.Clone(e.Now.Loses), getsMailLater))
	return later
}

// union returns the sorted elements of two lists, without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// A Shift compares the final recipients of a message before and after a change. Each list is sorted.
type Shift struct {
	Gains      []string `json:"gains,omitempty"`
	Loses      []string `json:"loses,omitempty"`
	Recipients []string `json:"recipients,omitempty"` // after the change; empty if the message is rejected or bounces

	// Internal is true if, after the change, only senders of the site itself reach anybody. The lists describe their mail if strangers
	// have reached nobody before either.
	Internal bool `json:"internal,omitempty"`
}

// A Caution marks an Effect that is valid, but often not intended.
type Caution string

// The cautions.
const (
	TakesOver        Caution = "takes-over"        // an alias takes the mail of an existing address away from those who get it now
	TemporaryAddress Caution = "temporary-address" // a temporary alias is for an address that does not exist
	BlocksDomain     Caution = "blocks-domain"     // an access rule refuses a hosted domain; Address is that domain, and the shifts are empty

	SharesMail  Caution = "shares-mail" // somebody gains the mail of an address that the change does not name, such as a list
	Unprotected Caution = "unprotected" // through this address, strangers reach recipients whom a rule has protected from them
	Ineffective Caution = "ineffective" // the mail does not go where the change is meant to send it, because another entry decides
	LeavesSite  Caution = "leaves-site" // the address leads into a domain that is no longer hosted, so its mail is sent outside
)

// A PersonReport says what an arrival, a change of name or a departure ends, and what it leaves to be done.
type PersonReport struct {
	Ending    []string `json:"ending,omitempty"`    // the other addresses that end with the person's own
	Staying   []Place  `json:"staying,omitempty"`   // entries that would have to change, but that the caller cannot change
	Undecided []Place  `json:"undecided,omitempty"` // entries that stay, because it is not known whether they are the person's
	Accepted  []string `json:"accepted,omitempty"`  // addresses of a departing person that cannot be made to reject mail

	// Targets are the addresses to which a departing person's alias has led, and that are hosted or remain in some list. They may be the
	// person's mailbox, or a colleague.
	Targets []string `json:"targets,omitempty"`

	Tokens  []PersonToken `json:"tokens,omitempty"`
	Remarks []string      `json:"remarks,omitempty"` // complete sentences
}

// A Place identifies an entry.
type Place struct {
	Table string `json:"table"` // empty for a pattern table, or for one outside postraft
	Key   string `json:"key"`
}

// A PersonToken is a token that has the name of a departing person.
type PersonToken struct {
	Name      string `json:"name"`
	CanRevoke bool   `json:"can_revoke"`
	Revoked   bool   `json:"revoked"` // after a dry run: it would be
}

// A PersonReply is the reply to an arrival, a change of name or a departure.
type PersonReply struct {
	BatchReply
	PersonReport

	// Digest identifies the changes of a dry run. With it as the parameter "digest", a request makes exactly those or none.
	Digest string `json:"digest,omitempty"`
}
