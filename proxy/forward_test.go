package proxy_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// A replyFunc plays the stock proxymap(8) for one lookup.
type replyFunc func(conn net.Conn, key string)

// echo replies with the key as the value.
func echo(conn net.Conn, key string) {
	writeList(conn, found(key))
}

func found(value string) string {
	return "status|0|value|" + value + "||"
}

func writeList(conn net.Conn, list string) {
	io.WriteString(conn, strings.ReplaceAll(list, "|", "\x00"))
}

func lookupIn(table, key string) string {
	return "request|lookup|table|mysql:" + table + "|flags|0|key|" + key + "||"
}

// serveWithStock starts a server whose stock service has a real socket, which the event loop needs.
func serveWithStock(t *testing.T, config proxy.Config, reply replyFunc) *harness {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { answerLookups(conn, reply) })
		}
	})
	stock := &proxy.Stock{Dial: func(context.Context) (net.Conn, error) { return net.Dial("unix", path) }}
	t.Cleanup(func() {
		listener.Close()
		stock.Close()
		serving.Wait() // This hangs if the server has leaked a connection.
	})
	return serve(t, config, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:mysql:aliases proxy:mysql:boxes proxy:mysql:elsewhere"))
		svc.Passthrough = stock
	})
}

func answerLookups(conn net.Conn, reply replyFunc) {
	defer conn.Close()
	request := make([]byte, 4096)
	for {
		n, err := conn.Read(request)
		if err != nil {
			return
		}
		_, rest, _ := bytes.Cut(request[:n], []byte("\x00key\x00"))
		key := string(bytes.TrimRight(rest, "\x00"))
		if key == "warm" {
			echo(conn, key)
		} else {
			reply(conn, key)
		}
	}
}

// warmUp makes the lookups after which the event loop forwards the next ones in a table.
func (c *client) warmUp(table string) {
	c.t.Helper()
	for range 3 {
		c.send(lookupIn(table, "warm"))
		c.want(found("warm"))
	}
}

// TestForward_Replies ensures that each kind of reply reaches the client unchanged, after exactly one query.
func TestForward_Replies(t *testing.T) {
	replies := map[string]string{
		"found":   found("x"),
		"missing": noKey,
		"failed":  retry,
		"long":    found(strings.Repeat("x", 100_000)),
	}
	var queries atomic.Int32
	c := serveWithStock(t, proxy.Config{}, func(conn net.Conn, key string) {
		queries.Add(1)
		writeList(conn, replies[key])
	}).dial()

	for key, reply := range replies {
		c.warmUp("boxes")
		c.send(lookupIn("boxes", key))
		c.want(reply)
		if n := queries.Swap(0); n != 1 {
			t.Errorf("%s: the stock service got %d queries", key, n)
		}
	}
}

// TestForward_SlowReply ensures that a slow query delays no other client, and that a second request does not overtake it.
func TestForward_SlowReply(t *testing.T) {
	arrivedCh := make(chan struct{})
	blocked, release := context.WithCancel(t.Context())
	defer release()
	h := serveWithStock(t, proxy.Config{}, func(conn net.Conn, key string) {
		close(arrivedCh) // A repeated query would panic.
		<-blocked.Done()
		echo(conn, key)
	})
	c := h.dial()
	c.warmUp("boxes")
	c.send(lookupIn("boxes", "slow"))
	<-arrivedCh

	c.send(lookupIn("boxes", "warm"))
	h.dial().warmUp("boxes")
	release()
	c.want(found("slow") + found("warm"))
}

// TestForward_ProcessExits ensures that a lookup is repeated if the stock process exits before the end of its reply.
func TestForward_ProcessExits(t *testing.T) {
	for _, lastWords := range []string{"", "status|1|"} {
		var hasExited atomic.Bool
		c := serveWithStock(t, proxy.Config{}, func(conn net.Conn, key string) {
			if hasExited.Swap(true) {
				echo(conn, key)
				return
			}
			writeList(conn, lastWords)
			conn.Close()
		}).dial()
		c.warmUp("boxes")
		c.send(lookupIn("boxes", "ann"))
		c.want(found("ann"))
	}
}

// TestForward_RepliesAreNotMixedUp ensures that clients which share the pool get their own replies, also while others hang up early.
func TestForward_RepliesAreNotMixedUp(t *testing.T) {
	h := serveWithStock(t, proxy.Config{}, echo)
	clients := []*client{h.dial(), h.dial(), h.dial(), h.dial()}
	for round := range 200 {
		impatient := h.dial()
		impatient.warmUp("boxes")
		impatient.send(lookupIn("boxes", "abandoned"))
		impatient.Close()
		for i, c := range clients {
			c.send(lookupIn("boxes", fmt.Sprint(round, "-", i)))
		}
		for i, c := range clients {
			c.want(found(fmt.Sprint(round, "-", i)))
		}
	}
}

// auditedCopies counts the answers that are compared with twoCopies.
type auditedCopies struct {
	twoCopies
	compared atomic.Int32
}

func (a *auditedCopies) Compare(fallback.Copy, []byte, fallback.Answer)       { a.compared.Add(1) }
func (*auditedCopies) IsDisputed(fallback.Copy, []byte, fallback.Answer) bool { return false }
func (*auditedCopies) IsServerSuspect(fallback.Copy) bool                     { return true }

// TestForward_ServerFails ensures that forwarded lookups are compared with the copy, turn to it after a failure, and then reject nobody.
func TestForward_ServerFails(t *testing.T) {
	copies := &auditedCopies{}
	replies := map[string]string{"new@a.test": retry, "@a.test": noKey, "control@a.test": noKey}
	c := serveWithStock(t, proxy.Config{Fallbacks: copies}, func(conn net.Conn, key string) { writeList(conn, replies[key]) }).dial()
	c.warmUp("boxes")
	c.warmUp("aliases")
	if n := copies.compared.Load(); n != 6 {
		t.Errorf("%d of 6 answers were compared with the copies", n)
	}

	c.send(lookupIn("aliases", "new@a.test"))
	c.want(noKey)
	c.send(lookupIn("boxes", "@a.test"))
	c.want(retry)
}

// TestForward_ServerHangs ensures that the copy answers a forwarded lookup that gets no reply.
func TestForward_ServerHangs(t *testing.T) {
	t.Parallel()
	c := serveWithStock(t, proxy.Config{Fallbacks: &auditedCopies{}}, func(conn net.Conn, key string) {
		if key == "control@a.test" {
			writeList(conn, retry)
		}
	}).dial()
	c.warmUp("boxes")
	c.send(lookupIn("boxes", "ann@a.test"))
	c.want(fromCopy)
}

// TestForward_BehindHungQuery ensures that a lookup in an unrelated table does not wait for a hung server, although its connection leads
// to a stock process that does.
func TestForward_BehindHungQuery(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	h := serveWithStock(t, proxy.Config{Fallbacks: &auditedCopies{}}, func(conn net.Conn, key string) {
		switch {
		case key == "control@a.test":
			writeList(conn, retry)
		case key == "root" && attempts.Add(1) > 1:
			echo(conn, key)
		}
	})
	bystander := h.dial()
	bystander.warmUp("elsewhere")
	bystander.send(lookupIn("elsewhere", "root"))
	c := h.dial()
	c.send(lookupIn("boxes", "ann@a.test"))

	c.want(fromCopy)
	bystander.want(found("root"))
}
