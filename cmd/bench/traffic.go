package main

// This file sends mail to a panel (panel.go). smtp-source(1) gives all messages one sender and one recipient domain. That would flatter
// postraft, which shares the answers to identical lookups.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/smtp"
	"sync"
	"sync/atomic"
)

// A traffic is a sequence of messages, each with another sender, sender domain and recipient.
type traffic struct {
	recipients []string // all addresses of the site, shuffled
	sent       atomic.Int64
}

// newTraffic returns the same sequence for all panels with that many mailboxes.
func newTraffic(mailboxes int) *traffic {
	domains := mailboxes / mailboxesPerDomain
	var recipients []string
	for i := range mailboxes {
		recipients = append(recipients, fmt.Sprintf("box%d@d%d.example", i, i%domains))
		if i%domains%10 == 0 {
			recipients = append(recipients, fmt.Sprintf("box%d@alias%d.example", i, i%domains))
		}
		if i < mailboxes/10 {
			recipients = append(recipients, fmt.Sprint(i, mailRecipient))
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(recipients), func(i, j int) {
		recipients[i], recipients[j] = recipients[j], recipients[i]
	})
	return &traffic{recipients: recipients}
}

// send sends the next messages to an SMTP server, in up to mailSessions parallel sessions.
func (t *traffic) send(address string, messages int) error {
	var remaining atomic.Int64
	remaining.Store(int64(messages))
	errs := make([]error, min(mailSessions, messages))
	var sessions sync.WaitGroup
	for i := range errs {
		sessions.Go(func() { errs[i] = t.runSession(address, &remaining) })
	}
	sessions.Wait()
	return errors.Join(errs...)
}

// runSession sends messages over one connection until none remains.
func (t *traffic) runSession(address string, remaining *atomic.Int64) error {
	client, err := smtp.Dial(address)
	if err != nil {
		return err
	}
	defer client.Close()
	for remaining.Add(-1) >= 0 {
		if err := t.sendNext(client); err != nil {
			return err
		}
	}
	return client.Quit()
}

func (t *traffic) sendNext(client *smtp.Client) error {
	number := int(t.sent.Add(1))
	sender := fmt.Sprintf("sender%d@from%[1]d.test", number)
	recipient := t.recipients[number%len(t.recipients)]
	if err := client.Mail(sender); err != nil {
		return err
	}
	if err := client.Rcpt(recipient); err != nil {
		return err
	}
	body, err := client.Data()
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(body, "From: <%s>\r\nTo: <%s>\r\nSubject: test\r\n\r\ntest\r\n", sender, recipient); err != nil {
		return err
	}
	return body.Close()
}
