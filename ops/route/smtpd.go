package route

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// A verdict is the result of a restriction: dunno, permit, or else the reply that refuses the mail.
type verdict string

const (
	dunno       verdict = ""
	permit      verdict = "OK"
	configError verdict = "451 4.3.5 Server configuration error"

	maxReply = 510 // bytes, without the line end
)

func (v verdict) refuses() bool { return v != dunno && v != permit }

// A subject is what a reply names as rejected.
type subject struct{ name, kind string }

const (
	senderKind    = "Sender address"
	recipientKind = "Recipient address"
)

func (s subject) lookupFailure() verdict {
	return verdict("451 4.3.0 <" + s.name + ">: Temporary lookup failure")
}

// unknownStatus returns the status for an address that does not exist.
func (s subject) unknownStatus() string {
	if s.kind == senderKind {
		return "5.1.0"
	}
	return "5.1.1"
}

// A session is the state of smtpd(8) while it applies its restrictions (smtpd_check.c).
type session struct {
	*trace
	parameter string // with the current list of restrictions
	implied   string // the restriction that a bare table means in that list
	depth     int    // of restriction classes and restrictions in tables
	warnOnly  bool   // warn_if_reject applies
	mayPermit bool   // a check that was passed over could have ended the current list

	sawMail, sawRcpt   bool             // the client has sent MAIL FROM, RCPT TO
	ifPermit, ifReject verdict          // replies of defer_if_permit and defer_if_reject
	listed             map[subject]bool // addresses that checkListed has seen
}

func (s *session) recipient() subject { return subject{s.to, recipientKind} }

func (s *session) sender() subject {
	if !s.hasFrom {
		return subject{"SENDER", senderKind}
	}
	return subject{s.from, senderKind}
}

func (s *session) clientHost() subject {
	ip := "IP"
	if s.client.IsValid() {
		ip = s.client.String()
	}
	return subject{cmp.Or(s.clientName, "NAME") + "[" + ip + "]", "Client host"}
}

// receive returns the reply with which the SMTP server refuses the mail, or nothing.
func (s *session) receive() (refusal string) {
	s.listed = map[subject]bool{}
	if s.clientName == "" && !s.yes("smtpd_peername_lookup") {
		s.clientName = "unknown"
	}
	s.connect()
	stages := []func() verdict{s.checkClient, s.mailFrom, s.checkSender, s.rcptTo, s.checkRecipient, s.checkData}
	if s.yes("smtpd_delay_reject") {
		stages = []func() verdict{s.mailFrom, s.rcptTo, s.checkClient, s.checkSender, s.checkRecipient, s.checkData}
	}
	for _, stage := range stages {
		if v := stage(); v.refuses() {
			return strings.ReplaceAll(string(v[:min(len(v), maxReply)]), "\t", " ")
		}
	}
	for _, filter := range []string{"smtpd_milters", "smtpd_milter_maps", "smtpd_proxy_filter"} {
		if s.get(filter) != "" && (filter == "smtpd_proxy_filter" || !s.lists("receive_override_options", "no_milters")) {
			s.passOver(filter, filter, "another program judges the mail")
		}
	}
	return ""
}

func (s *session) mailFrom() verdict {
	if s.sawMail = true; s.from == "" {
		return dunno
	}
	return s.checkSyntax(s.sender(), "501 5.1.7 Bad sender address syntax")
}

func (s *session) rcptTo() verdict {
	s.sawRcpt = true
	v := s.checkSyntax(s.recipient(), "501 5.1.3 Bad recipient address syntax")
	if v == dunno {
		_, domain := split(s.complete(s.to))
		s.classify(domain) // for the reader; a restriction that needs the class meets the same error
	}
	return v
}

func (s *session) checkSyntax(who subject, refusal verdict) verdict {
	if _, d, _ := s.resolveQuietly(who); d.malformed {
		s.tell("", "%s is not a valid address.", who.name)
		return refusal
	}
	return dunno
}

// exempt reports whether the recipient is "postmaster" without a domain, for which RCPT TO applies no restrictions.
func (s *session) exempt() bool { return s.sawRcpt && strings.EqualFold(s.to, "postmaster") }

func (s *session) checkClient() verdict {
	if s.exempt() {
		return dunno
	}
	if v := s.applyList("client", s.clientHost()); v.refuses() {
		return v
	}
	s.ifReject = dunno
	return s.applyList("helo", subject{"HELO", "Helo command"})
}

func (s *session) checkSender() verdict {
	if s.ifReject = dunno; s.exempt() {
		return dunno
	}
	v := s.applyList("sender", s.sender())
	if !v.refuses() && !s.discard && s.yes("smtpd_reject_unlisted_sender") {
		return s.restrictSender("reject_unlisted_sender", "")
	}
	return v
}

func (s *session) checkRecipient() verdict {
	if s.ifReject = dunno; s.exempt() {
		s.tell("", "Mail for postmaster without a domain is always taken.")
		return dunno
	}
	lists := []string{"recipient", "relay"}
	if s.yes("smtpd_relay_before_recipient_restrictions") {
		lists = []string{"relay", "recipient"}
	}
	for _, list := range lists {
		if v := s.applyList(list, s.recipient()); v.refuses() {
			return v
		}
	}
	if s.ifPermit != dunno || s.discard || !s.yes("smtpd_reject_unlisted_recipient") {
		return s.ifPermit
	}
	return s.checkListed(s.recipient())
}

