package site

import (
	"cmp"
	"errors"
	"fmt"
	"net/textproto"
	"strings"
	"time"

	"postraft/dict/testkit"
)

// Only trustedClient is in mynetworks.
const (
	strangeClient = "127.0.0.1"
	trustedClient = "127.0.0.2"
)

// A recipient is an address, and the one place where its mail must arrive.
type recipient struct {
	address     string
	destination string
	client      string // the address of the SMTP client; empty means strangeClient
}

// send sends one message, and returns its queue ID. If the relay refuses it, replyCode finds the code in the error.
func (r *relay) send(to recipient) (string, error) {
	conn, err := r.dialSMTP(cmp.Or(to.client, strangeClient))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testkit.LongPatience))
	session := textproto.NewConn(conn)
	if _, _, err := session.ReadResponse(220); err != nil {
		return "", err
	}

	var reply string
	for _, step := range []struct {
		command string
		want    int
	}{
		{command: "HELO client.example", want: 250},
		{command: "MAIL FROM:<sender@outside.example>", want: 250},
		{command: "RCPT TO:<" + to.address + ">", want: 250},
		{command: "DATA", want: 354},
		{command: "Subject: test\r\n\r\ntest\r\n.", want: 250},
	} {
		if err := session.PrintfLine("%s", step.command); err != nil {
			return "", err
		}
		_, reply, err = session.ReadResponse(step.want)
		if err != nil {
			return "", fmt.Errorf("send to %s on %s: %w", to.address, r.name, err)
		}
	}
	_, queueID, _ := strings.Cut(reply, "queued as ")
	r.log.expect(queueID, to)
	return queueID, nil
}

// replyCode returns the SMTP code of a refusal, or 0 for any other outcome.
func replyCode(err error) int {
	if refusal, ok := errors.AsType[*textproto.Error](err); ok {
		return refusal.Code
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
	return queueID, err
}

// delivers waits until the relay has accepted and delivered a message for each recipient.
func (r *relay) delivers(recipients []recipient) {
	r.t.Helper()
	queueIDs := make([]string, len(recipients))
	for i, to := range recipients {
		await(r.t, "a known recipient is accepted", func() (err error) {
			queueIDs[i], err = r.sendValid(to)
			return err
		})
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
		// A node that is catching up defers everything for a moment, which does not show that it has noticed the failure.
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
