package kit

// This file is the SMTP client of the tests. Unlike net/smtp, it sends each command exactly as given, and returns a refusal as an ordinary
// reply. An error always means that the connection has failed.

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"strings"
	"time"

	"postraft/dict/base/testkit"
)

// A Session is the client's side of an SMTP connection. Its replies have the form "250 2.1.5 Ok", with spaces between their lines.
type Session struct {
	Timeout time.Duration // limits the wait for each reply

	conn net.Conn
	text *textproto.Conn
}

// NewSession returns a session that has not read the server's greeting yet. The caller must close it.
func NewSession(conn net.Conn) *Session {
	return &Session{
		Timeout: testkit.Patience,
		conn:    conn,
		text:    textproto.NewConn(conn),
	}
}

// DialSMTP connects to a server, and reads its greeting. The caller must close the session.
func DialSMTP(address string) (*Session, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	session := NewSession(conn)
	if _, err := session.ReadReply(); err != nil {
		session.Close()
		return nil, fmt.Errorf("read the greeting: %w", err)
	}
	return session, nil
}

// Dialog sends commands to a server in a new session, also after a refusal, and returns the reply to each. With an error, it returns the
// replies so far.
func Dialog(address string, commands ...string) ([]string, error) {
	session, err := DialSMTP(address)
	if err != nil {
		return nil, err
	}
	defer session.Close()

	var replies []string
	for _, command := range commands {
		reply, err := session.Command(command)
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// Close closes the connection, without QUIT.
func (s *Session) Close() {
	s.conn.Close()
}

// UseTLS encrypts the rest of the session. It accepts any certificate, because the tests of mail are not about those.
func (s *Session) UseTLS() {
	s.conn = tls.Client(s.conn, &tls.Config{InsecureSkipVerify: true})
	s.text = textproto.NewConn(s.conn)
}

// Transaction sends commands until the server refuses one, and returns the last reply.
func (s *Session) Transaction(commands ...string) (reply string, err error) {
	for _, command := range commands {
		reply, err = s.Command(command)
		if err != nil {
			return "", err
		}
		if IsRefusal(reply) {
			break
		}
	}
	return reply, nil
}

// Command sends a command, and returns the reply. The text of a message is one command, which ends with "\r\n.".
func (s *Session) Command(command string) (string, error) {
	if err := s.Send(command); err != nil {
		return "", err
	}
	reply, err := s.ReadReply()
	if err != nil {
		return "", fmt.Errorf("read the reply to %q: %w", command, err)
	}
	return reply, nil
}

// Send sends a command, and does not wait for the reply.
func (s *Session) Send(command string) error {
	if err := s.conn.SetDeadline(time.Now().Add(s.Timeout)); err != nil {
		return err
	}
	return s.text.PrintfLine("%s", command)
}

// ReadReply returns the next reply.
func (s *Session) ReadReply() (string, error) {
	if err := s.conn.SetDeadline(time.Now().Add(s.Timeout)); err != nil {
		return "", err
	}
	const anyCode = 0
	code, text, err := s.text.ReadResponse(anyCode)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(code, " ", strings.ReplaceAll(text, "\n", " ")), nil
}

// IsSilentFor reports whether the server neither replies nor disconnects for a while. It leaves a reply for ReadReply.
func (s *Session) IsSilentFor(duration time.Duration) bool {
	s.conn.SetReadDeadline(time.Now().Add(duration)) // It fails only on a closed connection, as Peek does then.
	_, err := s.text.R.Peek(1)
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// IsRefusal reports whether a reply has a 4xx or 5xx code.
func IsRefusal(reply string) bool {
	return strings.HasPrefix(reply, "4") || strings.HasPrefix(reply, "5")
}

// QueueID returns the ID in a reply such as "250 2.0.0 Ok: queued as 4F2A1".
func QueueID(reply string) string {
	_, queueID, _ := strings.Cut(reply, "queued as ")
	return queueID
}
