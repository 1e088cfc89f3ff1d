package route

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
)

const (
	maxDepth = 100 // of restrictions that name further restrictions

	noSender = "no sender was given"
	noClient = "no client was given"
)

// The restrictions of Postfix, by what they need.
var (
	hasArgument = regexp.MustCompile(`^(check_\w+_access|check_policy_service|sleep|` +
		`reject_(rbl|rhsbl)\w*|permit_(dns|rhs)wl_client)$`)
	aboutLogin = regexp.MustCompile(`^(permit_sasl_authenticated|permit_tls_(all_)?clientcerts|check_(sasl|ccert)_access|` +
		`reject_authenticated_sender_login_mismatch)$`)
	aboutHelo = regexp.MustCompile(`^(check_helo_((a|mx|ns)_)?access|reject_(invalid|non_fqdn|unknown)_(helo_)?hostname|` +
		`reject_rhsbl_helo|reject_plaintext_session)$`)
	aboutClient = regexp.MustCompile(`^(check_(client|reverse_client_hostname)_((a|mx|ns)_)?access|permit_(dns|rhs)wl_client|` +
		`reject_(rbl|(rbl|rhsbl|rhsbl_reverse|unknown)_client|unknown_(reverse_)?client_hostname)|permit_inet_interfaces)$`)
	aboutSender = regexp.MustCompile(`^(check_sender_((a|mx|ns)_)?access|reject_(non_fqdn|unlisted|unverified|rhsbl)_sender|` +
		`reject_unknown_(sender_domain|address)|reject_(known_|unauthenticated_)?sender_login_mismatch)$`)
	aboutRecipient = regexp.MustCompile(`^(check_recipient_(((a|mx|ns)_)?access|maps)|permit_(auth_destination|mx_backup)|` +
		`reject_(non_fqdn|unlisted|unverified|rhsbl)_recipient|reject_unknown_recipient_domain|(reject|defer)_unauth_destination)$`)
)

// applyList applies smtpd_LIST_restrictions.
func (s *session) applyList(list string, who subject) verdict {
	s.parameter, s.mayPermit = "smtpd_"+list+"_restrictions", false
	s.implied = "check_" + strings.Replace(list, "relay", "recipient", 1) + "_access"
	v := s.apply(s.get(s.parameter), who)
	s.unsure = s.unsure || s.mayPermit && v.refuses()
	return v
}

// apply applies restrictions until one decides.
func (s *session) apply(restrictions string, who subject) (v verdict) {
	warnAll := s.warnOnly
	defer func() { s.depth, s.warnOnly = s.depth-1, warnAll }()
	if s.depth++; s.depth > maxDepth {
		s.tell(s.parameter, "The restrictions form a loop.")
		return configError
	}
	for v == dunno && !s.discard {
		var name, argument string
		switch name, restrictions = dict.NextWord(restrictions); {
		case name == "":
			return dunno
		case strings.EqualFold(name, "warn_if_reject"):
			s.warnOnly = true
			continue
		case strings.Contains(name, ":"):
			name, argument = s.implied, name
		case hasArgument.MatchString(strings.ToLower(name)):
			argument, restrictions = dict.NextWord(restrictions)
		}
		v = s.restrict(name, argument, who)
		if s.warnOnly = warnAll; s.ifPermit != dunno && s.ifReject != dunno {
			break
		}
	}
	return v
}

// restrict applies one restriction.
func (s *session) restrict(written, argument string, who subject) verdict {
	switch name := strings.ToLower(written); {
	case name == "permit":
		return permit
	case name == "reject":
		s.tell(s.parameter, "The mail reaches the restriction reject.")
		return s.refuse(who.reply(s.number("reject_code"), "5.7.1", "Access denied"))
	case name == "defer":
		s.tell(s.parameter, "The mail reaches the restriction defer.")
		return s.refuse(who.reply(s.number("defer_code"), "4.3.2", "Try again later"))
	case name == "defer_if_permit", name == "defer_if_reject":
		s.tell(s.parameter, "The mail reaches the restriction %s.", name)
		s.deferIf(name, who.reply(450, "4.7.0", name+" requested"))
	case name == "permit_mynetworks":
		return s.permitMynetworks(who)
	case name == "check_policy_service":
		s.cannotAsk(name, argument)
	case name == "sleep", name == "reject_unauth_pipelining", name == "reject_multi_recipient_bounce", name == "check_etrn_access",
		aboutLogin.MatchString(name): // these decide nothing about one proper mail without a login
	case aboutHelo.MatchString(name):
		s.passOver(s.parameter, name, "it depends on how the client begins the session")
	case aboutClient.MatchString(name):
		return s.restrictClient(name, argument)
	case aboutSender.MatchString(name):
		return s.restrictSender(name, argument)
	case aboutRecipient.MatchString(name):
		if s.sawRcpt {
			return s.restrictAddress(name, argument, s.recipient())
		}
	case slices.Contains(dict.Words(s.get("smtpd_restriction_classes")), written):
		return s.apply(s.get(written), who)
	case strings.HasPrefix(name, "check_"), strings.HasPrefix(name, "permit_"), strings.HasPrefix(name, "reject_"):
		s.giveUp(Step{Parameter: s.parameter, Why: "postraft does not know the restriction " + written + "."})
	default:
		s.tell(s.parameter, "%q is neither an action nor a restriction.", written)
		return configError
	}
	return dunno
}

