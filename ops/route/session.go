package route

import (
	"cmp"
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/route/internal/smtp"
	"postraft/ops/route/restriction"
)

// maxFieldLength is the maximum length of a Mail field, in bytes. An SMTP command with such an address still fits
// within Postfix's default line_length_limit.
const maxFieldLength = 1000

// nullSender is how SMTP spells the empty sender address of a bounce.
const nullSender = "<>"

// A Mail describes the message to trace. The addresses may have display names and angle brackets.
type Mail struct {
	// To is the recipient address. It is required.
	To string

	// From is the sender address, or "<>" for the null sender. If it is empty, checks of the sender are skipped.
	From string

	// Client is the SMTP client, as IP or NAME[IP]. If it is empty, the client is assumed to be outside mynetworks, and
	// other checks of the client are skipped.
	Client string

	// Helo is the name with which the client greets. If it is empty, checks of that name are skipped.
	Helo string

	// Login is the name under which the client has authenticated with SASL. If it is empty, the client has not.
	Login string

	// Service is the name, name/type or port of the master.cf service that the client connects to. If it is empty, that
	// is port 25, or the submission service for a Login that port 25 does not allow.
	Service string

	// Node tells an agent which relay to trace the message on. A Tracer ignores it.
	Node string

	// ConfigDir tells an agent which of its Postfix instances to ask. A Tracer has only one, and ignores it.
	ConfigDir string
}

// An envelope is a validated Mail. Its addresses have no display names or angle brackets.
type envelope struct {
	recipient string
	sender    string // empty for the null sender, and if hasSender is false
	hasSender bool   // the caller specified a sender, which may be the null sender
	peer
}

// A peer is the other end of an SMTP session.
type peer struct {
	client   smtpClient
	helo     string // empty if it is not known
	login    string // empty unless the client wants to authenticate
	isFilter bool   // the client is a content filter that returns a message
}

// describe returns a phrase for Result.Assumes.
func (p peer) describe() string {
	text := "a client outside mynetworks"
	if p.client.specified() {
		text = "a client at " + p.client.addr.String()
	}
	if p.client.name != "" {
		text = "a client at " + p.client.name + "[" + p.client.addr.String() + "]"
	}
	if p.login == "" {
		return text + " that has not logged in"
	}
	return text + " that logs in as " + p.login
}

// An smtpClient is the host that sends the message. The zero value is an unspecified host outside mynetworks.
type smtpClient struct {
	addr netip.Addr
	name string // the verified hostname; empty if the caller gave only an IP address

	trusted bool // the client is assumed to be in mynetworks
}

// unknownClientName is Postfix's name for a client whose address it has not resolved.
const unknownClientName = "unknown"

// unknownClientAddr is what Postfix writes for a client whose address it cannot determine.
const unknownClientAddr = "unknown"

// localClient is a program on this host.
var localClient = smtpClient{
	addr: netip.AddrFrom4([4]byte{127, 0, 0, 1}),
	name: "localhost",
}

// hasVerifiedName reports whether the DNS is known to confirm the name of the client.
func (c smtpClient) hasVerifiedName() bool {
	return c.name != "" && c.name != unknownClientName
}

// specified reports whether the caller said which host the client is.
func (c smtpClient) specified() bool {
	return c.addr.IsValid()
}

// parseEnvelope validates m. Its errors wrap dict.ErrBadSource.
func parseEnvelope(m Mail) (envelope, error) {
	for _, field := range []string{m.To, m.From, m.Client, m.Helo, m.Login, m.Service} {
		if !fitsSMTPCommand(field) {
			return envelope{}, dict.Invalidf("want an address or name of at most %d bytes of UTF-8, without control characters", maxFieldLength)
		}
	}

	recipient := Bare(m.To)
	if recipient == "" {
		return envelope{}, dict.Invalidf("the address is empty")
	}

	client, err := parseClient(m.Client)
	if err != nil {
		return envelope{}, err
	}

	return envelope{
		recipient: recipient,
		sender:    Bare(m.From),
		hasSender: m.From != "",
		peer: peer{
			client: client,
			helo:   strings.TrimSpace(m.Helo),
			login:  strings.TrimSpace(m.Login),
		},
	}, nil
}

// fitsSMTPCommand reports whether a client could send field in an SMTP command. Surrounding white space is tolerated,
// because pasted addresses often end in a newline.
func fitsSMTPCommand(field string) bool {
	if len(field) > maxFieldLength || !utf8.ValidString(field) {
		return false
	}
	return !strings.ContainsFunc(strings.TrimSpace(field), unicode.IsControl)
}

// parseClient parses IP or NAME[IP], the form in which Postfix logs a client. Empty text gives the zero smtpClient.
func parseClient(text string) (smtpClient, error) {
	if text == "" {
		return smtpClient{}, nil
	}

	name := ""
	ip := strings.TrimSpace(text)
	before, after, found := strings.Cut(ip, "[")
	if found {
		name = before
		ip = strings.TrimSuffix(after, "]")
	}

	addr, err := netip.ParseAddr(ip)
	validName := name == "" || mailaddr.IsHostname(name)
	if err != nil || !validName {
		return smtpClient{}, dict.Invalidf("client %q: want an IP address such as 192.0.2.7, or mail.example.org[192.0.2.7]", text)
	}

	// Postfix treats an IPv4-mapped address as IPv4, and drops the zone of an IPv6 address.
	return smtpClient{
		addr: addr.Unmap().WithZone(""),
		name: name,
	}, nil
}

const (
	// displayNameSyntax matches quoted strings, and characters that have no special meaning in an address list.
	displayNameSyntax = `(?:"[^"\\]*"|[^<>;,:"()\[\\])*`

	// angleAddrSyntax matches an address in angle brackets, and captures the address.
	angleAddrSyntax = `<\s*([^<>\s,]+)\s*>`
)

