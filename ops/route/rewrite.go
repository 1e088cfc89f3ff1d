package route

import (
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// Local parts that have a special meaning to Postfix.
const (
	postmaster   = "postmaster"
	mailerDaemon = "mailer-daemon"
)

// routingOperators are the characters with which a local part can name another host.
const routingOperators = "@%!"

// A rewriter converts addresses to the standard user@domain form. It models the rewrite service of trivial-rewrite(8);
// see rewrite.c, and "Rewrite addresses to standard form" in ADDRESS_REWRITING_README.
type rewriter struct {
	recorder *recorder
	config   *config
	lists    *listMatcher
}

// standardize returns the standard form of an address in internal form, such as one in an envelope. The null address stays empty.
//
// Postfix quotes the local part first if it needs that, so the "%" is an operator in "ann%example.com", but not in "ann b%example.com".
func (r *rewriter) standardize(address string) string {
	address, masked := withoutSourceRoute(address, address)
	if !strings.Contains(address, "@") && mailaddr.NeedsQuotes(address) {
		masked = strings.Repeat("x", len(address))
	}
	return r.standardizeMember(dict.Recipient{Address: address, Masked: masked})
}

// standardizeMember returns the standard form of an address that was written in a table or a file. Only the operators that are neither
// quoted nor escaped count. So ann\@example.com has no domain, and becomes "ann@example.com"@$myorigin.
func (r *rewriter) standardizeMember(member dict.Recipient) string {
	if member.Masked == "" || member.Masked == "@" {
		return ""
	}
	address, masked := withoutSourceRoute(member.Address, member.Masked)
	if !strings.Contains(masked, "@") {
		address = r.addDomain(address, masked)
	}

	localPart, domain := mailaddr.Split(address)
	if domain == "" {
		return address
	}
	if !strings.ContainsAny(domain, ".[") && r.config.enabled("append_dot_mydomain") {
		domain += "." + r.config.value("mydomain")
		r.recorder.explain("append_dot_mydomain", "%s becomes %s@%s.", address, localPart, domain)
	}
	return localPart + "@" + mailaddr.TrimTrailingDot(domain)
}

// withoutSourceRoute drops the start of an address such as @relay:user@domain. For masked, see dict.Recipient.
func withoutSourceRoute(address, masked string) (mailbox, maskedMailbox string) {
	_, rest, hasColon := strings.Cut(masked, ":")
	if !hasColon || masked[0] != '@' || rest == "" {
		return address, masked
	}
	return address[len(masked)-len(rest):], rest
}

// addDomain returns the form user@domain of host!user, user%domain or user. For masked, see dict.Recipient.
func (r *rewriter) addDomain(address, masked string) string {
	bang := strings.IndexByte(masked, '!')
	percent := strings.LastIndexByte(masked, '%')

	var parameter, result string
	switch {
	case bang >= 0 && r.config.enabled("swap_bangpath"):
		parameter, result = "swap_bangpath", address[bang+1:]+"@"+address[:bang]
	case percent >= 0 && r.config.enabled("allow_percent_hack"):
		parameter, result = "allow_percent_hack", address[:percent]+"@"+address[percent+1:]
	case r.config.enabled("append_at_myorigin"):
		parameter, result = "myorigin", address+"@"+r.config.myorigin()
	default:
		return address
	}
	r.recorder.explain(parameter, "%s has no domain and becomes %s.", address, result)
	return result
}

// unwrap returns the address by which a standard address is routed. If the domain is local and the local part names
// another host, as in user%elsewhere@localhost, that is the address of the other host (resolve_addr in resolve.c).
func (r *rewriter) unwrap(address string) (string, error) {
	for {
		if address == "" {
			address = r.config.value("empty_address_recipient")
		}
		if !strings.Contains(address, "@") && r.namesAnotherHost(address) {
			address = r.addressIn(address)
		}
		if !strings.Contains(address, "@") {
			return address + "@" + r.config.value("myhostname"), nil
		}

		localPart, domain := mailaddr.Split(address)
		if !r.namesAnotherHost(localPart) {
			return address, nil
		}
		isLocal, err := r.lists.isLocalDomain(domain)
		if err != nil || !isLocal {
			return address, err
		}
		address = r.addressIn(localPart)
	}
}

// addressIn returns the standard form of the address in a local part that names another host.
func (r *rewriter) addressIn(localPart string) string {
	// Between quotes, Postfix looks for "%" before it looks for "!".
	user, domain, hasPercent := strings.CutLast(localPart, "%")
	isQuotedPercentForm := hasPercent && mailaddr.NeedsQuotes(localPart) && !strings.Contains(localPart, "@")
	if isQuotedPercentForm && r.config.enabled("allow_percent_hack") {
		return r.standardize(user + "@" + domain)
	}
	return r.standardizeMember(dict.Recipient{Address: localPart, Masked: localPart})
}

// namesAnotherHost reports whether a local part contains a routing operator that is enabled. With
// resolve_dequoted_address = no, a local part that needs quotes is only a name, as "ann@example.com" is that of an account.
func (r *rewriter) namesAnotherHost(localPart string) bool {
	if mailaddr.NeedsQuotes(localPart) && r.config.disabled("resolve_dequoted_address") {
		return false
	}
	return strings.Contains(localPart, "@") ||
		(strings.Contains(localPart, "!") && r.config.enabled("swap_bangpath")) ||
		(strings.Contains(localPart, "%") && r.config.enabled("allow_percent_hack"))
}
