package route

import (
	"fmt"
	"regexp"
	"strings"
)

// Local parts that have a special meaning to Postfix.
const (
	postmaster   = "postmaster"
	mailerDaemon = "mailer-daemon"
)

// maxHostnameLength is the maximum length of a hostname, in bytes.
const maxHostnameLength = 255

const (
	// atomSyntax matches an atom of RFC 5322, except one that contains "%" or "!", which Postfix may treat as a source
	// route, or "|", which introduces a command.
	atomSyntax = `[^\x00-\x20\x7f()<>@,;:\\".\[\]%!|]+`

	localPartSyntax = atomSyntax + `(\.` + atomSyntax + `)*`
	domainSyntax    = `[-.\w\pL]+`
)

var (
	// plainAddressPattern matches the addresses that the model can follow: user or user@domain, without quotes,
	// comments, source routes or address literals.
	plainAddressPattern = regexp.MustCompile(`^` + localPartSyntax + `(@` + domainSyntax + `)?$`)

	// labelPattern matches one label of a hostname: up to 63 characters that neither start nor end with a hyphen.
	labelPattern = regexp.MustCompile(`^[\w\pL]([-\w\pL]{0,61}[\w\pL])?$`)
)

// A rewriter converts addresses to the standard user@domain form. It models the rewrite service of trivial-rewrite(8);
// see rewrite.c, and "Rewrite addresses to standard form" in ADDRESS_REWRITING_README.
type rewriter struct {
	recorder *recorder
	config   *config
}

// standardize returns the standard form of an address. It aborts the trace at an address that the model cannot follow,
// and then returns the address unchanged.
func (r *rewriter) standardize(address string) string {
	if !r.canFollow(address) {
		why := fmt.Sprintf("The address %q is not of the plain form user@domain, so it is not followed.", address)
		r.recorder.abort("", why)
		return address
	}

	localPart, domain := splitAddress(address)
	if domain == "" {
		domain = r.config.myorigin()
		r.recorder.explain("myorigin", "%s has no domain and becomes %s@%s.", address, localPart, domain)
	}
	if !strings.Contains(domain, ".") && r.config.enabled("append_dot_mydomain") {
		domain += "." + r.config.value("mydomain")
		r.recorder.explain("append_dot_mydomain", "%s becomes %s@%s.", address, localPart, domain)
	}
	return localPart + "@" + trimTrailingDot(domain)
}

// canFollow reports whether the model covers the way in which Postfix handles an address. It does not cover addresses
// that stay without a domain, or numeric domains that Postfix turns into address literals.
func (r *rewriter) canFollow(address string) bool {
	if !plainAddressPattern.MatchString(address) {
		return false
	}

	_, domain := splitAddress(address)
	switch {
	case domain == "":
		return r.config.enabled("append_at_myorigin")
	case isNumericDomain(domain):
		return !r.config.enabled("resolve_numeric_domain")
	default:
		return true
	}
}

// trimTrailingDot removes a single dot from the end of a domain. Like Postfix, it leaves "." and "example.com.."
// unchanged, so that they are rejected as malformed later.
func trimTrailingDot(domain string) string {
	if domain == "." || strings.HasSuffix(domain, "..") {
		return domain
	}
	return strings.TrimSuffix(domain, ".")
}

// splitAddress splits a plain address at its "@". The domain is empty if there is none.
func splitAddress(address string) (localPart, domain string) {
	localPart, domain, _ = strings.Cut(address, "@")
	return localPart, domain
}

// isValidHostname reports whether name is a syntactically valid hostname or domain (valid_hostname.c). It accepts
// non-ASCII letters.
func isValidHostname(name string) bool {
	if len(name) > maxHostnameLength || isNumericDomain(name) {
		return false
	}
	for label := range strings.SplitSeq(name, ".") {
		if !labelPattern.MatchString(label) {
			return false
		}
	}
	return true
}

// isNumericDomain reports whether a domain consists only of digits and dots.
func isNumericDomain(domain string) bool {
	return strings.Trim(domain, "0123456789.") == ""
}
