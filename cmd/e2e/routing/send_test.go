package routing

import (
	"encoding/base64"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/ops/route"
)

// The replies of send for a client that gets none from Postfix.
const (
	connectionRefused = "4: connection refused"
	noReply           = "4: no reply"
)

// A question is a message for route and for Postfix.
type question struct {
	route.Mail
	port   string // to which the client connects
	useTLS bool   // with STARTTLS, or from the start on port 465
}

// A session is a kit.Session with a lab's Postfix.
type session struct {
	*kit.Session
	lab *lab

	// mayHang is true if a daemon is expected to fail at startup, which leaves the client waiting.
	mayHang bool
}

// send sends a message with a Message-ID. It returns the first refusal, or else the reply to RCPT TO.
func (l *lab) send(q question, id string, mayHang bool) string {
	_, from := splitClient(q.Client)
	host := publicAddress
	switch {
	case from.IsLoopback():
		host = "127.0.0.1"
	case from.IsPrivate():
		host = internalAddress
	}

	// Each client tries the address of the relay that is closest to it, and then the public one.
	conn, err := l.network.dial(from, host+":"+q.port)
	if err != nil {
		conn, err = l.network.dial(from, publicAddress+":"+q.port)
	}
	if err != nil {
		return connectionRefused
	}

	s := &session{
		Session: kit.NewSession(conn),
		lab:     l,
		mayHang: mayHang,
	}
	defer conn.Close()
	s.Timeout = time.Minute
	if q.port == "465" {
		s.UseTLS()
	}
	return s.run(q, id)
}

// run sends the commands for a question.
func (s *session) run(q question, id string) string {
	commands := []string{"", "EHLO " + q.Helo}
	if q.useTLS && q.port != "465" {
		commands = append(commands, "STARTTLS", "EHLO "+q.Helo)
	}
	if q.Login != "" {
		commands = append(commands, "AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+q.Login+"\x00secret")))
	}
	commands = append(commands, "MAIL FROM:<"+route.Bare(q.From)+"> SMTPUTF8", "RCPT TO:<"+q.To+">", "DATA",
		"Message-ID: <"+id+">\r\nSubject: test\r\n\r\nText\r\n.")

	var accepted string
	for _, command := range commands {
		if command != "" {
			s.Send(command) // After an error, there is no reply either.
		}
		reply := s.readReply()
		switch {
		case kit.IsRefusal(reply):
			return reply
		case command == "STARTTLS":
			s.UseTLS()
		case strings.HasPrefix(command, "RCPT"):
			accepted = reply
		}
	}
	return accepted
}

// readReply waits for a reply. If the session may hang, it gives up soon after the log says that a daemon has failed.
func (s *session) readReply() string {
	const pollInterval = 100 * time.Millisecond
	deadline := time.Now().Add(s.Timeout)
	for s.mayHang && time.Now().Before(deadline) {
		hasFailed := daemonFailureLine.MatchString(s.lab.Log())
		if !s.IsSilentFor(pollInterval) {
			break
		}
		if hasFailed {
			return noReply
		}
	}
	return replyOrLoss(s.ReadReply())
}

var (
	daemonFailureLine = regexp.MustCompile(` fatal: | connect #1 to subsystem `)
	messageIDLine     = regexp.MustCompile(`(?m): (\w+): message-id=<(.*)>$`)
	sinkReply         = regexp.MustCompile(`^250 taken (\d+)$`)
)

// A fate is what the log says about one message, including the messages that filters and local(8) have made of it.
type fate struct {
	copies     []string // in the form of describeCopy
	recipients []string // those of the first queue file, in lower case; nil if local(8) has replaced some
	queued     bool     // a queue file remains
}

// fates returns what has become of the messages so far, by Message-ID.
func (l *lab) fates() map[string]*fate {
	return l.fatesIn(l.Log())
}

// fatesIn is like fates, for the messages in a part of the log.
func (l *lab) fatesIn(log string) map[string]*fate {
	fates := make(map[string]*fate)
	byQueueID := make(map[string]*fate)
	firstQueueID := make(map[*fate]string)
	for _, m := range messageIDLine.FindAllStringSubmatch(log, -1) {
		queueID, messageID := m[1], m[2]
		if fates[messageID] == nil {
			fates[messageID] = &fate{}
			firstQueueID[fates[messageID]] = queueID
		}
		byQueueID[queueID] = fates[messageID]
	}
	for _, file := range l.QueueFiles("hold", "incoming", "active", "deferred") {
		f := byQueueID[filepath.Base(file)]
		if f != nil {
			f.queued = true
		}
	}

	messages := l.sink.Messages()
	linesByReply := make(map[string]int)
	for _, delivery := range kit.Deliveries(log) {
		transport, isService := strings.CutPrefix(delivery.SyslogName, "lab-")
		f := byQueueID[delivery.QueueID]
		if f == nil || !isService || strings.Contains(transport, "/") {
			continue
		}
		address := delivery.Recipient
		detail := delivery.Detail
		if delivery.QueueID == firstQueueID[f] {
			f.recipients = append(f.recipients, unquote(address))
		}
		if strings.HasPrefix(detail, "forwarded as ") || strings.Contains(detail, "Ok: queued as ") {
			continue
		}

		// The log has the recipients of a transaction in the order in which they were sent.
		taken := sinkReply.FindStringSubmatch(detail)
		if taken != nil {
			transaction, _ := strconv.Atoi(taken[1])
			address = messages[transaction].Recipients[linesByReply[detail]]
			linesByReply[detail]++
		}
		if delivery.Daemon == "discard" && transport != "discard" {
			transport += ":" + detail // discard(8) logs its next hop as the reason.
		}
		f.copies = append(f.copies, describeCopy(address, transport, statusInLog[delivery.Status]))
	}
	return fates
}

// statusInLog translates the statuses of Postfix's log.
var statusInLog = map[string]route.Status{
	"sent":       route.StatusDelivered,
	"bounced":    route.StatusBounced,
	"deferred":   route.StatusDeferred,
	"SOFTBOUNCE": route.StatusDeferred,
}

// describeCopy returns the form in which copies are compared. The log does not have the transport of every deferred copy.
func describeCopy(address, transport string, status route.Status) string {
	if status == route.StatusDeferred {
		transport = ""
	}
	return unquote(address) + " " + string(status) + " " + strings.ToLower(transport)
}

// unquote returns an address in lower case and without quotes. The log escapes a quote that is a part of the name.
func unquote(address string) string {
	return strings.ToLower(strings.NewReplacer(`\"`, "", `"`, "").Replace(address))
}
