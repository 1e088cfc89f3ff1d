package route

import (
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/route/internal/smtp"
)

// evaluateClient evaluates a restriction on the client's name or IP address.
func (c *checker) evaluateClient(r rule) verdict {
	client := c.session.client
	if r.Name == "permit_mynetworks" {
		return c.permitMynetworks(r)
	}
	if !client.specified() {
		r.subject = c.session.clientSubject()
		return c.skipUnspecified(r, InputClient)
	}

	switch r.Name {
	case "check_client_access":
		r.subject = c.session.clientSubject()
		return c.checkClientAccess(r)
	case "check_reverse_client_hostname_access":
		return c.checkReverseClientAccess(r)
	case "permit_inet_interfaces":
		if !c.lists.instance.IsInterface(client.addr) {
			return dunno
		}
		c.explain(r.scope, "%s is an address of this host, so the rest of this list is skipped.", client.addr)
		return permit
	case "reject_unknown_client", "reject_unknown_client_hostname", "reject_unknown_reverse_client_hostname":
		return c.rejectUnknownClient(r)
	default: // the checks that need the DNS
		return c.skipExternal(r)
	}
}

// permitMynetworks permits a client that is listed in mynetworks. An unspecified client is assumed not to be.
func (c *checker) permitMynetworks(r rule) verdict {
	client := c.session.client
	if client.trusted {
		return permit
	}
	if !client.specified() {
		if c.searcher.requireUsableTables("mynetworks") != nil {
			return c.lookupFailed(c.session.clientSubject())
		}
		return dunno
	}

	listed, err := c.lists.containsClient("mynetworks", client)
	if err != nil {
		return c.lookupFailed(r.subject)
	}
	if listed {
		c.explain(r.scope, "%s is in %s, so the rest of this list is skipped.", client.addr, parameterName("mynetworks"))
		return permit
	}

	c.recorder.explainDetail("mynetworks", "The address %s is not in %s.", client.addr, parameterName("mynetworks"))
	if client.name == "" && c.lists.canMatchHostname("mynetworks") {
		c.skipClientName("mynetworks", r)
	}
	return dunno
}

// checkClientAccess searches an access(5) table for the client's name and its parent domains, and then for its IP
// address and its networks (check_namadr_access).
func (c *checker) checkClientAccess(r rule) verdict {
	client := c.session.client

	var keys []lookupKey
	if client.name != "" {
		keys = keySequence(domainKeys(c.config, client.name, accessMapsFeature))
	} else if !strings.Contains(r.Argument, "cidr:") {
		// Any table but a cidr table could have an entry for the name.
		c.skipClientName(r.list.Parameter, r)
	}
	keys = append(keys, keySequence(networkKeys(client.addr))...)
	return c.checkAccess(r, keys)
}

// checkReverseClientAccess is like checkClientAccess, for the name that the DNS gives before it is verified. That name is
// known only if the client has a verified one.
func (c *checker) checkReverseClientAccess(r rule) verdict {
	if !c.session.client.hasVerifiedName() {
		return c.skipExternal(r)
	}
	r.subject = smtp.Subject{
		Class: smtp.ReverseClientClass,
		Name:  c.session.client.name,
	}
	return c.checkClientAccess(r)
}

// rejectUnknownClient rejects a client whose IP address has no name.
func (c *checker) rejectUnknownClient(r rule) verdict {
	client := c.session.client
	if client.hasVerifiedName() {
		return dunno
	}
	// A client without a verified name may still have an unverified one.
	if client.name == "" || r.Name == "reject_unknown_reverse_client_hostname" {
		return c.skipExternal(r)
	}

	c.explain(r.scope, "%s refuses %s, which has no verified hostname.", restrictionName(r.Name), client.addr)
	text := "Client host rejected: cannot find your hostname, [" + client.addr.String() + "]"
	return c.reject(r.scope, smtp.NewReply(c.config.number("unknown_client_reject_code"), smtp.StatusUnverifiedClient, text))
}

// skipClientName records that a parameter could match the client's name, which the caller did not specify.
func (c *checker) skipClientName(parameter string, r rule) {
	c.recorder.skip(condition{
		parameter: parameter,
		check:     r.Name,
		label:     "an entry for the name of the client",
		reason:    "an entry could match the hostname of the client, which was not given",
		needs:     InputClient,
	})
}

func (c *checker) evaluateLogin(r rule) verdict {
	// A client logs in between EHLO and MAIL FROM.
	login := c.session.login
	if login == "" || !c.session.sawMailFrom {
		c.wantedLogin = c.wantedLogin || r.Name == "permit_sasl_authenticated"
		return dunno
	}
	if r.Name == "permit_sasl_authenticated" {
		c.explain(r.scope, "The client has logged in as %s, so the rest of this list is skipped.", login)
		return permit
	}

	r.subject = smtp.Subject{
		Class: smtp.LoginClass,
		Name:  login,
	}
	return c.checkAccess(r, []lookupKey{fullKey(login)})
}

func (c *checker) evaluateHelo(r rule) verdict {
	if !c.session.sawHelo {
		return dunno
	}
	name := c.session.helo
	r.subject = c.session.heloSubject()
	if name == "" {
		return c.skipUnspecified(r, InputHelo)
	}

	switch r.Name {
	case "check_helo_access":
		keys := []lookupKey{fullKey(name)}
		if !mailaddr.IsIP(name) {
			keys = keySequence(domainKeys(c.config, name, accessMapsFeature))
		}
		return c.checkAccess(r, keys)
	case "reject_invalid_helo_hostname", "reject_invalid_hostname", "reject_non_fqdn_helo_hostname", "reject_non_fqdn_hostname":
		return c.rejectHeloSyntax(r)
	case "reject_unknown_helo_hostname", "reject_unknown_hostname":
		if strings.HasPrefix(name, "[") {
			return c.rejectHeloSyntax(r)
		}
		return c.skipExternal(r)
	default:
		return c.skipExternal(r)
	}
}

// rejectHeloSyntax rejects a HELO name that does not have the form that a restriction requires.
func (c *checker) rejectHeloSyntax(r rule) verdict {
	name := mailaddr.TrimTrailingDot(r.subject.Name)
	codeParameter := "invalid_hostname_reject_code"

	var valid bool
	var text string
	switch {
	case strings.HasPrefix(name, "["):
		_, valid = mailaddr.ParseLiteral(r.subject.Name)
		text = "invalid ip address"
	case strings.HasPrefix(r.Name, "reject_non_fqdn_"):
		valid = mailaddr.IsHostname(name) && strings.Contains(name, ".")
		text = "need fully-qualified hostname"
		codeParameter = "non_fqdn_reject_code"
	default:
		valid = mailaddr.IsHostname(name) || mailaddr.IsIP(name)
		text = "Invalid name"
	}
	if valid {
		return dunno
	}

	c.explain(r.scope, "%s refuses the HELO name %s.", restrictionName(r.Name), r.subject.Name)
	return c.reject(r.scope, r.subject.Rejection(c.config.number(codeParameter), smtp.StatusSyntaxError, text))
}
