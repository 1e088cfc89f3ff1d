// Package role determines the main use of a table, and recognizes the addresses in its values.
//
// The uses of a table come from main.cf. If main.cf does not mention the table, or no relay has Postfix, one is guessed from the
// first entries.
package role

import (
	"iter"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

// precedence orders the grammars by how much they say about a table. For example, a table of aliases often doubles as a list of
// recipients, but its values must still be addresses.
var precedence = []catalog.Grammar{
	catalog.AddressList, catalog.LocalTargets, catalog.AccessAction, catalog.TransportNextHop, catalog.TransportOrDunno,
	catalog.OneAddress, catalog.MailboxPath, catalog.Ignored,
}

// FromUses returns the entry that describes a table best, among those of its uses.
func FromUses(uses []catalog.Use) catalog.Entry {
	for _, grammar := range precedence {
		var best catalog.Entry
		for _, use := range uses {
			entry := catalog.Of(use)
			// Among equal grammars, senders win over other access tables, and recipients over domains.
			isPreferred := entry.Keys == catalog.SenderKeys || entry.Role == catalog.Recipients
			if entry.Values == grammar && (best.Values != grammar || isPreferred) {
				best = entry
			}
		}
		if best.Values == grammar {
			return best
		}
	}
	return catalog.Entry{}
}

// The uses that can be guessed, by their names in the catalog.
const (
	aliases      = "virtual_alias_maps"
	recipients   = "relay_recipient_maps"
	senderAccess = "check_sender_access"
	transport    = "transport_maps"
	unknown      = ""
)

// Limits of the sample that Guess examines.
const (
	sampleEntries    = 100
	sampleValueBytes = 200
)

// Guess returns the use that more than half of the first entries of a table fit, or the zero Entry.
func Guess(table *fsm.Table) catalog.Entry {
	return GuessFrom(table.After(nil))
}

// GuessFrom is Guess for some of the entries of a table.
func GuessFrom(entries iter.Seq2[[]byte, []byte]) catalog.Entry {
	votes := map[string]int{}
	sampled := 0
	for _, value := range entries {
		votes[guessFromValue(string(value[:min(len(value), sampleValueBytes)]))]++
		sampled++
		if sampled == sampleEntries {
			break
		}
	}

	// "OK" is typical of a list of recipients, but beside other actions it is an action too.
	if votes[senderAccess] > 0 {
		votes[senderAccess] += votes[recipients]
		delete(votes, recipients)
	}
	for name, count := range votes {
		if count > sampled/2 {
			return catalog.Named(name)
		}
	}
	return catalog.Entry{}
}

// guessFromValue returns the use that one value suggests.
func guessFromValue(value string) string {
	keyword, _ := dict.NextWord(value)
	switch {
	case strings.EqualFold(value, "OK"):
		return recipients
	case dict.IsActionOrTransport(value) && !strings.Contains(keyword, ":"):
		return senderAccess
	case strings.Contains(value, "@") && IsAddress(SplitRecipients(value)[0]):
		return aliases
	case dict.IsActionOrTransport(value):
		return transport
	default:
		return unknown
	}
}
