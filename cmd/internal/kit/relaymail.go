package kit

// This file sends mail to a relay, and finds out what becomes of it. Its methods return errors, so any goroutine may call them.
//
// The fate of a refused message is in the SMTP reply. For an accepted one, the reply has the queue ID, and the mail log has the rest:
//
//	postfix/discard[71]: 4F2A1: to=<ann@example.com>, relay=none, delay=0.01, dsn=2.0.0, status=sent (inside)
//	postfix/qmgr[64]: 4F2A1: removed

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict/base/testkit"
)

// Rcpt offers a recipient in a new session, and returns the reply to RCPT TO.
func (r *Relay) Rcpt(sender, recipient string) (string, error) {
	return r.lastReply("EHLO client.test", "MAIL FROM:<"+sender+">", "RCPT TO:<"+recipient+">")
}

// Send sends a message in a new session, and returns the reply to its text. The marker is the subject and the body, so that a test can find
// the message in a Sink.
func (r *Relay) Send(recipient, marker string) (string, error) {
	text := "Subject: " + marker + "\r\n\r\n" + marker + "\r\n."
	return r.lastReply("EHLO client.test", "MAIL FROM:<someone@sender.test>", "RCPT TO:<"+recipient+">", "DATA", text)
}

// lastReply sends commands and then QUIT, and returns the reply to the last of the commands. The server need not answer QUIT.
func (r *Relay) lastReply(commands ...string) (string, error) {
	replies, err := Dialog(r.SMTP, append(commands, "QUIT")...)
	if len(replies) < len(commands) {
		return "", fmt.Errorf("after the replies %q: %w", replies, err)
	}
	return replies[len(commands)-1], nil
}

// An Outcome is one of the three things that a relay can do with a message.
type Outcome string

// These are the outcomes.
const (
	Delivered Outcome = "delivered"
	Deferred  Outcome = "deferred" // by a reply, or in the queue
	Rejected  Outcome = "rejected" // by a reply, or by a bounce; also as mail for a foreign domain
)

// A Fate is what has become of a message.
type Fate struct {
	Outcome Outcome
	Route   string // if delivered, the final recipients and their next hops, as in "ann@example.com inside, bob@far.test outside"
}

// Deliver sends one message from an external sender to each recipient, and returns their fates by recipient. The relay should pass its
// mail to discard(8), which logs the next hop.
func (r *Relay) Deliver(recipients ...string) (map[string]Fate, error) {
	session, err := DialSMTP(r.SMTP)
	if err != nil {
		return nil, err
	}
	defer session.Close()

	// All messages are sent first, so that Postfix delivers them in parallel.
	replies := map[string]string{}
	for _, recipient := range recipients {
		replies[recipient], err = session.Transaction("RSET", "MAIL FROM:<stranger@far.test>", "RCPT TO:<"+recipient+">",
			"DATA", "Subject: test\r\n\r\n.")
		if err != nil {
			return nil, fmt.Errorf("send to %s: %w", recipient, err)
		}
	}

	fates := map[string]Fate{}
	for recipient, reply := range replies {
		if IsRefusal(reply) {
			fates[recipient] = Fate{Outcome: outcomeOfRefusal(reply)}
			continue
		}
		fates[recipient], err = r.awaitFate(QueueID(reply))
		if err != nil {
			return nil, fmt.Errorf("deliver to %s: %w", recipient, err)
		}
	}
	return fates, nil
}

// outcomeOfRefusal goes by the code of a reply, except for a foreign domain. postraft's defer lookup and Postfix's defer_unauth_destination
// both refuse that with a 4xx code, although no lookup has failed.
func outcomeOfRefusal(reply string) Outcome {
	isForeignDomain := strings.Contains(reply, "may not know the domain yet") || strings.Contains(reply, "Relay access denied")
	if strings.HasPrefix(reply, "4") && !isForeignDomain {
		return Deferred
	}
	return Rejected
}

// awaitFate waits until the log shows that a message has left the queue, or has to stay there.
func (r *Relay) awaitFate(queueID string) (Fate, error) {
	deadline := time.After(testkit.Patience)
	for {
		if fate, isKnown := fateInLog(r.Log(), queueID); isKnown {
			return fate, nil
		}
		select {
		case <-deadline:
			return Fate{}, fmt.Errorf("the log has no result for message %s", queueID)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// fateInLog returns the fate of a message, if the log has it yet. One deferred or bounced recipient decides it for the whole message.
func fateInLog(log, queueID string) (fate Fate, isKnown bool) {
	var routes []string
	for line := range strings.Lines(log) {
		if !strings.Contains(line, queueID+": to=") {
			continue
		}
		delivery, isDelivery := ParseDelivery(line)
		if !isDelivery {
			continue
		}
		switch delivery.Status {
		case "deferred":
			return Fate{Outcome: Deferred}, true
		case "bounced":
			return Fate{Outcome: Rejected}, true
		}
		routes = append(routes, delivery.Recipient+" "+delivery.Detail)
	}
	if !strings.Contains(log, queueID+": removed") {
		return Fate{}, false
	}
	slices.Sort(routes)
	return Fate{Outcome: Delivered, Route: strings.Join(routes, ", ")}, true
}
