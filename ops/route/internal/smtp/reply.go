// Package smtp builds the replies with which smtpd(8) refuses a command.
package smtp

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// SMTP reply codes that Postfix does not take from a parameter (RFC 5321, section 4.2.3).
const (
	CodeClosing            = 421
	CodeClosingPermanently = 521
	CodeTryAgainLater      = 450
	CodeLocalError         = 451
	CodeSyntaxError        = 501
	CodeMailboxUnavailable = 550
	CodeMailboxNotAllowed  = 553
	CodeTransactionFailed  = 554
)

// The ranges of the reply codes that reject a command.
const (
	MinTemporaryCode = 400
	minPermanentCode = 500
	MaxPermanentCode = 599

	// PermanentCodeOffset is the distance between a 5xx code and its 4xx counterpart.
	PermanentCodeOffset = minPermanentCode - MinTemporaryCode
)

// maxReplyLength is the maximum length of an SMTP reply line in bytes, without CRLF (RFC 5321, section 4.5.3.1.5).
const maxReplyLength = 510

// RecipientAccepted is Postfix's reply to a successful RCPT TO command.
const RecipientAccepted = "250 2.1.5 Ok"

// A Status is an RFC 3463 status code of the form class.subject.detail. In a reply, the class digit is
// replaced by the first digit of the reply code.
type Status string

// The enhanced status codes that the model produces or adapts.
const (
	StatusUndefined           Status = "4.0.0"
	StatusBadAddress          Status = "5.1.0"
	StatusBadRecipientMailbox Status = "5.1.1"
	StatusBadRecipientDomain  Status = "5.1.2"
	StatusBadRecipientSyntax  Status = "5.1.3"
	StatusAmbiguousRecipient  Status = "5.1.4"
	StatusValidRecipient      Status = "5.1.5"
	StatusMailboxMoved        Status = "5.1.6"
	StatusBadSenderSyntax     Status = "5.1.7"
	StatusBadSenderDomain     Status = "5.1.8"
	StatusMailboxUnavailable  Status = "5.2.0"
	StatusSystemError         Status = "4.3.0"
	StatusNotAccepting        Status = "4.3.2"
	StatusConfigError         Status = "4.3.5"
	StatusRoutingError        Status = "5.4.0"
	StatusSyntaxError         Status = "5.5.2"
	StatusContentError        Status = "4.6.0"
	StatusPolicy              Status = "4.7.0"
	StatusNotAuthorized       Status = "5.7.1"
	StatusUnverifiedClient    Status = "4.7.25"
)

// withClass returns the status with another class digit. An empty status stays empty.
func (s Status) withClass(class int) Status {
	if s == "" {
		return ""
	}
	return Status(fmt.Sprintf("%d%s", class, s[1:]))
}

// Prefix returns text preceded by the status. It is the inverse of SplitStatus.
func (s Status) Prefix(text string) string {
	return string(s) + " " + text
}

// leadingStatusPattern matches an enhanced status code at the start of a text, with the white space around it.
var leadingStatusPattern = regexp.MustCompile(`^\s*([245]\.\d{1,3}\.\d{1,3})(\s+|$)`)

// SplitStatus splits a leading enhanced status code from text. If there is none, it returns fallback (dsn_split).
func SplitStatus(text string, fallback Status) (status Status, rest string) {
	groups := leadingStatusPattern.FindStringSubmatch(text)
	if groups == nil {
		return fallback, strings.TrimLeft(text, " \t")
	}
	return Status(groups[1]), strings.TrimPrefix(text, groups[0])
}

// A Reply is a 4xx or 5xx SMTP reply. It is immutable.
type Reply struct {
	code   int
	status Status // empty only in a result of ParseReply
	text   string
	footer []string // the text of further lines
}

// NewReply returns a reply. Like smtpd_check_reject, it substitutes a generic temporary error if the code, which may
// come from a parameter, is not 4xx or 5xx.
func NewReply(code int, status Status, text string) *Reply {
	if code < MinTemporaryCode || code > MaxPermanentCode {
		return NewReply(CodeTryAgainLater, StatusNotAuthorized, "Service unavailable")
	}
	return &Reply{
		code:   code,
		status: status.withClass(code / 100),
		text:   text,
	}
}

// replyPattern matches a 4xx or 5xx reply, and captures its code and the rest.
var replyPattern = regexp.MustCompile(`(?s)^([45]\d\d)[ -](.*)$`)

// ParseReply parses a result of smtpd_reject_filter_maps. ok is false for one that Postfix ignores (vsmtpd_chat_reply).
func ParseReply(line string) (reply *Reply, ok bool) {
	groups := replyPattern.FindStringSubmatch(line)
	if groups == nil {
		return nil, false
	}
	code, _ := strconv.Atoi(groups[1]) // The pattern allows only digits.
	rest := groups[2]

	// The status is optional, but Postfix takes any digit in its place for a class, which must be that of the code.
	hasClass := rest != "" && '0' <= rest[0] && rest[0] <= '9'
	if !hasClass {
		return NewReply(code, "", rest), true
	}
	if rest[0] != line[0] {
		return nil, false
	}
	status, text := SplitStatus(rest, "")
	return NewReply(code, status, text), true
}

