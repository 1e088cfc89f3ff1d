package smtp_test

import (
	"strings"
	"testing"

	"postraft/ops/route/internal/smtp"
)

// TestReply_Line ensures that a reply is sent as smtpd(8) sends it, with a status that suits its code and its subject.
func TestReply_Line(t *testing.T) {
	sender := smtp.Subject{Class: smtp.SenderClass, Name: "a"}
	recipient := smtp.Subject{Class: smtp.RecipientClass, Name: "a"}
	client := smtp.Subject{Class: smtp.ClientClass, Name: "a"}
	denied := smtp.NewReply(554, "4.7.1", "Access\tdenied")
	long := strings.Repeat("x", 500)

	for want, reply := range map[string]*smtp.Reply{
		"554 5.7.1 Access denied":         denied,
		"454 4.7.1 Access denied one two": denied.WithFooter(`one\ntwo`).AsTemporary(),
		"554 5.7.1 Access denied, sorry":  denied.WithFooter(`\c, sorry`),
		"450 4.7.1 Service unavailable":   smtp.NewReply(250, "2.0.0", "Ok"),
		"550 5.0.0 " + long:               smtp.NewReply(550, "5.0.0", long+"cut"),

		"550 5.1.7 <a>: Sender address rejected: no":    sender.Rejection(550, "5.1.1", "no"),
		"450 4.1.8 <a>: Sender address rejected: no":    sender.Rejection(450, "4.1.2", "no"),
		"550 5.7.1 <a>: Sender address rejected: no":    sender.Rejection(550, "5.7.1", "no"),
		"550 5.1.3 <a>: Recipient address rejected: no": recipient.Rejection(550, "5.1.7", "no"),
		"550 5.1.6 <a>: Recipient address rejected: no": recipient.Rejection(550, "5.1.6", "no"),
		"550 5.0.0 <a>: Client host rejected: no":       client.Rejection(550, "5.1.1", "no"),
	} {
		if got := reply.Line(); got != want || reply.IsPermanent() != (want[0] == '5') {
			t.Errorf("got %q, want %q; IsPermanent is %v", got, want, reply.IsPermanent())
		}
	}
}

// TestSplitStatus ensures that only a whole enhanced status code at the start of a text replaces the fallback.
func TestSplitStatus(t *testing.T) {
	for text, want := range map[string]string{
		" 4.7.25  no name": "4.7.25 no name",
		"5.1.1":            "5.1.1 ",
		"5.1.1x":           "5.7.1 5.1.1x",
		"3.1.1 no":         "5.7.1 3.1.1 no",
		" see 5.1.1":       "5.7.1 see 5.1.1",
	} {
		status, rest := smtp.SplitStatus(text, "5.7.1")
		if got := status.Prefix(rest); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
