// Package role determines what Postfix uses a table for, and checks whether values suit that use.
//
// The role of a table comes from main.cf. If main.cf does not mention the table, or this host has no
// Postfix, the role is guessed from the first entries.
package role

import (
	"iter"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix"
)

// A Role is what Postfix uses a table for.
type Role int

// The roles.
const (
	Other        Role = iota // none of the following, or unknown
	Rules                    // a cidr, regexp or pcre table, whatever it is used for
	Aliases                  // virtual(5)
	LocalAliases             // aliases(5)
	SenderAccess             // access(5), looked up by sender
	Access                   // access(5), looked up by anything else
	Transport                // transport(5)
	Rewriting                // canonical(5), generic(5) or a BCC map
	Recipients               // a list of valid recipients
)

// HoldsRecipientLists reports whether the values of such a table are lists of recipients.
func (r Role) HoldsRecipientLists() bool {
	return r == Aliases || r == LocalAliases
}

// usePatterns assigns roles to the uses of a table. A pattern is matched against the parameter, a
// space, and the keyword before the table. If a table has several uses, the earliest pattern wins.
var usePatterns = []struct {
	pattern *regexp.Regexp
	role    Role
}{
	{regexp.MustCompile(`^virtual_alias_maps `), Aliases},
	{regexp.MustCompile(`^alias_maps `), LocalAliases},
	{regexp.MustCompile(` check_sender_access$|^smtpd_sender_restrictions $`), SenderAccess},
	{regexp.MustCompile(` check_\w+_access$|^smtpd_\w+_restrictions `), Access},
	{regexp.MustCompile(`transport_maps `), Transport},
	{regexp.MustCompile(`(canonical|generic|bcc)_maps `), Rewriting},
	{regexp.MustCompile(`^virtual_mailbox_maps `), Other}, // its values matter, unlike those of Recipients
	{regexp.MustCompile(`_recipient_maps `), Recipients},
}

// FromUses returns the role of a table with fixed keys that main.cf uses in the given places.
func FromUses(uses []postfix.Use) Role {
	for _, candidate := range usePatterns {
		for _, use := range uses {
			if candidate.pattern.MatchString(use.Parameter + " " + use.Keyword) {
				return candidate.role
			}
		}
	}
	return Other
}

// Limits of the sample that Guess examines.
const (
	sampleEntries    = 100
	sampleValueBytes = 200
)

// Guess returns the role that more than half of the first entries of a table fit, or Other.
func Guess(table *fsm.Table) Role {
	return GuessFrom(table.After(nil))
}

// GuessFrom is Guess for some of the entries of a table.
func GuessFrom(entries iter.Seq2[[]byte, []byte]) Role {
	votes := map[Role]int{}
	sampled := 0
	for _, value := range entries {
		votes[guessFromValue(string(value[:min(len(value), sampleValueBytes)]))]++
		sampled++
		if sampled == sampleEntries {
			break
		}
	}

	// "OK" is typical of a list of recipients, but beside other actions it is an action too.
	if votes[SenderAccess] > 0 {
		votes[SenderAccess] += votes[Recipients]
		delete(votes, Recipients)
	}
	for role, count := range votes {
		if count > sampled/2 {
			return role
		}
	}
	return Other
}

// guessFromValue returns the role that one value suggests.
func guessFromValue(value string) Role {
	switch {
	case strings.EqualFold(value, "OK"):
		return Recipients
	case dict.IsActionOrTransport(value) && IsAction(value, nil):
		return SenderAccess
	case IsTransport(value):
		return Transport
	case strings.Contains(value, "@") && IsAddress(SplitRecipients(value)[0]):
		return Aliases
	default:
		return Other
	}
}
