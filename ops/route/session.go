package route

import (
	"cmp"
	"strings"
)

// Placeholders that stand in a reply for what the caller did not specify.
const (
	placeholderClientName = "NAME"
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

// A session is the state of one SMTP session, which outlives the individual restriction lists. It corresponds to
// SMTPD_STATE in smtpd.h.
type session struct {
	envelope

	// A restriction on the sender or the recipient has no effect until the client has sent that address. This matters
	// only with smtpd_delay_reject = no.
	sawMailFrom bool
	sawRcptTo   bool

	// deferIfPermit and deferIfReject are the temporary errors that replace a later acceptance and a later permanent
	// rejection. Each is nil until a restriction requests it, and the first request wins.
	deferIfPermit *reply
	deferIfReject *reply

	actions accessActions
}

// clientSubject returns the client in the form name[address].
func (s *session) clientSubject() subject {
	addr := placeholderClientAddr
	if s.client.specified() {
		addr = s.client.addr.String()
	}
	return subject{
		class: clientReply,
		name:  cmp.Or(s.client.name, placeholderClientName) + "[" + addr + "]",
	}
}

// senderSubject returns the sender. Its name is empty for the null sender.
func (s *session) senderSubject() subject {
	name := placeholderSender
	if s.hasSender {
		name = s.sender
	}
	return subject{
		class: senderReply,
		name:  name,
	}
}

// recipientSubject returns the recipient.
func (s *session) recipientSubject() subject {
	return subject{
		class: recipientReply,
		name:  s.recipient,
	}
}

// counterpart returns the address that takes the sender's place in sender-dependent routing when subj is resolved. For
// the sender itself, that is the recipient, from whom a reply would come. It returns "" if there is no such address.
func (s *session) counterpart(subj subject) string {
	if subj.class != senderReply {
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
func (s *session) requestDeferIfPermit(sc scope, deferral *reply) {
	if s.deferIfPermit == nil && !sc.warnOnly {
		s.deferIfPermit = deferral
	}
}

// requestDeferIfReject sets deferIfReject, unless it is already set.
func (s *session) requestDeferIfReject(deferral *reply) {
	if s.deferIfReject == nil {
		s.deferIfReject = deferral
	}
}

// defersEitherWay reports whether the message is deferred regardless of what further restrictions decide.
func (s *session) defersEitherWay() bool {
	return s.deferIfPermit != nil && s.deferIfReject != nil
}
