package copytable

// A copy has a set of the words in the rows, and treats all keys alike whose words are not in it. If the query splits addresses, then
// info@example.com has the words "info" and "example.com". Those say nothing about info@example.net, whose two words may both be in the
// set too. So the copy would have to ask for each combination of a local part and a domain.
//
// Most such queries compare a local part only together with a domain. The set then also has each pair that the query can find. A key with
// any other pair gets the answer for an unknown user of its domain.

import (
	"math/bits"
	"strings"
)

// An Address is a local part with the domain that follows it, each a single word. The domain is empty if there is none.
type Address struct {
	Local  string
	Domain string
}

// Addresses returns the addresses in a key or a cell.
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

// hashes yields a hash for each combination of the spellings of both parts.
func (a Address) hashes(yield func(uint64) bool) {
	for local := range (Word{Text: a.Local}).hashes {
		for domain := range (Word{Text: a.Domain}).hashes {
			if !yield(local ^ bits.RotateLeft64(domain, 1) ^ addressSalt) { // The rotation tells a@b from b@a.
				return
			}
		}
	}
}

// AddAddress adds an address that the query may find.
func (l *WordList) AddAddress(address Address) {
	for hash := range address.hashes {
		l.numbers = append(l.numbers, pack(hash, 0))
	}
}

// lacksAddress reports whether it is certain that no row has the local part of a key together with its domain.
func (r *Rule) lacksAddress(key Key, words Index) bool {
	address := Address{Local: key.LocalPart(), Domain: key.Domain}
	if !r.HasAddresses || !r.isOneWord(address.Local) {
		return false
	}
	if key.Domain == AnyDomain {
		return true
	}
	if key.Domain != "" && !r.isOneWord(key.Domain) {
		return false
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
