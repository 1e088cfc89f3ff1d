package main

// This file compares what relays do with the same messages: the reply that the SMTP client gets, and the deliveries and bounces that follow.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/cmd/internal/kit"
)

// verdictRows adds the special cases of sampleMessages to the panelSchema.
const verdictRows = `USE mail;
CREATE TABLE moved (name VARCHAR(100) PRIMARY KEY, value VARCHAR(100));
INSERT INTO moved VALUES ('left@d0.example', 'elsewhere@example.org');
INSERT INTO mailbox VALUES ('disabled@d0.example', 0);
INSERT INTO alias VALUES ('@d10.example', 'box1@d1.example', 1), ('broken@d0.example', 'nobody@unrouted.example', 1)`

// forbiddenSubject is rejected by the header checks.
const forbiddenSubject = "prize"

type sampleMessage struct {
	sender, recipient, subject string
}

// sampleMessages returns messages that are delivered, rejected and bounced, for each reason that the site has.
func sampleMessages() []sampleMessage {
	messages := []sampleMessage{
		{sender: "ads@spammer1.example", recipient: "box0@d0.example"},
		{sender: "sender@example.org", recipient: "box0@d0.example", subject: forbiddenSubject},
	}
	for _, user := range []string{"box0", "Box0+tag", "1user", "unknown", "disabled", "left", "broken"} {
		for _, domain := range []string{"d0.example", "alias0.example", "d10.example", "alias10.example", "example.com", "foreign.example"} {
			messages = append(messages, sampleMessage{sender: "sender@example.org", recipient: user + "@" + domain})
		}
	}
	return messages
}

// compareVerdicts fails unless the other relays treat all sample messages as the first does.
func (b *bench) compareVerdicts(first *contender, others ...*contender) {
	counts := map[string]int{}
	for _, message := range sampleMessages() {
		want, err := first.relay.verdictOn(b, message)
		if err != nil {
			b.Fatalf("%s: %v", first.name, err)
		}
		for _, other := range others {
			got, err := other.relay.verdictOn(b, message)
			if err != nil {
				b.Fatalf("%s: %v", other.name, err)
			}
			if got != want {
				b.Fatalf("message %+v: %s has %+v, but %s has %+v", message, other.name, got, first.name, want)
			}
		}
		counts[want.outcome()]++
	}
	fmt.Fprintf(b.out, "All relays agree on the sample messages: %d delivered, %d refused, %d bounced.\n",
		counts["delivered"], counts["refused"], counts["bounced"])
}

// A verdict is what a relay has done with one message.
type verdict struct {
	refusal    string // the SMTP reply; empty if the message was accepted
	deliveries string // the recipient and the status of each delivery, including that of a bounce message
}

func (v verdict) outcome() string {
	switch {
	case v.refusal != "":
		return "refused"
	case strings.Contains(v.deliveries, "status=bounced"):
		return "bounced"
	default:
		return "delivered"
	}
}

// verdictOn sends a message to a relay whose queue is empty, and waits until it is empty again.
func (r *relay) verdictOn(b *bench, message sampleMessage) (verdict, error) {
	before := len(r.Log())
	session, err := kit.DialSMTP(r.SMTP)
	if err != nil {
		return verdict{}, err
	}
	defer session.Close()
	reply, err := session.Transaction("EHLO localhost", "MAIL FROM:<"+message.sender+">", "RCPT TO:<"+message.recipient+">",
		"DATA", "Subject: "+message.subject+"\r\n\r\n.")
	if err != nil {
		return verdict{}, err
	}
	if kit.IsRefusal(reply) {
		return verdict{refusal: reply}, nil
	}

	var log string
	err = b.waitFor("an empty queue", func() error {
		log = r.Log()[before:]
		queued := 1 + strings.Count(log, "sender non-delivery notification")
		if strings.Count(log, ": removed\n") < queued {
			return fmt.Errorf("the log has: %s", log)
		}
		return nil
	})
	if err != nil {
		return verdict{}, err
	}

	var deliveries []string
	for _, delivery := range kit.Deliveries(log) {
		deliveries = append(deliveries, "to=<"+delivery.Recipient+"> status="+delivery.Status)
	}
	slices.Sort(deliveries)
	return verdict{deliveries: strings.Join(deliveries, ", ")}, nil
}
