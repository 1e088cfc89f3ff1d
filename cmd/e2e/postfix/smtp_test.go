package postfix

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
)

// A sink is a kit.Sink on a loopback port.
type sink struct {
	kit.Sink
	port int
}

func newSink(t *testing.T) *sink {
	t.Helper()
	s := &sink{}
	s.port = s.Listen(t)
	return s
}

// dialog is kit.Dialog with the instance's smtpd(8).
func (p *postfix) dialog(commands ...string) ([]string, error) {
	conn, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(p.smtp))
	if err != nil {
		return nil, err
	}
	return kit.Dialog(conn, commands...)
}

// rcpt returns smtpd's answer to a recipient.
func (p *postfix) rcpt(sender, recipient string) (string, error) {
	replies, err := p.dialog("EHLO client.test", "MAIL FROM:<"+sender+">", "RCPT TO:<"+recipient+">", "QUIT")
	if len(replies) < 3 {
		return "", fmt.Errorf("replies %q: %w", replies, err)
	}
	return replies[2], nil
}

// wantRcpt waits for an answer that begins with want.
func (p *postfix) wantRcpt(sender, recipient, want string) {
	p.t.Helper()
	got, err := p.rcpt(sender, recipient)
	if err != nil || !strings.HasPrefix(got, want) {
		p.t.Errorf("RCPT TO:<%s>: %q, %v; want %s", recipient, got, err, want)
	}
}

// send submits a message with a marker and returns smtpd's last answer before QUIT.
func (p *postfix) send(recipient, marker string) (string, error) {
	replies, err := p.dialog("EHLO client.test", "MAIL FROM:<someone@sender.test>", "RCPT TO:<"+recipient+">", "DATA",
		"Subject: "+marker+"\r\n\r\n"+marker+"\r\n.", "QUIT")
	if len(replies) < 5 {
		return strings.Join(replies, " | "), fmt.Errorf("replies %q: %w", replies, err)
	}
	return replies[4], nil
}
