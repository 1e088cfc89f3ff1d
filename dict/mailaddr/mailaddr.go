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

// Text is an address or a key. Functions return parts of it without copying, so a scan of a large table does not allocate.
type Text interface {
	string | []byte
}

// Cut splits an address at its last "@", as Postfix does. Without one, all of it is the local part.
func Cut[T Text](address T) (localPart, domain T, hasAt bool) {
	for at := len(address) - 1; at >= 0; at-- {
		if address[at] == '@' {
			return address[:at], address[at+1:], true
		}
	}
	return address, address[len(address):], false
}

// Split is Cut for a caller that treats "ann" and "ann@" alike.
func Split[T Text](address T) (localPart, domain T) {
	localPart, domain, _ = Cut(address)
	return localPart, domain
}

// LocalPart returns an address without its domain.
func LocalPart[T Text](address T) T {
	localPart, _ := Split(address)
	return localPart
}

// Domain returns the domain of an address. It is empty for a bare name, such as "root".
func Domain[T Text](address T) T {
	_, domain := Split(address)
	return domain
}

// KeyDomain returns the domain of a key of the form user@DOMAIN, @DOMAIN or DOMAIN. Unlike Domain, it takes a bare name for a domain.
func KeyDomain[T Text](key T) T {
	if _, domain, hasAt := Cut(key); hasAt {
		return domain
	}
	return key
}

// WithExtension appends an extension, which includes its delimiter, to the local part of an address.
func WithExtension(address, extension string) string {
	localPart := LocalPart(address)
	return localPart + extension + address[len(localPart):]
}

// Quote returns the external form of an address, in which the local part has quotes if it needs them.
func Quote(address string) string {
	localPart := LocalPart(address)
	return QuoteLocalPart(localPart) + address[len(localPart):]
}

// QuoteLocalPart encloses a local part in quotes, unless it is a dot-string (quote_822_local.c).
func QuoteLocalPart(localPart string) string {
	if !NeedsQuotes(localPart) {
		return localPart
	}
	escaped := strings.ReplaceAll(localPart, `\`, `\\`)
	return `"` + strings.ReplaceAll(escaped, `"`, `\"`) + `"`
}

// NeedsQuotes reports whether the external form of a local part is enclosed in quotes.
func NeedsQuotes(localPart string) bool {
	return !isDotString(localPart)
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

// IsDomain reports whether name is a fully qualified hostname: it has a dot, and its last label starts with a letter. That excludes
// other kinds of keys, such as "root" or "192.0.2".
func IsDomain(name string) bool {
	_, lastLabel, hasDot := strings.CutLast(name, ".")
	first, _ := utf8.DecodeRuneInString(lastLabel)
	return hasDot && unicode.IsLetter(first) && IsHostname(name)
}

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
