package copytable

// A fallback copy answers Postfix's lookups while the database is down. It keeps a set of the words in the rows. For the addresses
// ann@example.com and info@example.net, those are
//
//	words   ann, info, example.com, example.net
//	pairs   (ann, example.com), (info, example.net)
//
// The key bob@example.com has a word that is not in the set, so it gets the stored answer for an unknown user of its domain. But both words
// of info@example.com are in the set. With words alone, the copy would have to look up each combination of a local part and a domain.
//
// Most queries compare a local part only together with a domain. The set then also has each pair that the query can find, and
// Rule.HasAddresses is true. A key with any other pair, such as info@example.com, gets the answer for an unknown user too.

import (
	"math/bits"
	"strings"
)

// An Address is a local part with the domain that follows it, each a single word. The domain is empty if there is none.
type Address struct {
	Local  string
	Domain string
}

// Addresses returns the addresses in a key or a cell. For "ann@example.com, bob", they are (ann, example.com) and (bob, "").
func (r *Rule) Addresses(text string) []Address {
	var addresses []Address
	for word := range r.Words(text) {
		last := len(addresses) - 1
		if word.FollowsLocalPart && last >= 0 && addresses[last].Domain == "" {
			addresses[last].Domain = word.Text
		} else {
			addresses = append(addresses, Address{Local: word.Text})
		}
	}
	return addresses
}

// addressSalt keeps the hashes of addresses apart from those of words.
const addressSalt = 0xc2b2ae3d27d4eb4f

// hashes yields a hash for each combination of the spellings of both parts. A word outside ASCII has several spellings,
// because a server may ignore its accents.
func (a Address) hashes(yield func(uint64) bool) {
	for local := range (Word{Text: a.Local}).hashes {
		for domain := range (Word{Text: a.Domain}).hashes {
			if !yield(local ^ bits.RotateLeft64(domain, 1) ^ addressSalt) { // The rotation tells a@b from b@a.
				return
			}
		}
	}
}

// AddAddress adds an address that the query may find. The list has one number for each hash, into which a word also packs a digest of its
// rows.
func (l *WordList) AddAddress(address Address) {
	const noDigest = 0 // Only the presence of an address matters.
	for hash := range address.hashes {
		l.numbers = append(l.numbers, pack(hash, noDigest))
	}
}

// lacksAddress reports whether it is certain that no row has the local part of a key together with its domain.
func (r *Rule) lacksAddress(key Key, words Index) bool {
	address := Address{Local: key.LocalPart(), Domain: key.Domain}
	if !r.HasAddresses || !r.isOneWord(address.Local) {
		return false
	}
	if key.Domain == AnyDomain {
		return true // This marker stands for the domains that are in no row, so no pair has one.
	}
	if key.Domain != "" && !r.isOneWord(key.Domain) {
		return false // A pair has single words, so the set says nothing about this key.
	}
	for hash := range address.hashes {
		if _, isPresent := findHash(words, hash); isPresent {
			return false
		}
	}
	return true
}

func (r *Rule) isOneWord(text string) bool {
	return text != "" && !strings.ContainsFunc(text, r.isSeparator)
}
