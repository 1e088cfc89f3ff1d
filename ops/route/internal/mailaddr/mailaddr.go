// Package mailaddr has the syntax of addresses and hostnames as Postfix understands it.
//
// Addresses are in Postfix's internal form, which has no quotes: the address "a b"@example.com is a b@example.com.
package mailaddr

import (
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The maximum lengths of a hostname and of one of its labels.
const (
	maxHostnameLength = 255
	maxLabelLength    = 63
)

// Split splits an address at its last "@". The domain is empty if there is none.
func Split(address string) (localPart, domain string) {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address, ""
	}
	return address[:at], address[at+1:]
}

// WithExtension appends an extension, which includes its delimiter, to the local part of an address.
func WithExtension(address, extension string) string {
	localPart, _ := Split(address)
	return localPart + extension + address[len(localPart):]
}

// Quote returns the external form of an address, in which the local part has quotes if it needs them.
func Quote(address string) string {
	localPart, _ := Split(address)
	return QuoteLocalPart(localPart) + address[len(localPart):]
}

// QuoteLocalPart encloses a local part in quotes, unless it is a dot-string (quote_822_local.c).
func QuoteLocalPart(localPart string) string {
	if isDotString(localPart) {
		return localPart
	}
	escaped := strings.ReplaceAll(localPart, `\`, `\\`)
	return `"` + strings.ReplaceAll(escaped, `"`, `\"`) + `"`
}

// isDotString reports whether text is a sequence of atoms with single dots between them.
func isDotString(text string) bool {
	if text == "" || text[0] == '.' || text[len(text)-1] == '.' || strings.Contains(text, "..") {
		return false
	}
	return !strings.ContainsAny(text, ` ()<>@,;:\"[]`) && !strings.ContainsFunc(text, unicode.IsControl)
}

// IsHostname reports whether name is a syntactically valid hostname or domain (valid_hostname.c). It accepts non-ASCII
// letters.
func IsHostname(name string) bool {
	if len(name) > maxHostnameLength || strings.Trim(name, "0123456789.") == "" {
		return false
	}
	for label := range strings.SplitSeq(name, ".") {
		if !isLabel(label) {
			return false
		}
	}
	return true
}

// isLabel reports whether text is one label of a hostname.
func isLabel(text string) bool {
	if text == "" || utf8.RuneCountInString(text) > maxLabelLength || text[0] == '-' || text[len(text)-1] == '-' {
		return false
	}
	for _, r := range text {
		if r != '-' && r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) {
			return false
		}
	}
	return true
}

// IsIP reports whether text is a bare IP address.
func IsIP(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

// ParseLiteral parses an address literal: [192.0.2.1] or [IPv6:2001:db8::1] (valid_mailhost_addr.c).
func ParseLiteral(domain string) (addr netip.Addr, ok bool) {
	if !strings.HasPrefix(domain, "[") || !strings.HasSuffix(domain, "]") {
		return netip.Addr{}, false
	}
	text, tagged := strings.CutPrefix(strings.ToLower(domain[1:len(domain)-1]), "ipv6:")
	addr, err := netip.ParseAddr(text)
	if err != nil || addr.Is6() != tagged {
		return netip.Addr{}, false
	}
	return addr, true
}

// TrimTrailingDot removes a single dot from the end of a domain. Like Postfix, it leaves "." and "example.com.."
// unchanged, so that they are rejected as malformed later.
func TrimTrailingDot(domain string) string {
	if domain == "." || strings.HasSuffix(domain, "..") {
		return domain
	}
	return strings.TrimSuffix(domain, ".")
}
