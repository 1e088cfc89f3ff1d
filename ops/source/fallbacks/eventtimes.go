package fallbacks

// Whether a database is down is judged by the order of events: for example, by whether a lookup has failed since the server last recovered.
// This file keeps the time of the latest event of one kind, for each server or table.

import (
	"sync"
	"time"
)

// eventTimes remembers when an event has last happened for each name. The zero value is ready to use, and it is safe for concurrent use.
type eventTimes struct {
	byName sync.Map // of time.Time
}

// record sets the time for a name to now.
func (e *eventTimes) record(name string) {
	e.byName.Store(name, time.Now())
}

func (e *eventTimes) forget(name string) {
	e.byName.Delete(name)
}

// last returns the time for a name, or the zero time if there has been no event.
func (e *eventTimes) last(name string) time.Time {
	stored, _ := e.byName.Load(name)
	at, _ := stored.(time.Time)
	return at
}
