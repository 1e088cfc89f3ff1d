package route

import (
	"cmp"
	"strings"

	"postraft/ops/route/internal/smtp"
	"postraft/ops/route/restriction"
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

// clientSubject returns the client in the form name[address].
func (s *session) clientSubject() smtp.Subject {
	addr := placeholderClientAddr
	if s.client.specified() {
		addr = s.client.addr.String()
	}
	return smtp.Subject{
		Class: smtp.ClientClass,
		Name:  cmp.Or(s.client.name, placeholderClientName) + "[" + addr + "]",
	}
}

// heloSubject returns the HELO name.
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

// recipientSubject returns the recipient.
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
	if s.deferIfReject == nil {
		s.deferIfReject = deferral
	}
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
