package routing

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"net/netip"
	"net/textproto"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The ports of the mocks.
const (
	lmtpPort   = 24
	remotePort = 2526 // takes the place of port 25 on all other hosts
	policyPort = 12340
	saslPort   = 12345
)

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

		relay := kit.NewSession(conn)
		relay.Timeout = testkit.LongPatience
		relay.ReadReply() // An error here shows again at the first command.
		relay.Command("EHLO filter.lab.test")
		kit.ServeMail(c, func(command string, _ []string, text []byte) string {
			if command != "." {
				return replyOrLoss(relay.Command(command))
			}
			return replyOrLoss(relay.Transaction("DATA", encodeMessage(text)))
		})
	})
}

// encodeMessage returns the text of a message as one command for a kit.Session.
func encodeMessage(text []byte) string {
	var encoded strings.Builder
	body := textproto.NewWriter(bufio.NewWriter(&encoded)).DotWriter()
	body.Write(text) // A strings.Builder returns no errors.
	body.Close()
	return strings.TrimSuffix(encoded.String(), "\r\n")
}

// replyOrLoss makes the end of an SMTP connection count as a temporary error.
func replyOrLoss(reply string, err error) string {
	if err != nil {
		return "421 connection lost"
	}
	return reply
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