func (s *session) checkData() verdict {
	check := func(list string, who subject) verdict {
		s.ifPermit, s.ifReject = dunno, dunno
		if v := s.applyList(list, who); v.refuses() {
			return v
		}
		return s.ifPermit
	}
	if v := check("data", subject{"DATA", "Data command"}); v.refuses() {
		return v
	}
	return check("end_of_data", subject{"END-OF-MESSAGE", "End-of-data"})
}

// resolveQuietly returns the folded standard form and the destination of the sender or recipient. It makes no steps, because
// aliases may send the mail elsewhere.
func (s *session) resolveQuietly(who subject) (address string, d destination, err error) {
	s.quiet = true
	defer func() { s.quiet = false }()
	return s.resolveSubject(who)
}

func (s *session) resolveSubject(who subject) (address string, d destination, err error) {
	other := s.from
	if who.kind == senderKind {
		if other = ""; s.sawRcpt {
			other = s.to
		}
	}
	if other != "" {
		other = s.complete(other)
	}
	address = s.complete(who.name)
	d, err = s.resolve(address, other)
	return s.fold(address), d, err
}

// checkListed refuses an address that its class does not know, or whose transport is error or retry.
func (s *session) checkListed(who subject) verdict {
	if s.listed[who] || s.lists("receive_override_options", "no_unknown_recipient_checks") {
		return dunno
	}
	s.listed[who] = !s.warnOnly
	address, d, err := s.resolveQuietly(who)
	if err != nil {
		return who.lookupFailure()
	}
	for _, maps := range []string{"recipient_canonical_maps", "sender_canonical_maps", "canonical_maps", "virtual_alias_maps"} {
		says := saysCanonical
		if maps == "virtual_alias_maps" {
			says = saysAlias
		} else if maps == "sender_canonical_maps" && who.kind != senderKind {
			continue
		}
		if h, err := s.findAddress(maps, address, says); err != nil {
			return who.lookupFailure()
		} else if h.Found {
			return dunno
		}
	}
	if d.transport == "error" || d.transport == "retry" {
		return s.refuseUndeliverable(who, d)
	}
	if local, _ := split(address); s.get(d.class.recipients) == "" || d.class == localClass && s.builtIn(local) {
		return dunno
	}
	if h, err := s.findAddress(d.class.recipients, address, saysKnown); err != nil {
		return who.lookupFailure()
	} else if h.Found {
		return dunno
	}
	s.tell(d.class.recipients, "%s is not a known address.", address)
	return s.refuse(who.reply(s.number(d.class.rejectCode), who.unknownStatus(), s.userUnknown(d.class)))
}

func (s *session) refuseUndeliverable(who subject, d destination) verdict {
	s.disclose(hit{hidden: d.hidden}, nil)
	s.resolveSubject(who) // now the reader needs its steps
	code := 550
	if d.transport == "retry" {
		code = 450
	} else if d.class == aliasClass {
		code = s.number(d.class.rejectCode)
	}
	status, text := cutStatus(d.nexthop, who.unknownStatus())
	s.tell(d.parameter, "Mail for %s cannot be delivered: %s.", who.name, text)
	return s.refuse(who.reply(code, status, text))
}

// refuse returns what becomes of a refusal under warn_if_reject and defer_if_reject.
func (s *session) refuse(reply verdict) verdict {
	if s.warnOnly {
		s.tell(s.parameter, "Because of warn_if_reject, Postfix only logs %q.", reply)
		return dunno
	}
	if reply[0] == '5' {
		return cmp.Or(s.ifReject, reply)
	}
	return reply
}

var statusCode = regexp.MustCompile(`^\s*([245]\.\d{1,3}\.\d{1,3})(\s+|$)`)

// cutStatus splits an enhanced status code from a text. It returns fallback if the text has none.
func cutStatus(text, fallback string) (status, rest string) {
	if m := statusCode.FindStringSubmatch(text); m != nil {
		return m[1], text[len(m[0]):]
	}
	return fallback, strings.TrimLeft(text, " \t")
}

// reply returns the reply that rejects s. A status X.1.Y is about an address, and is made to fit s (smtpd_dsn_fix.c).
func (s subject) reply(code int, status, text string) verdict {
	if detail, ok := strings.CutPrefix(status[1:], ".1."); ok {
		fitting := map[string]string{senderKind: "078770778", recipientKind: "012345632"}[s.kind] // Y for the details 0 to 8
		switch {
		case fitting == "":
			status = "4.0.0"
		case len(detail) == 1 && detail != "9":
			status = "4.1." + string(fitting[detail[0]-'0'])
		default:
			status = "4.1.0"
		}
	}
	return reply(code, status, fmt.Sprintf("<%s>: %s rejected: %s", s.name, s.kind, text))
}

// reply returns a refusal. The code decides the first digit of the status.
func reply(code int, status, text string) verdict {
	if code < 400 || code > 599 {
		return "450 4.7.1 Service unavailable"
	}
	return verdict(fmt.Sprintf("%d %d%s %s", code, code/100, status[1:], text))
}
