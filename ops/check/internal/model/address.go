package model

// This file has the forms of addresses and keys, and the invented addresses with which the steps trace mail.

import (
	"net/netip"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/route"
)

// AnyLocalPart stands for all addresses of a domain. It has no character that is used as a recipient_delimiter.
const AnyLocalPart = "anyaddress"

// MaxDomains limits the number of domains that a check keeps in memory.
const MaxDomains = 100_000

// SampleAddress returns an address that matches a key of the form user@domain, @domain, domain, .domain or *.
func SampleAddress(key string) string {
	switch {
	case key == "*":
		return AnyLocalPart + "@any-domain.invalid"
	case strings.HasPrefix(key, "@"):
		return AnyLocalPart + key
	case strings.Contains(key, "@"):
		return key
	case strings.HasPrefix(key, "."):
		return AnyLocalPart + "@any" + key
	default:
		return AnyLocalPart + "@" + key
	}
}

// IsOrdinaryAddress reports whether a key is user@domain, in lower case and without special characters.
func IsOrdinaryAddress(key string) bool {
	localPart, domain := mailaddr.Split(key)
	return IsPlain(localPart) && IsPlain(domain)
}

// IsPlain reports whether text is not empty, and has only lower-case letters, digits and harmless punctuation.
func IsPlain(text string) bool {
	for i := range len(text) {
		b := text[i]
		isAlphanumeric := ('a' <= b && b <= 'z') || ('0' <= b && b <= '9')
		if !isAlphanumeric && b != '.' && b != '-' && b != '_' && b != '+' && b != '=' {
			return false
		}
	}
	return text != ""
}

// IsLocalhost reports whether a domain is a name such as localhost or localhost.example.com.
func IsLocalhost(domain string) bool {
	firstLabel, _, _ := strings.Cut(domain, ".")
	return firstLabel == "localhost"
}

// WithoutBrackets removes the square brackets that Postfix allows around an IP address.
func WithoutBrackets(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "[", ""), "]", "")
}

// FirstAddressOf returns the address in an element of mynetworks, unless that is a name, a file or a table.
func FirstAddressOf(network string) (addr netip.Addr, isNetwork bool) {
	text, _, _ := strings.Cut(WithoutBrackets(network), "/")
	addr, err := netip.ParseAddr(text)
	return addr, err == nil
}

// Strangers returns ways to send mail that have nothing in common, so that only a rule against everybody stops them all.
func Strangers() []route.Mail {
	return []route.Mail{
		{Client: "mail.first.test[23.45.67.89]", Helo: "mail.first.test", From: "ann@first.test"},
		{Client: "out.second.example[98.76.54.32]", Helo: "out.second.example", From: "jo.ng@second.example"},
		{Client: "mx.third.invalid[145.23.4.56]", Helo: "mx.third.invalid", From: "news-7@third.invalid"},
	}
}
