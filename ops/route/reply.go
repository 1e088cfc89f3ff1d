package route

import (
	"fmt"
	"regexp"
	"strings"
)

// SMTP reply codes that Postfix does not take from a parameter (RFC 5321, section 4.2.3).
const (
	codeTryAgainLater      = 450
	codeLocalError         = 451
	codeSyntaxError        = 501
	codeMailboxUnavailable = 550
	codeMailboxNotAllowed  = 553
)

// The ranges of the reply codes that reject a command.
const (
	minTemporaryCode = 400
	minPermanentCode = 500
	maxPermanentCode = 599

	// permanentCodeOffset is the distance between a 5xx code and its 4xx counterpart.
	permanentCodeOffset = minPermanentCode - minTemporaryCode
)

// maxReplyLength is the maximum length of an SMTP reply line in bytes, without CRLF (RFC 5321, section 4.5.3.1.5).
const maxReplyLength = 510

// recipientAcceptedLine is Postfix's reply to a successful RCPT TO command.
const recipientAcceptedLine = "250 2.1.5 Ok"

// An enhancedStatus is an RFC 3463 status code of the form class.subject.detail. In a reply, the class digit is
// replaced by the first digit of the reply code.
type enhancedStatus string

// The enhanced status codes that the model produces or adapts.
const (
	statusUndefined           enhancedStatus = "4.0.0"
	statusBadAddress          enhancedStatus = "5.1.0"
	statusBadRecipientMailbox enhancedStatus = "5.1.1"
	statusBadRecipientDomain  enhancedStatus = "5.1.2"
	statusBadRecipientSyntax  enhancedStatus = "5.1.3"
	statusAmbiguousRecipient  enhancedStatus = "5.1.4"
	statusValidRecipient      enhancedStatus = "5.1.5"
	statusMailboxMoved        enhancedStatus = "5.1.6"
	statusBadSenderSyntax     enhancedStatus = "5.1.7"
	statusBadSenderDomain     enhancedStatus = "5.1.8"
	statusMailboxUnavailable  enhancedStatus = "5.2.0"
	statusSystemError         enhancedStatus = "4.3.0"
	statusNotAccepting        enhancedStatus = "4.3.2"
	statusConfigError         enhancedStatus = "4.3.5"
	statusSyntaxError         enhancedStatus = "5.5.2"
	statusContentError        enhancedStatus = "4.6.0"
	statusPolicy              enhancedStatus = "4.7.0"
	statusNotAuthorized       enhancedStatus = "5.7.1"
)

// withClass returns the status with another class digit.
func (s enhancedStatus) withClass(class int) enhancedStatus {
	return enhancedStatus(fmt.Sprintf("%d%s", class, s[1:]))
}

// prefix returns text preceded by the status. It is the inverse of splitStatus.
func (s enhancedStatus) prefix(text string) string {
	return string(s) + " " + text
}

// leadingStatusPattern matches an enhanced status code at the start of a text, with the white space around it.
var leadingStatusPattern = regexp.MustCompile(`^\s*([245]\.\d{1,3}\.\d{1,3})(\s+|$)`)

// splitStatus splits a leading enhanced status code from text. If there is none, it returns fallback (dsn_split).
func splitStatus(text string, fallback enhancedStatus) (status enhancedStatus, rest string) {
	groups := leadingStatusPattern.FindStringSubmatch(text)
	if groups == nil {
		return fallback, strings.TrimLeft(text, " \t")
	}
	return enhancedStatus(groups[1]), strings.TrimPrefix(text, groups[0])
}

// A reply is a 4xx or 5xx SMTP reply. It is immutable.
type reply struct {
	code   int
	status enhancedStatus
	text   string
}

// newReply returns a reply. Like smtpd_check_reject, it substitutes a generic temporary error if the code, which may
// come from a parameter, is not 4xx or 5xx.
func newReply(code int, status enhancedStatus, text string) *reply {
	if code < minTemporaryCode || code > maxPermanentCode {
		return newReply(codeTryAgainLater, statusNotAuthorized, "Service unavailable")
	}
	return &reply{
		code:   code,
		status: status.withClass(code / 100),
		text:   text,
	}
}

