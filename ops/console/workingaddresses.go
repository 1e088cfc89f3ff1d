package console

// An address can outlive its last entry: its mailbox may be in an SQL table, or its domain may accept every name. The history must not
// call such an address deleted, and only a trace can tell. A page may list many deletions, so all its traces share one time limit.

import (
	"context"
	"time"

	"postraft/ops/route"
)

// addressTraceTime limits the traces of one page together, because a trace may have to wait for a database that is down.
const addressTraceTime = 5 * time.Second

// workingAddresses remembers the traces of one request. The zero value is ready for use.
type workingAddresses struct {
	deadline time.Time // set by the first trace
	works    map[string]bool
}

// has reports whether Postfix takes mail for an address now. It returns false if that cannot be found out in time.
func (w *workingAddresses) has(r *request, address string) bool {
	if w.works == nil {
		w.works = map[string]bool{}
		w.deadline = time.Now().Add(addressTraceTime)
	}
	if works, isKnown := w.works[address]; isKnown || time.Now().After(w.deadline) {
		return works
	}

	ctx, cancel := context.WithDeadline(r.Context(), w.deadline)
	defer cancel()
	trace, err := r.reviewer().Route(ctx, route.Mail{To: address})
	w.works[address] = err == nil && takesMail(trace, address)
	return w.works[address]
}

// takesMail reports whether Postfix accepts a message for a traced address, and does not bounce it there afterwards.
func takesMail(trace route.Result, address string) bool {
	return trace.Result == route.Accepted && !bouncesLater(trace, address)
}
