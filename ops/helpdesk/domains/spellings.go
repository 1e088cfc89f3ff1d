package domains

// An international domain has two spellings, such as bücher.example and xn--bcher-kva.example. Postfix looks up whichever the client has
// sent, so a table needs entries for both. This file lists the spellings of a domain or an address.

import (
	"golang.org/x/net/idna"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// Spellings returns the folded keys under which Postfix looks up a domain, starting with the given one.
func Spellings(domain string) []string {
	folded := fold(domain)
	profile := idna.New(idna.MapForLookup(), idna.StrictDomainName(false))
	if !dict.IsASCII([]byte(domain)) {
		ascii, err := profile.ToASCII(domain)
		if err != nil || ascii == folded {
			return []string{folded}
		}
		return []string{folded, ascii}
	}
	unicode, err := profile.ToUnicode(domain)
	// Folding turns ß into ss, which gives the name of somebody else's domain.
	if err != nil || unicode == folded || fold(unicode) != unicode {
		return []string{folded}
	}
	return []string{folded, unicode}
}

// KeySpellings is Spellings for a key of the form user@DOMAIN, @DOMAIN or DOMAIN.
func KeySpellings(key string) []string {
	domainStart := len(key) - len(mailaddr.KeyDomain(key))
	var keys []string
	for _, domain := range Spellings(key[domainStart:]) {
		keys = append(keys, fold(key[:domainStart])+domain)
	}
	return keys
}

func fold(text string) string {
	return string(dict.Fold([]byte(text)))
}
