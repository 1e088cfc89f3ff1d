package sharing

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

const ann = "ann@a.test"

func lookupIn(table string) Lookup {
	return Lookup{Request: []byte(table + " " + ann), Subject: []byte(ann)}
}

func found() Answer { return Answer{Reply: []byte("found")} }

func missing() Answer { return Answer{Reply: []byte("missing"), IsNegative: true} }

func wantReply(t *testing.T, c *Cache, table, want string) {
	t.Helper()
	if got := c.Get(lookupIn(table)); string(got) != want {
		t.Errorf("a lookup in %s shares %q, want %q", table, got, want)
	}
}

// TestCache_Age ensures that the age of an answer counts from the start of its query.
func TestCache_Age(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var c Cache
		query := c.TryBegin(lookupIn("boxes"))
		time.Sleep(MaxAge - time.Millisecond)
		query.Finish(found())
		wantReply(t, &c, "boxes", "found")
		time.Sleep(time.Millisecond)
		wantReply(t, &c, "boxes", "")
	})
}

// TestCache_Negative ensures that a miss is shared only while its subject exists, and not once the subject is seen to be new.
func TestCache_Negative(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var c Cache
		c.TryBegin(lookupIn("aliases")).Finish(missing())
		c.TryBegin(lookupIn("boxes")).Finish(missing())
		wantReply(t, &c, "boxes", "")

		time.Sleep(time.Millisecond)
		c.TryBegin(lookupIn("boxes")).Finish(found())
		c.NoteExisting([]byte(ann), time.Now())
		wantReply(t, &c, "aliases", "")

		time.Sleep(MaxAge / 2)
		c.TryBegin(lookupIn("aliases")).Finish(missing())
		wantReply(t, &c, "aliases", "missing")
		time.Sleep(MaxAge / 2)
		wantReply(t, &c, "aliases", "")
	})
}

// TestCache_UnderWay ensures that a lookup shares the answer of a query that is under way, and otherwise sends its own in time.
func TestCache_UnderWay(t *testing.T) {
	for name, test := range map[string]struct {
		end      func(*Query)
		want     string
		wantWait time.Duration
	}{
		"found":   {end: func(q *Query) { q.Finish(found()) }, want: "found", wantWait: time.Millisecond},
		"missing": {end: func(q *Query) { q.Finish(missing()) }, wantWait: time.Millisecond},
		"failed":  {end: (*Query).Abandon, wantWait: time.Millisecond},
		"hung":    {end: func(*Query) {}, wantWait: MaxAge},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			var c Cache
			start := time.Now()
			first := c.TryBegin(lookupIn("boxes"))
			time.AfterFunc(time.Millisecond, func() { test.end(first) })
			if c.TryBegin(lookupIn("boxes")) != nil {
				t.Errorf("%s: a second query has begun beside the first", name)
			}
			reply, own := c.GetOrBegin(lookupIn("boxes"))
			if string(reply) != test.want || (own == nil) == (reply == nil) || time.Since(start) != test.wantWait {
				t.Errorf("%s: got %q and the query %v after %v", name, reply, own, time.Since(start))
			}
		})
	}
}

// TestCache_Flood ensures that distinct keys take a limited amount of memory, even if no time passes.
func TestCache_Flood(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	testkit.Simulate(t, func(t *testing.T) {
		var c Cache
		before := heap()
		for i := range 100_000 {
			key := fmt.Append(nil, i, strings.Repeat("x", i%500))
			c.TryBegin(Lookup{Request: key, Subject: key}).Finish(Answer{Reply: key})
			c.NoteExisting(key, time.Now())
		}
		if grown := heap() - before; grown > 3*generationBytes {
			t.Errorf("the cache takes %d bytes", grown)
		}
		runtime.KeepAlive(&c)
	})
}

func TestSearch_Subject(t *testing.T) {
	var search Search
	for _, step := range []struct{ key, want string }{
		{key: "@a.test", want: "@a.test"},
		{key: ann, want: ann},
		{key: "ann", want: ann},
		{key: "@a.test", want: ann},
		{key: "a.test", want: "a.test"},
		{key: "@b.test", want: "@b.test"},
		{key: "bob@a.test", want: "bob@a.test"},
		{key: "@a.test", want: "bob@a.test"},
	} {
		if got := search.Subject([]byte(step.key)); string(got) != step.want {
			t.Errorf("the subject of %s is %s, want %s", step.key, got, step.want)
		}
	}
}

func TestIsRefusal(t *testing.T) {
	for value, want := range map[string]bool{
		"REJECT unknown": true, "defer_if_permit": true, "550 no": true, "450": true, "error:gone": true,
		"": false, "1": false, "OK": false, "500@a.test": false, "5000": false, "smtp:[relay]": false,
	} {
		if IsRefusal([]byte(value)) != want {
			t.Errorf("%q: want %t", value, want)
		}
	}
}

// TestCache_ReverseOrder ensures that the answer of an earlier query does not replace that of a later one.
func TestCache_ReverseOrder(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var c Cache
		c.TryBegin(lookupIn("boxes")).Finish(missing()) // Nobody waits for a query whose answer is likely to be a miss.
		earlier := c.TryBegin(lookupIn("boxes"))
		time.Sleep(time.Millisecond)
		later := c.TryBegin(lookupIn("boxes"))
		later.Finish(missing())
		earlier.Finish(found())
		c.NoteExisting([]byte(ann), time.Now())
		wantReply(t, &c, "boxes", "missing")
	})
}

// TestCache_AgeOfExistence ensures that a subject counts as existing from the start of the lookup that has found it, and not from its end.
func TestCache_AgeOfExistence(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var c Cache
		askedAt := time.Now()
		time.Sleep(MaxAge - time.Millisecond)
		c.NoteExisting([]byte(ann), askedAt)
		c.TryBegin(lookupIn("aliases")).Finish(missing())
		wantReply(t, &c, "aliases", "missing")
		time.Sleep(time.Millisecond)
		wantReply(t, &c, "aliases", "")
	})
}
