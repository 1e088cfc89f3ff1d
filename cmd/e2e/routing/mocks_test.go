package routing

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/netip"
	"net/textproto"
	"strings"
	"sync"
)

// The ports of the mocks.
const (
	lmtpPort   = 24
	remotePort = 2526 // takes the place of port 25 on all other hosts
	policyPort = 12340
	saslPort   = 12345
)

// mockGreeting is the reply of the mocks to EHLO and LHLO. It offers no DSN, like most filters.
const mockGreeting = "250-mock.lab.test\r\n250-8BITMIME\r\n250 SMTPUTF8"

// A sink is an SMTP and LMTP server that takes every message. Its reply has the number of the transaction, so that
// Postfix's log can be matched with the recipients that the sink has really received.
type sink struct {
	mu           sync.Mutex // guards transactions
	transactions [][]string // the recipients of each
}

// recipient returns one recipient of a transaction.
func (s *sink) recipient(transaction, index int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.transactions[transaction][index]
}

// record stores a transaction, and returns its number.
func (s *sink) record(recipients []string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.transactions = append(s.transactions, recipients)
	return len(s.transactions) - 1
}

func (s *sink) serve(c *textproto.Conn) {
	serveMail(c, func(command string, recipients []string, _ []byte) string {
		if command == "." {
			return fmt.Sprint("250 taken ", s.record(recipients))
		}
		return "250 ok"
	})
}

// serveMail speaks SMTP or LMTP. It calls answer for MAIL, RCPT and RSET, and with the command "." for the message.
func serveMail(c *textproto.Conn, answer func(command string, recipients []string, text []byte) string) {
	c.PrintfLine("220 mock.lab.test")
	var recipients []string
	isLMTP := false
	for {
		command, err := c.ReadLine()
		if err != nil {
			return
		}

		switch verb := strings.ToUpper(command[:min(4, len(command))]); verb {
		case "EHLO", "LHLO":
			isLMTP = verb == "LHLO"
			c.PrintfLine("%s", mockGreeting)
		case "QUIT":
			c.PrintfLine("221 bye")
			return
		case "DATA":
			c.PrintfLine("354 continue")
			text, err := c.ReadDotBytes()
			if err != nil {
				return
			}
			reply := answer(".", recipients, text) + "\r\n"
			if isLMTP {
				reply = strings.Repeat(reply, len(recipients))
			}
			c.PrintfLine("%s", strings.TrimSpace(reply))
		default:
			reply := answer(command, nil, nil)
			if verb != "RCPT" {
				recipients = nil
			} else if reply[0] == '2' {
				recipients = append(recipients, command[strings.Index(command, "<")+1:strings.LastIndex(command, ">")])
			}
			c.PrintfLine("%s", reply)
		}
	}
}

// serveFilter runs a content filter that passes each command on to a port of the relay, and returns the reply.
func (n *network) serveFilter(port, returnPort int) {
	n.serve(port, func(c *textproto.Conn) {
		conn, err := n.dial(netip.MustParseAddr("127.0.0.1"), fmt.Sprintf("127.0.0.1:%d", returnPort))
		if err != nil {
			return
		}
		defer conn.Close()
		stop := context.AfterFunc(n.t.Context(), func() { conn.Close() })
		defer stop()

		relay := textproto.NewConn(conn)
		readReply(relay)
		relay.PrintfLine("EHLO filter.lab.test")
		readReply(relay)
		serveMail(c, func(command string, _ []string, text []byte) string {
			if command != "." {
				relay.PrintfLine("%s", command)
				return readReply(relay)
			}
			relay.PrintfLine("DATA")
			reply := readReply(relay)
			if reply[0] != '3' {
				return reply
			}
			body := relay.DotWriter()
			body.Write(text)
			body.Close()
			return readReply(relay)
		})
	})
}

// readReply returns the next SMTP reply as one line. The end of the connection counts as a temporary error.
func readReply(c *textproto.Conn) string {
	code, text, err := c.ReadResponse(0)
	if err != nil {
		return "421 connection lost"
	}
	return fmt.Sprint(code, " ", strings.ReplaceAll(text, "\n", " "))
}

// servePolicy is a policy service that defers greylistedClient, and has no opinion about other clients.
func servePolicy(c *textproto.Conn) {
	_, greylisted := splitClient(greylistedClient)
	action := "DUNNO"
	for {
		line, err := c.ReadLine()
		if err != nil {
			return
		}
		switch line {
		case "client_address=" + greylisted.String():
			action = "DEFER greylisted"
		case "":
			c.W.WriteString("action=" + action + "\n\n")
			c.W.Flush()
			action = "DUNNO"
		}
	}
}

// serveSASL speaks Dovecot's authentication protocol, and accepts every password.
func serveSASL(c *textproto.Conn) {
	c.W.WriteString("VERSION\t1\t2\nMECH\tPLAIN\tplaintext\nSPID\t1\nCUID\t1\nDONE\n")
	for c.W.Flush() == nil {
		line, err := c.ReadLine()
		if err != nil {
			return
		}
		_, response, isRequest := strings.Cut(line, "\tresp=")
		credentials, err := base64.StdEncoding.DecodeString(response)
		if isRequest && err == nil {
			fmt.Fprintf(c.W, "OK\t%s\tuser=%s\n", strings.Split(line, "\t")[1], strings.Split(string(credentials), "\x00")[1])
		}
	}
}
