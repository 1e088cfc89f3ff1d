package route

import (
	"strings"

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

// standardize returns the standard form of an address. The null address stays empty.
func (r *rewriter) standardize(address string) string {
	if address == "" || address == "@" {
		return ""
	}

	// A source route such as @relay:user@domain is dropped.
	_, mailbox, hasRoute := strings.Cut(address, ":")
	if hasRoute && address[0] == '@' && mailbox != "" {
		address = mailbox
	}
	if !strings.Contains(address, "@") {
		address = r.addDomain(address)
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

// addDomain returns the form user@domain of host!user, user%domain or user.
func (r *rewriter) addDomain(address string) string {
	host, user, hasBang := strings.Cut(address, "!")
	percent := strings.LastIndexByte(address, '%')

	var parameter, result string
	switch {
	case hasBang && r.config.enabled("swap_bangpath"):
		parameter, result = "swap_bangpath", user+"@"+host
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
		address = r.standardize(localPart)
	}
}

// namesAnotherHost reports whether a local part contains a routing operator that is enabled.
func (r *rewriter) namesAnotherHost(localPart string) bool {
	return strings.Contains(localPart, "@") ||
		(strings.Contains(localPart, "!") && r.config.enabled("swap_bangpath")) ||
		(strings.Contains(localPart, "%") && r.config.enabled("allow_percent_hack"))
}
