package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A journal is the model of logTable: what the table must contain. Each key is written at most once, with a value of its own, and
// deleted at most once.
type journal struct {
	mu    sync.Mutex
	kept  map[string]string // entries whose write was acknowledged and that were not deleted
	gone  map[string]bool   // keys that must not exist: the write was refused, or the delete was acknowledged
	maybe map[string]string // entries whose write or delete has an unknown outcome
	seq   int

	recent []ack // the last 1000 acknowledged writes, oldest first; their keys may have been deleted since
}

// An ack says when the write of a key was acknowledged.
type ack struct {
	key string
	at  time.Time
}

func newJournal() *journal {
	return &journal{kept: map[string]string{}, gone: map[string]bool{}, maybe: map[string]string{}}
}

// keepJournal writes keys through a node, checks that the node finds them at once (I5), and deletes some of them.
func (l *load) keepJournal(ctx context.Context, n *node) {
	c := l.s.session(n, "journal")
	defer c.close()
	j := l.journal
	var mine []string // keys that this worker has written and not deleted
	viaAPI := false
	l.each(ctx, 150*time.Millisecond, func() {
		if len(mine) > 0 && rand.IntN(4) == 0 {
			at := rand.IntN(len(mine))
			key := mine[at]
			mine = append(mine[:at], mine[at+1:]...)
			l.deleteFromJournal(c, key)
			return
		}
		j.mu.Lock()
		j.seq++
		key := fmt.Sprintf("%s-%06d", n.name, j.seq)
		value := fmt.Sprintf("log %d", j.seq)
		j.maybe[key] = value
		j.mu.Unlock()
		var out outcome
		if viaAPI = !viaAPI; viaAPI {
			out = c.apiPut(ctx, logTable, key, value)
		} else {
			out = c.update(logTable, key, value)
		}
		j.mu.Lock()
		switch out {
		case done:
			delete(j.maybe, key)
			j.kept[key] = value
			mine = append(mine, key)
			j.recent = append(j.recent, ack{key, time.Now()})
			j.recent = j.recent[max(0, len(j.recent)-1000):]
		case notDone:
			delete(j.maybe, key)
			j.gone[key] = true
		}
		j.mu.Unlock()
		if out != done {
			return
		}
		got, out := c.lookup(logTable, key)
		if out == absent || out == done && got != value {
			l.s.record.violate("I5", logTable, key, "%s acknowledged %s = %q and shows %s %q", n.name, key, value, out, got)
		}
	})
}

// aloneAfter is less than the time for which a started agent looks for a leader before it answers from its own tables.
const aloneAfter = 4 * time.Second

// askStarted checks I14: it asks a node that was just started for what was written before.
func (l *load) askStarted(ctx context.Context, n *node) {
	c := l.s.session(n, "started")
	defer c.close()
	l.each(ctx, 10*time.Millisecond, func() {
		p := n.running()
		if p == nil || time.Since(p.Started) > aloneAfter {
			return
		}
		key := l.journal.lastBefore(p.Started).key
		if key == "" {
			return
		}
		if _, out := c.lookup(logTable, key); out == absent && time.Since(p.Started) < aloneAfter && l.journal.keeps(key) {
			l.s.record.violate("I14", logTable, key, "%s was started and does not find %s, which was written before", n.name, key)
		}
	})
}

// lastBefore returns the last write that was acknowledged before t and is still kept, or the zero ack. A node that is behind
// lacks this key sooner than any older one.
func (j *journal) lastBefore(t time.Time) ack {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, a := range slices.Backward(j.recent) {
		if a.at.Before(t) && j.kept[a.key] != "" {
			return a
		}
	}
	return ack{}
}

// keeps reports whether a key was acknowledged, and nobody has begun to delete it.
func (j *journal) keeps(key string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.kept[key] != ""
}

func (l *load) deleteFromJournal(c *session, key string) {
	j := l.journal
	j.mu.Lock()
	value := j.kept[key]
	delete(j.kept, key)
	j.maybe[key] = value
	j.mu.Unlock()
	out := c.remove(logTable, key)
	j.mu.Lock()
	switch out {
	case done:
		delete(j.maybe, key)
		j.gone[key] = true
	case notDone:
		delete(j.maybe, key)
		j.kept[key] = value
	}
	j.mu.Unlock()
	if out == absent {
		l.s.record.violate("I1", logTable, key, "%s has no %s to delete, which was acknowledged and never deleted", c.n.name, key)
	}
	if out != done {
		return
	}
	if got, out := c.lookup(logTable, key); out == done {
		l.s.record.violate("I5", logTable, key, "%s acknowledged the deletion of %s and shows %q", c.n.name, key, got)
	}
}

// check compares the entries of a node with the model. No request may be under way. Entries in maybe may exist or not.
func (j *journal) check(r *record, node string, has map[string]string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	r.checks.Add(int64(len(j.kept) + len(j.gone)))
	for key, want := range j.kept {
		if got, ok := has[key]; !ok {
			r.violate("I1", logTable, key, "%s has lost %s, which was acknowledged", node, key)
		} else if got != want {
			r.violate("I1", logTable, key, "%s has %s = %q, acknowledged was %q", node, key, got, want)
		}
	}
	for key, got := range has {
		want, maybe := j.maybe[key]
		switch {
		case j.gone[key]:
			r.violate("I10", logTable, key, "%s has %s, which was deleted, or refused from the start", node, key)
		case j.kept[key] != "":
		case !maybe:
			r.violate("I10", logTable, key, "%s has %s = %q, which nobody wrote", node, key, got)
		case got != want:
			r.violate("I10", logTable, key, "%s has %s = %q, written was %q", node, key, got, want)
		}
	}
}
