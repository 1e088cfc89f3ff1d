package site

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/cmd/internal/kit"
)

var (
	// messageIDLine captures the queue ID and the Message-ID of a message that cleanup(8) has received.
	messageIDLine = regexp.MustCompile(`: (\w+): message-id=<([^>]*)>`)

	// forwardedAs captures the queue ID of the new message that local(8) submits for an alias.
	forwardedAs = regexp.MustCompile(`\(forwarded as (\w+)\)`)
)

// A mailLog is the syslog daemon of a relay. It follows each accepted message to its destination, and fails the test at a bounce.
type mailLog struct {
	t     *testing.T
	relay string

	mu        sync.Mutex // guards all fields below
	lines     []string
	expected  map[string]recipient // by queue ID or Message-ID, until the delivery is verified
	queuedAs  map[string]string    // the latest queue ID, by Message-ID
	forwarded map[string]string    // the next queue ID, by queue ID
	delivered map[string]string    // the final recipient, by queue ID
}

// collectMailLog listens on the host's /dev/log until the test ends.
func collectMailLog(h *host) *mailLog {
	l := &mailLog{
		t:         h.t,
		relay:     h.name,
		expected:  map[string]recipient{},
		queuedAs:  map[string]string{},
		forwarded: map[string]string{},
		delivered: map[string]string{},
	}
	kit.ServeLog(h.t, h.path("/dev/log"), l.add)
	return l
}

func (l *mailLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
	if queued := messageIDLine.FindStringSubmatch(line); queued != nil {
		l.queuedAs[queued[2]] = queued[1]
	}
	delivery, isDelivery := kit.ParseDelivery(line)
	if !isDelivery {
		return
	}
	forward := forwardedAs.FindStringSubmatch(line)
	switch {
	case delivery.Status == "bounced":
		l.t.Errorf("%s bounced a message: %s", l.relay, line)
	case forward != nil:
		l.forwarded[delivery.QueueID] = forward[1]
	case delivery.Status == "sent":
		l.delivered[delivery.QueueID] = delivery.Recipient
	}
}

// expect records that the relay has accepted a message.
func (l *mailLog) expect(queueID string, to recipient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expected[queueID] = to
}

// pending returns the queue IDs of the accepted messages that verify has not seen arrive.
func (l *mailLog) pending() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.expected))
}

// verify returns an error unless a message has reached its destination.
func (l *mailLog) verify(id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	want := l.expected[id]
	queueID := cmp.Or(l.queuedAs[id], id)
	got := l.delivered[cmp.Or(l.forwarded[queueID], queueID)]
	if got != want.destination {
		return fmt.Errorf("%s for %s has reached %q, want %s", id, want.address, got, want.destination)
	}
	delete(l.expected, id)
	return nil
}

// awaitDelivery waits until the messages have reached their destinations.
func (l *mailLog) awaitDelivery(queueIDs []string) {
	l.t.Helper()
	for _, queueID := range queueIDs {
		await(l.t, l.relay+" delivers", func() error { return l.verify(queueID) })
	}
}

// trouble returns the last lines that help to explain a failure.
func (l *mailLog) trouble() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	interesting := regexp.MustCompile(`postraft|fatal:|warning:|reject:|reload|status=(deferred|bounced)`)
	var lines []string
	for _, line := range l.lines {
		if interesting.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-15):], "\n")
}
