package kit

import (
	"context"
	"fmt"
	"net"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/dict/base/throttle"
)

// ServeConns handles each connection to a listener on a goroutine of its own, and then closes it. The listener and all connections are
// closed when the test ends.
func ServeConns(t testing.TB, listener net.Listener, handle func(net.Conn)) {
	ctx, cancel := context.WithCancel(t.Context())
	var handlers sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		handlers.Wait()
	})
	serve := func(conn net.Conn) {
		handlers.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			defer stop()
			handle(conn)
		})
	}
	handlers.Go(func() { throttle.Accept(ctx, listener, serve, func(error) {}) })
}

// Serve is ServeConns for a protocol of text lines.
func Serve(t testing.TB, listener net.Listener, handle func(*textproto.Conn)) {
	ServeConns(t, listener, func(conn net.Conn) { handle(textproto.NewConn(conn)) })
}

// ServeMail speaks SMTP or LMTP. It gets its replies from answer: for MAIL, RCPT and RSET, and with the command "." for the message.
// Like most content filters, it offers no DSN.
func ServeMail(c *textproto.Conn, answer func(command string, recipients []string, text []byte) string) {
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
			c.PrintfLine("250-mock.lab.test\r\n250-8BITMIME\r\n250 SMTPUTF8")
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
		case "RCPT":
			reply := answer(command, nil, nil)
			if reply[0] == '2' {
				recipients = append(recipients, command[strings.Index(command, "<")+1:strings.LastIndex(command, ">")])
			}
			c.PrintfLine("%s", reply)
		default:
			recipients = nil
			c.PrintfLine("%s", answer(command, nil, nil))
		}
	}
}

// A Message is what a Sink has received in one transaction.
type Message struct {
	Recipients []string
	Text       string
}

// A Sink is an SMTP and LMTP server that keeps every message. It replies "250 taken N", where N is the index of the message, so that
// Postfix's log can be matched with what has really arrived. The zero value is ready to use.
type Sink struct {
	Busy atomic.Bool // makes the sink defer all recipients

	mu       sync.Mutex // guards messages
	messages []Message
}

// Listen serves a loopback port until the test ends, and returns that port.
func (s *Sink) Listen(t testing.TB) int {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	Serve(t, listener, s.Handle)
	return listener.Addr().(*net.TCPAddr).Port
}

// Handle serves one connection.
func (s *Sink) Handle(c *textproto.Conn) {
	ServeMail(c, func(command string, recipients []string, text []byte) string {
		switch {
		case command == ".":
			return fmt.Sprint("250 taken ", s.add(Message{Recipients: recipients, Text: string(text)}))
		case strings.HasPrefix(command, "RCPT") && s.Busy.Load():
			return "451 4.3.2 busy"
		}
		return "250 ok"
	})
}

func (s *Sink) add(message Message) (index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messages = append(s.messages, message)
	return len(s.messages) - 1
}

// Messages returns the messages in the order of their arrival.
func (s *Sink) Messages() []Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.messages)
}

// Received returns the first message whose text has a marker, or an error if there is none yet.
func (s *Sink) Received(marker string) (Message, error) {
	messages := s.Messages()
	for _, message := range messages {
		if strings.Contains(message.Text, marker) {
			return message, nil
		}
	}
	return Message{}, fmt.Errorf("message %s is not among the %d that have arrived", marker, len(messages))
}
