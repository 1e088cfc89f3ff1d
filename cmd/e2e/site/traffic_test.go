package site

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// firstRecipients returns what testdata/relay sets up: each address class, aliases, extensions, a catch-all and outbound mail.
func firstRecipients() []recipient {
	return []recipient{
		{address: "ann@mailbox.example", destination: "ann@mailbox.example"},
		{address: "bob+tag@relay.example", destination: "bob+tag@relay.example"},
		{address: "info+tag@alias.example", destination: "ann+tag@mailbox.example"},
		{address: "sales@relay.example", destination: "bob@relay.example"},
		{address: "anybody@catchall.example", destination: "ann@mailbox.example"},
		{address: "staff@local.example", destination: "ann@mailbox.example"},
		{address: "daemon@local.example", destination: "daemon@local.example"},
		{address: "friend@outside.example", destination: "friend@outside.example", client: trustedClient},
	}
}

// traffic sends mail to valid recipients in the background, so that invariant 1 is checked during each transition too.
type traffic struct {
	accepted atomic.Int64
	deferred atomic.Int64

	mu     sync.Mutex  // guards the fields below
	added  []recipient // the valid recipients beside firstRecipients, oldest first
	strict []recipient // those whose deferral fails the test
}

// forbidDeferrals checks invariant 4 for the present recipients, until the result is called.
func (tr *traffic) forbidDeferrals() (allow func()) {
	tr.setStrict(tr.recipients())
	return func() { tr.setStrict(nil) }
}

func (tr *traffic) setStrict(recipients []recipient) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.strict = recipients
}

func (tr *traffic) mustNotDefer(to recipient) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return slices.Contains(tr.strict, to.through(port25))
}

// add makes recipients valid. From now on, no relay may reject them.
func (tr *traffic) add(recipients ...recipient) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.added = append(tr.added, recipients...)
}

// recipients returns the first recipients and the newest ones, which are the most likely to be missing somewhere.
func (tr *traffic) recipients() []recipient {
	const newest = 6
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return append(firstRecipients(), tr.added[max(0, len(tr.added)-newest):]...)
}

// start sends messages to a relay until its stopTraffic is called, or the test ends.
func (tr *traffic) start(r *relay) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		pace := time.Tick(400 * time.Millisecond)
		for {
			select {
			case <-ctx.Done():
				return
			case <-pace:
				tr.sendOne(r)
			}
		}
	})
	r.stopTraffic = func() {
		cancel()
		sender.Wait()
	}
	r.t.Cleanup(r.stopTraffic)
}

func (tr *traffic) sendOne(r *relay) {
	recipients := tr.recipients()
	way := allEntrances()[rand.IntN(len(allEntrances()))]
	_, err := r.sendValid(recipients[rand.IntN(len(recipients))].through(way))
	if err != nil {
		tr.deferred.Add(1)
		return
	}
	tr.accepted.Add(1)
}