// IsPermanent reports whether the reply code is 5xx.
func (r *Reply) IsPermanent() bool {
	return r.code >= minPermanentCode
}

// AsTemporary returns the 4xx counterpart of a permanent reply.
func (r *Reply) AsTemporary() *Reply {
	temporary := NewReply(r.code-PermanentCodeOffset, r.status, r.text)
	temporary.footer = r.footer
	return temporary
}

// WithFooter returns the reply with the expansion of smtpd_reject_footer. The footer starts on a new line unless it
// begins with \c, and each \n in it starts another line (smtp_reply_footer.c).
func (r *Reply) WithFooter(footer string) *Reply {
	extended := *r
	extended.footer = strings.Split(footer, `\n`)
	continuation, continues := strings.CutPrefix(extended.footer[0], `\c`)
	if continues {
		extended.text += continuation
		extended.footer = extended.footer[1:]
	}
	return &extended
}

// String returns the complete reply.
func (r *Reply) String() string {
	if r.status == "" {
		return fmt.Sprintf("%d %s", r.code, r.text)
	}
	return fmt.Sprintf("%d %s %s", r.code, r.status, r.text)
}

// Line returns the reply as Postfix sends it: truncated to maxReplyLength, and with spaces instead of tabs. The lines of
// a footer follow after a space each.
func (r *Reply) Line() string {
	line := r.String()
	if len(line) > maxReplyLength {
		line = line[:maxReplyLength]
	}
	for _, text := range r.footer {
		line += " " + text
	}
	return strings.ReplaceAll(line, "\t", " ")
}

// A Class says which part of the SMTP session a reply rejects. The values are from smtpd_dsn_fix.h.
type Class string

// The classes of replies.
const (
	ReverseClientClass Class = "Unverified Client host"
	LoginClass         Class = "SASL login name"
	ClientClass        Class = "Client host"
	HeloClass          Class = "Helo command"
	SenderClass        Class = "Sender address"
	RecipientClass     Class = "Recipient address"
	DataClass          Class = "Data command"
	EndOfDataClass     Class = "End-of-data"
)

// A Subject is the client, command or address that a restriction examines, and that its reply names.
type Subject struct {
	Class Class
	Name  string // for a sender or recipient, the address as the client sent it
}

// Rejection returns a reply of the form "550 5.1.1 <name>: Recipient address rejected: text".
func (s Subject) Rejection(code int, status Status, text string) *Reply {
	text = fmt.Sprintf("<%s>: %s rejected: %s", s.Name, s.Class, text)
	return NewReply(code, s.adaptStatus(status), text)
}

// LookupFailure returns the reply for a table lookup that failed while the subject was being checked.
func (s Subject) LookupFailure() *Reply {
	return NewReply(CodeLocalError, StatusSystemError, "<"+s.Name+">: Temporary lookup failure")
}

// UnknownUserStatus returns the status for a sender or recipient that does not exist.
func (s Subject) UnknownUserStatus() Status {
	if s.Class == SenderClass {
		return StatusBadAddress
	}
	return StatusBadRecipientMailbox
}

// adaptStatus corrects an address status (X.1.Y) that does not suit the subject, such as "bad recipient mailbox" in a
// reply that rejects the sender. It leaves other statuses unchanged (smtpd_dsn_fix.c).
func (s Subject) adaptStatus(status Status) Status {
	// The class digit is irrelevant here, so it is set to match the address status constants.
	permanent := status.withClass(5)
	if !strings.HasPrefix(string(permanent), "5.1.") {
		return status
	}

	switch s.Class {
	case SenderClass:
		return senderStatus(permanent)
	case RecipientClass:
		return recipientStatus(permanent)
	default:
		return StatusUndefined
	}
}

// senderStatus returns the closest equivalent of a 5.1.Y status that describes a sender address.
func senderStatus(status Status) Status {
	switch status {
	case StatusBadRecipientDomain, StatusBadSenderDomain:
		return StatusBadSenderDomain
	case StatusBadRecipientMailbox, StatusBadRecipientSyntax, StatusAmbiguousRecipient, StatusMailboxMoved,
		StatusBadSenderSyntax:
		return StatusBadSenderSyntax
	default:
		return StatusBadAddress
	}
}

// recipientStatus returns the closest equivalent of a 5.1.Y status that describes a recipient address.
func recipientStatus(status Status) Status {
	switch status {
	case StatusBadSenderDomain:
		return StatusBadRecipientDomain
	case StatusBadSenderSyntax:
		return StatusBadRecipientSyntax
	case StatusBadRecipientMailbox, StatusBadRecipientDomain, StatusBadRecipientSyntax, StatusAmbiguousRecipient,
		StatusValidRecipient, StatusMailboxMoved:
		return status
	default:
		return StatusBadAddress
	}
}