// nameAddrPattern matches a name-addr of RFC 5322, such as `"Lee, Ann" <ann@example.com>`. Group 1 is the address.
var nameAddrPattern = regexp.MustCompile(displayNameSyntax + angleAddrSyntax)

// Bare returns an address without its display name, angle brackets and surrounding white space. It returns "" for the
// null sender "<>". Text that is not a single address in angle brackets is only trimmed.
func Bare(address string) string {
	address = strings.TrimSpace(address)
	if address == nullSender {
		return ""
	}
	if !strings.HasSuffix(address, ">") {
		return address
	}

	groups := nameAddrPattern.FindStringSubmatch(address)
	if groups == nil || groups[0] != address {
		return address
	}
	return groups[1]
}

// Placeholders that stand in a reply for what the caller did not specify.
const (
	placeholderClientAddr = "IP"
	placeholderHelo       = "HELO"
	placeholderSender     = "SENDER"
)

// accessActions holds the access(5) actions that take effect after the SMTP server has accepted a message.
type accessActions struct {
	discard  bool
	hold     bool
	filter   string   // the transport:nexthop of the last FILTER action
	redirect string   // the address of the last REDIRECT action
	bcc      []string // the addresses of all BCC actions
}

// add merges the actions for another recipient of the same message.
func (a *accessActions) add(other accessActions) {
	a.discard = a.discard || other.discard
	a.hold = a.hold || other.hold
	a.filter = cmp.Or(other.filter, a.filter)
	a.redirect = cmp.Or(other.redirect, a.redirect)
	a.bcc = append(a.bcc, other.bcc...)
}

// A session is the state of an SMTP session with one recipient, which outlives the individual restriction lists. It corresponds to
// SMTPD_STATE in smtpd.h.
type session struct {
	envelope

	// A restriction on the HELO name, the sender or the recipient has no effect until the client has sent it. This
	// matters only with smtpd_delay_reject = no.
	sawHelo     bool
	sawMailFrom bool
	sawRcptTo   bool

	// deferIfPermit and deferIfReject are the temporary errors that replace a later acceptance and a later permanent
	// rejection. Each is nil until a restriction requests it, and the first request wins.
	deferIfPermit *rejection
	deferIfReject *rejection

	actions accessActions
}

// clientSubject returns the client in the form name[address]. Like Postfix, it writes "unknown" for a part that it does not have.
func (s *session) clientSubject() smtp.Subject {
	addr := unknownClientAddr
	if s.client.specified() {
		addr = s.client.addr.String()
	}
	return smtp.Subject{
		Class: smtp.ClientClass,
		Name:  cmp.Or(s.client.name, unknownClientName) + "[" + addr + "]",
	}
}

func (s *session) heloSubject() smtp.Subject {
	return smtp.Subject{
		Class: smtp.HeloClass,
		Name:  cmp.Or(s.helo, placeholderHelo),
	}
}

// senderSubject returns the sender. Its name is empty for the null sender.
func (s *session) senderSubject() smtp.Subject {
	name := placeholderSender
	if s.hasSender {
		name = s.sender
	}
	return smtp.Subject{
		Class: smtp.SenderClass,
		Name:  name,
	}
}

func (s *session) recipientSubject() smtp.Subject {
	return smtp.Subject{
		Class: smtp.RecipientClass,
		Name:  s.recipient,
	}
}

// counterpart returns the address that takes the sender's place in sender-dependent routing when subj is resolved. For
// the sender itself, that is the recipient, from whom a reply would come. It returns "" if there is no such address.
func (s *session) counterpart(subj smtp.Subject) string {
	if subj.Class != smtp.SenderClass {
		return s.sender
	}
	if s.sawRcptTo {
		return s.recipient
	}
	return ""
}

// isForPostmaster reports whether the client has sent RCPT TO:<postmaster> without a domain. RFC 5321 requires a server
// to accept this address, so Postfix applies no restrictions to that command.
func (s *session) isForPostmaster() bool {
	return s.sawRcptTo && strings.EqualFold(s.recipient, postmaster)
}

// requestDeferIfPermit sets deferIfPermit, unless it is already set or warn_if_reject applies.
func (s *session) requestDeferIfPermit(sc scope, deferral *rejection) {
	if s.deferIfPermit == nil && !sc.warnOnly {
		s.deferIfPermit = deferral
	}
}

// requestDeferIfReject sets deferIfReject, unless it is already set.
func (s *session) requestDeferIfReject(deferral *rejection) {
	s.deferIfReject = cmp.Or(s.deferIfReject, deferral)
}

// defersEitherWay reports whether the message is deferred regardless of what further restrictions decide.
func (s *session) defersEitherWay() bool {
	return s.deferIfPermit != nil && s.deferIfReject != nil
}

// A scope is the context in which a restriction is evaluated. A restriction class, or a list of restrictions in an
// access table, inherits the scope of the restriction that led to it.
type scope struct {
	list     restriction.List // the top-level list that is being evaluated
	subject  smtp.Subject     // what a rejection names
	warnOnly bool             // warn_if_reject applies
	inTable  bool             // the restrictions come from an access table
	depth    int              // the number of enclosing lists
}

// A rule is a restriction in its scope.
type rule struct {
	restriction.Restriction
	scope
}

// onlyWarns reports whether the rule can do nothing but log.
func (r rule) onlyWarns() bool {
	return r.warnOnly && strings.HasPrefix(r.Name, "reject_")
}

// faultCause returns the Cause for a rule that Postfix cannot interpret.
func (r rule) faultCause() Cause {
	if r.inTable {
		return CauseInvalidAction
	}
	return CauseInvalidConfig
}
