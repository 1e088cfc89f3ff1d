package proxy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// maxDenials limits the denials that a Server remembers, because clients choose the names of tables.
const maxDenials = 16

// A Denial says that a service has refused to open a table, which ends the Postfix process that needs it.
type Denial struct {
	Service  string // as in Service.Name
	Instance string // as in Service.Instance
	Reason   string // names the table and the remedy, as the log does

	First, Last time.Time
}

type denialKey struct {
	service, instance, table string
}

func denialKeyOf(svc *Service, table string) denialKey {
	return denialKey{service: svc.Name, instance: svc.Instance, table: shortened(table)}
}

// denials has the tables that a service has denied, and has not served since.
type denials struct {
	mu    sync.Mutex
	byKey map[denialKey]Denial // guarded by mu
}

// refuse logs and records why the service of a connection does not open a table. cause is as for warn.
func (c *conn) refuse(t *table, cause, format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	c.s.denials.add(denialKeyOf(c.svc, t.name), reason)
	subject := t.name
	if t.invalid {
		subject = "" // All invalid names share one warning.
	}
	c.warn(cause, subject, "%s", reason)
}

// add records a denial. If there are too many, it evicts the one that has not been repeated for the longest time.
func (d *denials) add(key denialKey, reason string) {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.byKey[key] = Denial{
		Service:  key.service,
		Instance: key.instance,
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
func (d *denials) list() []Denial {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.byKey), func(a, b Denial) int { return a.First.Compare(b.First) })
}