// isPermanent reports whether the reply code is 5xx.
func (r *reply) isPermanent() bool {
	return r.code >= minPermanentCode
}

// asTemporary returns the 4xx counterpart of a permanent reply.
func (r *reply) asTemporary() *reply {
	return newReply(r.code-permanentCodeOffset, r.status, r.text)
}

// String returns the complete reply.
func (r *reply) String() string {
	return fmt.Sprintf("%d %s %s", r.code, r.status, r.text)
}

// line returns the reply as Postfix sends it: truncated to maxReplyLength, and with spaces instead of tabs.
func (r *reply) line() string {
	line := r.String()
	if len(line) > maxReplyLength {
		line = line[:maxReplyLength]
	}
	return strings.ReplaceAll(line, "\t", " ")
}

// A replyClass says which part of the SMTP session a reply rejects. The values are from smtpd_dsn_fix.h.
type replyClass string

const (
	clientReply    replyClass = "Client host"
	heloReply      replyClass = "Helo command"
	senderReply    replyClass = "Sender address"
	recipientReply replyClass = "Recipient address"
	dataReply      replyClass = "Data command"
	endOfDataReply replyClass = "End-of-data"
)

// A subject is the client, command or address that a restriction examines, and that its reply names.
type subject struct {
	class replyClass
	name  string // for a sender or recipient, the address as the client sent it
}

// rejection returns a reply of the form "550 5.1.1 <name>: Recipient address rejected: text".
func (s subject) rejection(code int, status enhancedStatus, text string) *reply {
	text = fmt.Sprintf("<%s>: %s rejected: %s", s.name, s.class, text)
	return newReply(code, s.adaptStatus(status), text)
}

// lookupFailure returns the reply for a table lookup that failed while the subject was being checked.
func (s subject) lookupFailure() *reply {
	return newReply(codeLocalError, statusSystemError, "<"+s.name+">: Temporary lookup failure")
}

// unknownUserStatus returns the status for a sender or recipient that does not exist.
func (s subject) unknownUserStatus() enhancedStatus {
	if s.class == senderReply {
		return statusBadAddress
	}
	return statusBadRecipientMailbox
}

// adaptStatus corrects an address status (X.1.Y) that does not suit the subject, such as "bad recipient mailbox" in a
// reply that rejects the sender. It leaves other statuses unchanged (smtpd_dsn_fix.c).
func (s subject) adaptStatus(status enhancedStatus) enhancedStatus {
	// The class digit is irrelevant here, so it is set to match the address status constants.
	permanent := status.withClass(5)
	if !strings.HasPrefix(string(permanent), "5.1.") {
		return status
	}

	switch s.class {
	case senderReply:
		return senderStatus(permanent)
	case recipientReply:
		return recipientStatus(permanent)
	default:
		return statusUndefined
	}
}

// senderStatus returns the closest equivalent of a 5.1.Y status that describes a sender address.
func senderStatus(status enhancedStatus) enhancedStatus {
	switch status {
	case statusBadRecipientDomain, statusBadSenderDomain:
		return statusBadSenderDomain
	case statusBadRecipientMailbox, statusBadRecipientSyntax, statusAmbiguousRecipient, statusMailboxMoved,
		statusBadSenderSyntax:
		return statusBadSenderSyntax
	default:
		return statusBadAddress
	}
}

// recipientStatus returns the closest equivalent of a 5.1.Y status that describes a recipient address.
func recipientStatus(status enhancedStatus) enhancedStatus {
	switch status {
	case statusBadSenderDomain:
		return statusBadRecipientDomain
	case statusBadSenderSyntax:
		return statusBadRecipientSyntax
	case statusBadRecipientMailbox, statusBadRecipientDomain, statusBadRecipientSyntax, statusAmbiguousRecipient,
		statusValidRecipient, statusMailboxMoved:
		return status
	default:
		return statusBadAddress
	}
}
