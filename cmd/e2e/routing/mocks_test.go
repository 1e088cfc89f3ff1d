package routing

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/netip"
	"net/textproto"
	"strings"

	"postraft/cmd/internal/kit"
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

		relay := textproto.NewConn(conn)
		readReply(relay)
		relay.PrintfLine("EHLO filter.lab.test")
		readReply(relay)
		kit.ServeMail(c, func(command string, _ []string, text []byte) string {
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