// deferIf notes the reply of defer_if_permit or defer_if_reject. The first of each counts.
func (s *session) deferIf(name string, reply verdict) {
	if name == "defer_if_reject" {
		s.ifReject = cmp.Or(s.ifReject, reply)
	} else if !s.warnOnly {
		s.ifPermit = cmp.Or(s.ifPermit, reply)
	}
}

// cannotAsk passes over a restriction that needs the DNS or another server.
func (s *session) cannotAsk(name, argument string) {
	if name == "check_policy_service" { // the name of a DNS list may have the key of an account
		name += " " + argument
	}
	s.passOver(s.parameter, name, "it depends on the network or on another program")
	s.mayStop = s.mayStop || !s.warnOnly && !strings.HasPrefix(name, "permit_")
	s.mayPermit = s.mayPermit || !strings.HasPrefix(name, "reject_")
}

func (s *session) permitMynetworks(who subject) verdict {
	if !s.client.IsValid() {
		return dunno
	}
	keys := []key{{text: s.client.String(), whole: true}}
	if s.clientName != "" {
		keys = append(keys, wholeFirst(s.domainKeys(s.fold(s.clientName), "mynetworks"))...)
	}
	if in, err := s.matchList("mynetworks", keys, s.client); err != nil {
		return who.lookupFailure()
	} else if in {
		s.tell(s.parameter, "%s is in mynetworks, so the rest of this list is skipped.", s.client)
		return permit
	}
	s.tell("mynetworks", "The address %s is not in mynetworks.", s.client)
	mayHaveNames := func(i item) bool {
		return strings.Trim(i.text, "0123456789./") != "" && i.text[0] != '[' && !strings.Contains(i.text, "cidr:")
	}
	if s.clientName == "" && slices.ContainsFunc(s.items("mynetworks", s.get("mynetworks"), 0), mayHaveNames) {
		s.passOverName("mynetworks")
	}
	return dunno
}

func (s *session) passOverName(parameter string) {
	s.passOver(parameter, "an entry for the name of the client", "the client was not given as NAME[IP]")
}

func (s *session) restrictClient(name, argument string) verdict {
	switch {
	case !s.client.IsValid():
		s.passOver(s.parameter, name, noClient)
	case name == "check_client_access":
		return s.clientAccess(argument)
	default:
		s.cannotAsk(name, argument)
	}
	return dunno
}

func (s *session) restrictSender(name, argument string) verdict {
	switch {
	case !s.sawMail:
	case strings.HasSuffix(name, "_login_mismatch") && (s.get("smtpd_sender_login_maps") == "" || !s.yes("smtpd_sasl_auth_enable")):
	case !s.hasFrom:
		s.passOver(s.parameter, name, noSender)
	case s.from != "":
		return s.restrictAddress(name, argument, s.sender())
	case name == "check_sender_access":
		return s.access(argument, []key{{text: s.get("smtpd_null_access_lookup_key"), whole: true}}, s.sender())
	}
	return dunno
}

// restrictAddress applies a restriction that is about the sender or the recipient.
func (s *session) restrictAddress(name, argument string, who subject) verdict {
	switch name {
	case "reject_unlisted_sender", "reject_unlisted_recipient", "check_recipient_maps":
		return s.checkListed(who)
	case "reject_non_fqdn_sender", "reject_non_fqdn_recipient":
		_, domain := split(strings.TrimSuffix(who.name, "."))
		if validDomain(domain) && strings.Contains(domain, ".") {
			return dunno
		}
		s.tell(s.parameter, "%s has no fully qualified domain, so %s refuses it.", who.name, name)
		return s.refuse(who.reply(s.number("non_fqdn_reject_code"), "5.5.2", "need fully-qualified address"))
	}
	address, d, err := s.resolveQuietly(who)
	if err != nil {
		return who.lookupFailure()
	}
	switch local, domain := split(address); name {
	case "check_sender_access", "check_recipient_access":
		keys := wholeFirst(s.userKeys(local, "@"+domain), s.domainKeys(domain, "smtpd_access_maps"), s.userKeys(local, "@"))
		return s.access(argument, keys, who)
	case "permit_auth_destination":
		if d.class != defaultClass {
			s.tell(s.parameter, "This host takes mail for %s, so the rest of this list is skipped.", domain)
			return permit
		}
	case "reject_unauth_destination", "defer_unauth_destination":
		if d.class == defaultClass {
			code := s.number("relay_domains_reject_code")
			if name == "defer_unauth_destination" {
				code -= 100
			}
			s.tell(s.parameter, "%s does not let this client send mail to %s.", name, domain)
			return s.refuse(reply(code, "5.7.1", "<"+who.name+">: Relay access denied"))
		}
	case "reject_unknown_recipient_domain", "reject_unknown_sender_domain", "reject_unknown_address":
		if d.class == relayClass { // mail from outside comes here only if the domain is in the DNS
			s.passOver(s.parameter, name, "it asks the DNS whether "+domain+" exists")
		} else if d.class == defaultClass {
			s.cannotAsk(name, argument)
		}
	case "reject_sender_login_mismatch", "reject_known_sender_login_mismatch", "reject_unauthenticated_sender_login_mismatch":
		if h, err := s.findAddress("smtpd_sender_login_maps", address, "%[1]s belongs to the login %[2]s."); err != nil {
			return who.lookupFailure()
		} else if h.Found {
			s.tell(s.parameter, "%s refuses this sender without a login.", name)
			return s.refuse(who.reply(553, "5.7.1", "not logged in"))
		}
	default:
		s.cannotAsk(name, argument)
	}
	return dunno
}
