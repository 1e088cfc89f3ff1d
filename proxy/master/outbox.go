package master

// The front end may be stopped or slow, and Postfix's lookups must not wait for it. So the agent never writes to the link from a
// goroutine that serves a client. It adds the message to an outbox, and one goroutine per link sends it.

import (
	"sync"
	"time"

	"postraft/dict/base/wait"
)

// maxOutbox is the number of waiting messages at which an outbox refuses optional ones. It also limits the descriptors that wait.
const maxOutbox = 1024

// An outgoing is a message with the descriptors to attach. The outbox owns them.
type outgoing struct {
	message *message
	fds     []int
}

// An outbox holds messages until they are sent, in order. Adding one never blocks.
type outbox struct {
	addedCh chan struct{} // wakes the sender; its capacity is 1

	mu       sync.Mutex // guards the fields below
	waiting  []outgoing
	isClosed bool
}

func newOutbox() *outbox {
	return &outbox{addedCh: make(chan struct{}, 1)}
}

// offer adds a message that may be lost, and reports whether there was room for it. It takes the descriptors in either case.
func (o *outbox) offer(m *message, fds ...int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.isClosed || len(o.waiting) >= maxOutbox {
		closeAll(fds)
		return false
	}
	o.addLocked(outgoing{message: m, fds: fds})
	return true
}

// add adds a message regardless of maxOutbox. It is for one that completes an accepted offer, so the outbox remains bounded.
func (o *outbox) add(m *message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isClosed {
		o.addLocked(outgoing{message: m})
	}
}

func (o *outbox) addLocked(next outgoing) {
	o.waiting = append(o.waiting, next)
	wait.Wake(o.addedCh)
}

// take removes the oldest message. ok is false if there is none.
func (o *outbox) take() (next outgoing, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.waiting) == 0 {
		return outgoing{}, false
	}
	next = o.waiting[0]
	o.waiting = o.waiting[1:]
	return next, true
}

// close discards the waiting messages, and all later ones.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, unsent := range o.waiting {
		closeAll(unsent.fds)
	}
	o.waiting = nil
	o.isClosed = true
}

// sendMessages sends what is in the outbox, and a heartbeat each heartbeatInterval, until the link ends. Lines about requests are sent
// only once the outbox is empty, and one message at a time, so that a flood of them delays nothing else.
//
// It waits for a front end without a deadline. Ending the link would stop all mail, because master(8) starts no other front end while
// this one exists. It ignores errors too, because the reader of the link notices when that has ended.
func (f *FrontEnd) sendMessages() {
	defer f.outbox.close()
	heartbeats := time.NewTicker(heartbeatInterval)
	defer heartbeats.Stop()
	for {
		select {
		case <-f.gone:
			return
		case <-heartbeats.C:
			f.outbox.offer(&message{FirstDeferral: f.firstDeferral()})
		case <-f.outbox.addedCh:
		case <-f.requests.ReadyCh:
			f.sendOutbox()
			f.sendRequests()
		}
		f.sendOutbox()
	}
}

func (f *FrontEnd) sendOutbox() {
	for next, ok := f.outbox.take(); ok; next, ok = f.outbox.take() {
		f.link.sendBefore(time.Time{}, next.message, next.fds)
		closeAll(next.fds)
	}
}
