package proxy

// This file denies the requests that main.cf does not allow. A denial ends the Postfix process that gets it, so the server logs the remedy,
// and remembers it for "postraft status". The log lines are those of proxymap(8), so that existing log filters match.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/proxy/internal/wire"
	"postraft/proxy/proxystats"
)

// maxDenials limits the denials that a Server remembers, because clients choose the names of tables.
const maxDenials = 16

// maxDenialGap is the pause after which a denial no longer counts as a repetition of the previous one.
const maxDenialGap = time.Hour

type denialKey struct {
	service, instance, table string
}

func denialKeyOf(svc *Service, table string) denialKey {
	return denialKey{service: svc.Name, instance: svc.Instance, table: shortened(table)}
}

// denials has the tables that a service has denied, and has not served since.
type denials struct {
	mu    sync.Mutex
	byKey map[denialKey]proxystats.Denial // guarded by mu
}

// errApprovalOutdated ends a connection without a reply, so that the client repeats its request when main.cf has been read again.
var errApprovalOutdated = errors.New("the list of approved tables is outdated")

// denyWrite returns the reply to an update or a delete on a read-only service.
func (s *session) denyWrite(r *request) wire.Reply {
	r.table.counters.denied.Add(1)
	s.warn("read-only", r.table.name, "refusing %s %s request on non-proxywrite service", shortened(r.table.name), r.Op)
	return wire.Reply{Status: wire.Deny}
}

// denyTable returns the reply to a request for a denied table, or errApprovalOutdated.
func (s *session) denyTable(t *table) (wire.Reply, error) {
	t.counters.denied.Add(1)
	name := shortened(t.name)
	approval := s.tables.approval
	switch {
	case approval.Allows(t.name):
		s.reportDenial(t, "passthrough", "table %q is not a raft table and there is no passthrough: %s", name, s.service.Hint)
	case approval.allowsAllRaft() && t.raftName == "":
		s.reportDenial(t, "deny", "only raft tables are approved: replace proxy:%s by %s in main.cf "+
			"(request for unapproved table: %q)", name, name, name)
	case s.service.RefreshApproval != nil && s.service.RefreshApproval():
		return wire.Reply{}, errApprovalOutdated
	default:
		parameter, access := s.service.parameter()
		s.reportDenial(t, "deny", "to approve this table for %s access, list proxy:%s in %s (request for unapproved table: %q)",
			access, name, parameter, name)
	}
	return wire.Reply{Status: wire.Deny}, nil
}

// reportDenial logs and records why the service does not open a table. cause is as for warn.
func (s *session) reportDenial(t *table, cause, format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	s.server.denials.add(denialKeyOf(s.service, t.name), reason)
	subject := t.name
	if t.isInvalid {
		subject = "" // All invalid names share one warning.
	}
	s.warn(cause, subject, "%s", reason)
}

// add records a denial. If there are too many, it evicts the one that has not been repeated for the longest time.
func (d *denials) add(key denialKey, reason string) {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.byKey[key].Last) > maxDenialGap {
		delete(d.byKey, key)
	}
	d.byKey[key] = proxystats.Denial{
		Service:  key.service,
		Instance: key.instance,
		Table:    key.table,
		Reason:   reason,
		First:    cmp.Or(d.byKey[key].First, now),
		Last:     now,
	}
	if len(d.byKey) > maxDenials {
		byLast := func(a, b denialKey) int { return d.byKey[a].Last.Compare(d.byKey[b].Last) }
		delete(d.byKey, slices.MinFunc(slices.Collect(maps.Keys(d.byKey)), byLast))
	}
}

func (d *denials) remove(key denialKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byKey, key)
}

// list returns the denials, oldest first.
func (d *denials) list() []proxystats.Denial {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.byKey), func(a, b proxystats.Denial) int { return a.First.Compare(b.First) })
}
