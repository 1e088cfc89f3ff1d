package chaos

import (
	"context"
	"errors"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/ops/api"
	apiclient "postraft/ops/client"
)

// How long the answer to a request may take (I7).
const (
	lookupLimit  = 2 * time.Second
	updateLimit  = 6 * time.Second
	adminTimeout = 5 * time.Second // timeout of requests to the operator's API
	importLimit  = 60 * time.Second

	// Beside other tests, a slow answer may be due to the machine, so only a request that hangs is a violation. TestTable_WriteDeadline
	// and TestProxymapTable_NeverWaits in ops/tables check the promised times on the simulated clock.
	hangLimit = replyTimeout - 5*time.Second
)

// An outcome says what a worker knows about the effect of a request.
type outcome string

const (
	done      outcome = "done"
	absent    outcome = "not found"
	notDone   outcome = "not done" // a write that certainly did not happen, or a read without an answer
	maybeDone outcome = "unknown"  // a write that may have happened
	deferred  outcome = "RETRY"    // only of a lookup
)

// A session has the connections of a worker to one node. Its methods check that requests are answered in time.
type session struct {
	s           *site
	n           *node
	worker      string
	read, write *kit.Proxymap
	api         *apiclient.Client
}

func (s *site) session(n *node, worker string) *session {
	return &session{s: s, n: n, worker: worker, read: n.proxymap("proxymap"),
		write: n.proxymap("proxywrite"), api: n.admin(adminTimeout)}
}

// sessions returns a session with each node.
func (s *site) sessions(worker string) []*session {
	var list []*session
	for _, n := range s.nodes {
		list = append(list, s.session(n, worker))
	}
	return list
}

func (c *session) close() {
	c.read.Close()
	c.write.Close()
}

// timed runs a request, records it and checks that it was answered in time.
func (c *session) timed(limit time.Duration, o operation, request func() (answer string)) {
	r := c.s.record
	o.worker, o.node, o.began = c.worker, c.n.name, r.now()
	began := time.Now()
	o.answer = request()
	ended := time.Now()
	o.took = ended.Sub(began)
	r.add(o)
	r.checks.Add(1)
	if !c.s.isAlone {
		limit = max(limit, hangLimit)
	}
	if o.took > limit && !c.n.hadOutage(began, ended) && !c.s.stalls.overlaps(began, ended) {
		r.violate("I7", o.table, o.key, "%s answered %q to %s %s %s after %v, more than %v", c.n.name, o.answer, o.what,
			o.table, o.key, o.took, limit)
	}
}

// lookup looks up a key through proxymap.
func (c *session) lookup(table, key string) (value string, out outcome) {
	c.timed(lookupLimit, operation{what: "lookup", table: table, key: key}, func() string {
		status, v, err := c.read.Lookup("raft:"+table, key)
		switch {
		case err != nil:
			out = notDone
			return err.Error()
		case status == kit.StatusOK:
			value, out = v, done
			return v
		case status == kit.StatusNoKey:
			out = absent
		case status == kit.StatusRetry:
			out = deferred
		default:
			c.s.record.violate("I7", table, key, "%s answered status %s to a lookup: BAD, DENY and CONFIG end a Postfix process",
				c.n.name, status)
			out = notDone
		}
		return string(out)
	})
	return value, out
}

// outcomeOfWrite returns the outcome of a write through proxywrite.
func outcomeOfWrite(status string, err error) outcome {
	switch {
	case errors.Is(err, kit.ErrNotSent):
		return notDone
	case err != nil || status == kit.StatusRetry:
		return maybeDone
	case status == kit.StatusOK:
		return done
	case status == kit.StatusNoKey:
		return absent
	}
	return maybeDone
}

func answer(out outcome, err error) string {
	if err != nil {
		return string(out) + ": " + err.Error()
	}
	return string(out)
}

// update writes through proxywrite.
func (c *session) update(table, key, value string) (out outcome) {
	c.timed(updateLimit, operation{what: "update", table: table, key: key, value: value}, func() string {
		status, err := c.write.Update("raft:"+table, key, value)
		out = outcomeOfWrite(status, err)
		return answer(out, err)
	})
	return out
}

// remove deletes through proxywrite.
func (c *session) remove(table, key string) (out outcome) {
	c.timed(updateLimit, operation{what: "delete", table: table, key: key}, func() string {
		status, err := c.write.Delete("raft:"+table, key)
		out = outcomeOfWrite(status, err)
		return answer(out, err)
	})
	return out
}

// outcomeOfAPI returns the outcome of a write through the operator's API.
func outcomeOfAPI(err error) outcome {
	var e *api.Error
	switch {
	case err == nil:
		return done
	case errors.As(err, &e) && (e.Kind == api.Retry || e.Kind == api.NoAgent || e.Kind == api.Refused):
		return notDone
	}
	return maybeDone
}

// apiPut writes through the operator's API. Its errors also tell when a write certainly did not happen.
func (c *session) apiPut(ctx context.Context, table, key, value string) (out outcome) {
	c.timed(updateLimit, operation{what: "put", table: table, key: key, value: value}, func() string {
		err := c.api.Put(ctx, table, []byte(key), []byte(value), false)
		out = outcomeOfAPI(err)
		return answer(out, err)
	})
	return out
}

// apiDelete deletes through the operator's API.
func (c *session) apiDelete(ctx context.Context, table, key string) (out outcome) {
	c.timed(updateLimit, operation{what: "erase", table: table, key: key}, func() string {
		found, err := c.api.Delete(ctx, table, []byte(key), false)
		if out = outcomeOfAPI(err); out == done && !found {
			out = absent
		}
		return answer(out, err)
	})
	return out
}

// consistentGet makes a consistent read through the operator's API.
func (c *session) consistentGet(ctx context.Context, table, key string) (value string, out outcome) {
	c.timed(updateLimit, operation{what: "consistent get", table: table, key: key}, func() string {
		v, err := c.api.Get(ctx, table, []byte(key), true, true)
		switch {
		case err != nil:
			out = notDone
			return answer(out, err)
		case !v.Found:
			out = absent
			return string(out)
		}
		value, out = string(v.Value), done
		return value
	})
	return value, out
}
