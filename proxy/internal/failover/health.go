package failover

// This file keeps an SQL or LDAP server that hangs from blocking all of Postfix.
//
// Each lookup on such a server occupies one process of Postfix's proxymap(8), and Postfix starts at most 100 of them by default. Suppose
// that MySQL stops answering, and 200 messages arrive. Without a limit, their lookups would occupy every process, and lookups in a working
// LDAP server would wait too. So all connections share two things for each server:
//
//   - a semaphore, which lets 32 lookups reach MySQL, and makes the others wait without a process;
//   - a circuit breaker, which the callers trip once they notice the hang, so that later lookups do not wait at all.

import (
	"context"
	"sync"
	"time"

	"postraft/proxy/internal/breaker"
)

// maxLookupsPerServer leaves most processes of proxymap(8) to other servers, and to the test lookups that notice a hang.
const maxLookupsPerServer = 32

// A serverHealth is what is known about one SQL or LDAP server. It is safe for concurrent use.
type serverHealth struct {
	breaker    breaker.Breaker
	slotsCh    chan struct{} // the semaphore; it holds one element for each running lookup
	lastAnswer timestamp     // see answeredAt
}

func newServerHealth() *serverHealth {
	return &serverHealth{slotsCh: make(chan struct{}, maxLookupsPerServer)}
}

// acquireSlot waits until another lookup may be sent to the server. It returns false if ctx ends first, or the server hangs. If it
// returns true, the caller must call releaseSlot after the lookup.
func (s *serverHealth) acquireSlot(ctx context.Context) bool {
	select {
	case s.slotsCh <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if s.breaker.HasHang() {
		s.releaseSlot() // The slot was free only because another lookup has given up, and this one would hang too.
		return false
	}
	return true
}

func (s *serverHealth) releaseSlot() {
	<-s.slotsCh
}

// recordAnswer notes that the server has answered a lookup in any of its tables.
func (s *serverHealth) recordAnswer(at time.Time) {
	s.lastAnswer.store(at)
}

// recordFailure notes that a lookup has got no answer from the server.
func (s *serverHealth) recordFailure() {
	s.lastAnswer.store(time.Time{})
}

// answeredAt returns when the server last answered a lookup, or the zero time if a lookup has failed since.
func (s *serverHealth) answeredAt() time.Time {
	return s.lastAnswer.load()
}

// A serverRegistry has the health of all servers. It is safe for concurrent use, and its zero value is empty.
//
// Servers are never removed. Their IDs come from the configuration, so a client cannot make the registry grow.
type serverRegistry struct {
	byID sync.Map // string to *serverHealth; every lookup reads it, and a sync.Map needs no lock for that
}

// get returns the health of a server. A server that is new to the registry counts as working.
func (r *serverRegistry) get(id string) *serverHealth {
	server, ok := r.byID.Load(id)
	if !ok {
		server, _ = r.byID.LoadOrStore(id, newServerHealth())
	}
	return server.(*serverHealth)
}

// isAnyHungExcept reports whether a server other than except is known to hang. If except is nil, all servers count.
func (r *serverRegistry) isAnyHungExcept(except *serverHealth) bool {
	for _, value := range r.byID.Range {
		server := value.(*serverHealth)
		if server != except && server.breaker.HasHang() {
			return true
		}
	}
	return false
}
