package site

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// Only trustedClient is in mynetworks.
const (
	strangeClient = "127.0.0.1"
	trustedClient = "127.0.0.2"
)

// An entrance is a way into Postfix.
type entrance int

const (
	port25 entrance = iota
	submission
	sendmail
)

func allEntrances() []entrance {
	return []entrance{port25, submission, sendmail}
}

// A recipient is an address, and the one place where its mail must arrive.
type recipient struct {
	address     string
	destination string
	client      string // the address of the SMTP client; empty means strangeClient
	entrance    entrance

	// isNewLocalAlias restricts the recipient to port 25. local(8) bounces other mail for it on a stale relay, as status says.
	isNewLocalAlias bool
}

// through returns the recipient of a message that takes an entrance.
func (to recipient) through(way entrance) recipient {
	if !to.isNewLocalAlias {
		to.entrance = way
	}
	return to
}

// send sends one message, and returns the ID under which the mail log expects it. If the relay refuses it, replyCode finds the code in
// the error.
func (r *relay) send(to recipient) (string, error) {
	switch to.entrance {
	case sendmail:
		return r.sendLocally(to)
	case submission:
		return r.sendSMTP(to, trustedClient, "587")
	default:
		return r.sendSMTP(to, cmp.Or(to.client, strangeClient), "25")
	}
}

// sendLocally submits a message with sendmail(1), and returns its Message-ID. It has no queue ID yet.
func (r *relay) sendLocally(to recipient) (string, error) {
	messageID := rand.Text() + "@test.example"
	_, err := r.try(fmt.Sprintf("echo 'Message-ID: <%s>' | sendmail -f sender@outside.example %s", messageID, to.address))
	if err != nil {
		return "", err
	}
	r.log.expect(messageID, to)
	return messageID, nil
}

// sendSMTP sends a message from a client to a port, and returns its queue ID.
func (r *relay) sendSMTP(to recipient, client, port string) (string, error) {
	conn, err := r.dialSMTP(client, port)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	session := kit.NewSession(conn)
	session.Timeout = testkit.LongPatience
	reply, err := session.ReadReply()
	if err == nil && !kit.IsRefusal(reply) {
		reply, err = session.Transaction("HELO client.example", "MAIL FROM:<sender@outside.example>", "RCPT TO:<"+to.address+">",
			"DATA", "Subject: test\r\n\r\ntest\r\n.")
	}
	if err == nil && kit.IsRefusal(reply) {
		err = refusalError(reply)
	}
	if err != nil {
		return "", fmt.Errorf("send to %s on %s: %w", to.address, r.name, err)
	}
	queueID := kit.QueueID(reply)
	r.log.expect(queueID, to)
	return queueID, nil
}

// A refusalError is a reply with a 4xx or 5xx code.
type refusalError string

func (e refusalError) Error() string {
	return string(e)
}

// replyCode returns the SMTP code of a refusal, or 0 for any other outcome.
func replyCode(err error) int {
	if refusal, ok := errors.AsType[refusalError](err); ok {
		code, _ := strconv.Atoi(string(refusal[:3])) // Each reply begins with three digits.
		return code
	}
	return 0
}

func isRejection(err error) bool {
	return replyCode(err) >= 500
}

// sendValid is send for a valid recipient, whose rejection fails the test.
func (r *relay) sendValid(to recipient) (string, error) {
	queueID, err := r.send(to)
	if isRejection(err) {
		r.t.Errorf("%s a valid recipient was rejected: %v", time.Now().Format(time.TimeOnly), err)
	}
	if err != nil && r.traffic.mustNotDefer(to) {
		r.t.Errorf("%s a known recipient was deferred: %v", time.Now().Format(time.TimeOnly), err)
	}
	return queueID, err
}

// delivers waits until the relay has accepted and delivered a message for each recipient, through each entrance.
func (r *relay) delivers(recipients []recipient) {
	r.t.Helper()
	var queueIDs []string
	for _, to := range recipients {
		for _, way := range allEntrances() {
			await(r.t, "a known recipient is accepted", func() error {
				queueID, err := r.sendValid(to.through(way))
				if err == nil {
					queueIDs = append(queueIDs, queueID)
				}
				return err
			})
		}
	}
	r.log.awaitDelivery(queueIDs)
}

// stopsRejecting waits until the relay accepts or defers a recipient.
func (r *relay) stopsRejecting(to recipient, added time.Time) {
	r.t.Helper()
	await(r.t, "a new recipient is accepted or deferred", func() error {
		// The promised 15 s are checked on the simulated clock. This wider limit catches a timer that waits for a whole minute.
		age := time.Since(added)
		_, err := r.send(to)
		if replyCode(err)/100 == 5 && age > testkit.Patience {
			r.t.Fatalf("%s still rejects %s after %v: %v", r.name, to.address, age, err)
		}
		if replyCode(err)/100 != 4 {
			return err
		}
		// A new node defers everything for a moment, which does not show that it has noticed the failure.
		if _, err := r.sendValid(firstRecipients()[0]); err != nil {
			return err
		}
		_, err = r.send(to)
		if replyCode(err)/100 == 4 {
			return nil
		}
		return err
	})
}

// answersUnknown waits until an unknown address of a domain gets a reply code.
func (r *relay) answersUnknown(domain string, want int) {
	r.t.Helper()
	await(r.t, fmt.Sprintf("an unknown recipient gets %d", want), func() error {
		_, err := r.send(recipient{address: "unknown@" + domain})
		if err == nil {
			r.t.Fatalf("%s accepted an unknown recipient in %s", r.name, domain)
		}
		if replyCode(err) == want {
			return nil
		}
		return err
	})
}
