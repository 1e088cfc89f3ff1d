package lint

// This file has the grammar of the keys that Postfix looks up. key.go recognizes common mistakes, and can say what was meant. Any other key
// is reported here if no client, address or domain could produce it, as with "Ip:192.0.2.1" or "192.0.2.10-20" in a table of clients.

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

var (
	// taggedKey matches a key that starts with a tag, as in a link, in Active Directory or in Sendmail's access file. It captures the tag
	// and the rest.
	taggedKey = regexp.MustCompile(`(?i)^([a-z][a-z0-9_-]*[:;]/*)(.*[@.:].*)$`)

	// hexGroups matches groups of hexadecimal digits with colons between them: an IPv6 address or network, or a fingerprint.
	hexGroups = regexp.MustCompile(`(?i)^[0-9a-f]{0,4}(:[0-9a-f]{0,4})+$`)

	// leadingZero matches an IP address or network in which a number starts with a needless 0.
	leadingZero = regexp.MustCompile(`(^|[.:])0[^.:]`)
)

// tagFlaw checks for a tag before the key. lmtp(8) has next hops that start with inet: or unix:.
func tagFlaw(key string, u model.Use) flaw {
	if !strings.ContainsAny(key, ":;") {
		return flaw{} // This test is much faster than the regular expression.
	}
	parts := taggedKey.FindStringSubmatch(key)
	isSocket := strings.HasPrefix(u.Parameter, "lmtp_") && (strings.HasPrefix(key, "inet:") || strings.HasPrefix(key, "unix:"))
	_, isIP := model.FirstAddressOf(key) // The first group of fd00::/8 looks like a tag.
	if parts == nil || isSocket || isIP || hexGroups.MatchString(key) {
		return flaw{}
	}
	return flaw{why: "Postfix looks up keys without the prefix " + parts[1], hint: "write " + findings.Shorten(parts[2])}
}

// formFlaw checks that a key has one of the forms that a use looks up.
func formFlaw(key string, u model.Use) flaw {
	_, domain, hasAtSign := mailaddr.Cut(key)
	switch {
	case u.Keys == catalog.HostKeys && looksUpHosts(u):
		return hostFormFlaw(key, u)
	case u.Keys == catalog.DomainKeys && u.Role == catalog.Domains:
		return domainFormFlaw(key)
	case u.Keys == catalog.AddressKeys && hasAtSign:
		return domainFormFlaw(domain)
	case u.Keys != catalog.SenderKeys && u.Keys != catalog.RecipientKeys && u.Keys != catalog.TransportKeys:
		return flaw{} // A login, a local name or a HELO name can be nearly any text.
	case key == "*" || strings.HasSuffix(key, "@") || strings.EqualFold(key, u.Service.Value("smtpd_null_access_lookup_key")):
		return flaw{}
	case hasAtSign:
		return domainFormFlaw(domain)
	default:
		return domainFormFlaw(key)
	}
}

// looksUpHosts reports whether a use has only verified names and IP addresses, as opposed to what a client says or its certificate.
func looksUpHosts(u model.Use) bool {
	return u.Restriction != "check_helo_access" && u.Restriction != "check_ccert_access" && u.Parameter != "relay_clientcerts"
}

// domainFormFlaw checks a domain, which may start with a dot or be an address literal.
func domainFormFlaw(domain string) flaw {
	isLiteral := strings.HasPrefix(domain, "[") && strings.HasSuffix(domain, "]")
	if isLiteral || mailaddr.IsHostname(strings.TrimPrefix(domain, ".")) {
		return flaw{}
	}
	return flaw{why: fmt.Sprintf("%q is not a valid domain", findings.Shorten(domain)), hint: "correct the key, or delete it"}
}

// hostFormFlaw checks the name of a host, its IP address, or the leading part of that address.
func hostFormFlaw(key string, u model.Use) flaw {
	addr, err := netip.ParseAddr(key)
	switch {
	case err == nil && addr.Zone() != "":
		return flaw{why: "Postfix looks up an IP address without its zone", hint: "write " + addr.WithZone("").String()}
	case err == nil && !strings.EqualFold(key, addr.Unmap().String()):
		return flaw{why: "Postfix looks up an IP address only in its shortest form", hint: "write " + addr.Unmap().String()}
	case err == nil:
		return flaw{}
	case (hexGroups.MatchString(key) || isNumeric(key)) && leadingZero.MatchString(key):
		return flaw{why: "Postfix looks up an IP address without leading zeros", hint: "remove them"}
	case isIPv4Network(key), isIPv6Network(strings.ToLower(key)):
		return flaw{}
	case hexGroups.MatchString(key):
		return flaw{why: "no IPv6 address starts like that in its shortest form", hint: "put the network into a cidr table"}
	case !isNumeric(key) && mailaddr.IsHostname(strings.TrimPrefix(key, ".")):
		return flaw{}
	default:
		return flaw{
			why:  cmp.Or(u.Restriction, u.Parameter) + " looks up only hostnames and IP addresses",
			hint: "write one host or address for each entry, or put a network into a cidr table",
		}
	}
}

// isNumeric reports whether a key is meant as IPv4, perhaps with a range. No top-level domain consists of digits.
func isNumeric(key string) bool {
	return strings.Contains(key, ".") && strings.Trim(key, "0123456789.-") == ""
}

// isIPv4Network reports whether a key has the first one to three octets of an IPv4 address, as access(5) writes a network.
func isIPv4Network(key string) bool {
	const octets = 4
	missing := octets - len(strings.Split(key, "."))
	if missing <= 0 {
		return false
	}
	addr, err := netip.ParseAddr(key + strings.Repeat(".0", missing))
	return err == nil && addr.Is4()
}

// isIPv6Network reports whether access(5) finds a key by shortening an IPv6 address. Postfix writes the address in its shortest form, and
// then cuts it at one colon after another. So for 2001:db8::1, it also looks up "2001:db8:", "2001:db8" and "2001".
func isIPv6Network(key string) bool {
	const groups = 8
	missing := max(1, groups-len(strings.Split(key, ":")))
	// If any address starts with the key, one of these does. The last one has a run of zeros, which keeps those in the key from becoming "::".
	for _, rest := range []string{":", strings.Repeat(":1", missing), ":1::"} {
		addr, err := netip.ParseAddr(key + rest)
		if err == nil && addr.Zone() == "" && addr.String() == key+rest {
			return true
		}
	}
	return false
}
