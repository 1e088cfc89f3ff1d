package failover

import (
	"strconv"
	"testing"
	"time"
)

// hashOf returns the hash of a value. The empty string stands for "not found".
func (c *answerHistory) hashOf(value string) answerHash {
	return c.hashAnswer([]byte(value), value != "")
}

// TestContradictions_OneKey ensures that an answer of the stand-in counts as contradicted until a sync has replaced it.
func TestContradictions_OneKey(t *testing.T) {
	const unknown = "?"
	type lookup struct {
		server, standIn string
		second          int64
	}
	for name, test := range map[string]struct {
		lookups  []lookup
		inOutage string // the answer of the stand-in
		isLater  bool   // the server has answered other keys for another hour
		want     contradiction
	}{
		"never looked up":     {inOutage: "a"},
		"in another order":    {lookups: []lookup{{server: "a,b", standIn: "b,a"}}, inOutage: "b,a"},
		"synced after lookup": {lookups: []lookup{{server: "a", standIn: "a"}}, inOutage: "b"},
		"added":               {lookups: []lookup{{server: "a"}}, want: addedOnServer},
		"changed":             {lookups: []lookup{{server: "a,b", standIn: "a"}}, inOutage: "a", want: changedOnServer},
		"deleted":             {lookups: []lookup{{standIn: "a"}}, inOutage: "a", want: deletedOnServer},
		"caught up":           {lookups: []lookup{{server: "b", standIn: "a"}}, inOutage: "b"},
		"partly caught up":    {lookups: []lookup{{server: "c", standIn: "a"}}, inOutage: "b", want: changedOnServer},
		"changed back":        {lookups: []lookup{{server: "b", standIn: "a"}, {server: "a", standIn: "a"}}, inOutage: "a"},
		"added meanwhile":     {lookups: []lookup{{server: "a", standIn: unknown}}, want: addedOnServer},
		"still deleted":       {lookups: []lookup{{standIn: "a"}, {standIn: unknown}}, inOutage: "a", want: deletedOnServer},
		"deleted meanwhile":   {lookups: []lookup{{standIn: unknown}}, inOutage: "a", want: deletedOnServer},
		"changed, then lost":  {lookups: []lookup{{server: "b", standIn: "a"}, {standIn: "a"}}, inOutage: "a", want: changedOnServer},
		"overtaken reply":     {lookups: []lookup{{server: "a", second: 2}, {second: 1}}, want: addedOnServer},
		"changed again later": {lookups: []lookup{{server: "b", standIn: "a"}}, isLater: true, inOutage: "c"},
		"never synced":        {lookups: []lookup{{server: "b", standIn: "a"}}, isLater: true, inOutage: "a", want: changedOnServer},
	} {
		c := newAnswerHistory()
		key := []byte("key")
		for _, l := range test.lookups {
			c.record(key, comparison{
				askedAt:              time.Unix(l.second, 0),
				server:               c.hashOf(l.server),
				standIn:              c.hashOf(l.standIn),
				isStandInUnavailable: l.standIn == unknown,
			})
		}
		if test.isLater {
			c.record([]byte("other"), comparison{askedAt: time.Unix(3600, 0)})
		}
		if got := c.find(key, c.hashOf(test.inOutage)); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

// TestContradictions_Overflow ensures that the bounded memory loses no contradiction, and that hardly any other answer is affected.
func TestContradictions_Overflow(t *testing.T) {
	const keys = 5 * maxExact
	c := newAnswerHistory()
	before := c.hashOf("before")
	after := c.hashOf("after")
	changes := []comparison{{server: after}, {server: after, standIn: before}, {standIn: before}}
	keyOf := func(i int) []byte { return []byte(strconv.Itoa(i)) }
	c.record([]byte("uncompared"), comparison{server: after, isStandInUnavailable: true})
	for i := range keys {
		c.record(keyOf(i), changes[i%3])
	}
	if len(c.exact) > maxExact {
		t.Errorf("%d keys are stored", len(c.exact))
	}

	needless := 0
	for i := range keys {
		if c.find(keyOf(i), changes[i%3].standIn) == uncontradicted {
			t.Fatalf("key %d was forgotten", i)
		}
		afterSync := c.find(keyOf(i), changes[i%3].server)
		otherKey := c.find(keyOf(keys+i), before)
		if afterSync != uncontradicted || otherKey != uncontradicted {
			needless++
		}
	}
	if needless > 40 { // About one is expected.
		t.Errorf("%d of %d keys are deferred needlessly", needless, keys)
	}

	c.record(keyOf(1), comparison{standIn: before})
	if c.find(keyOf(1), before) != changedOnServer {
		t.Error("a miss has hidden an evicted change")
	}
	if c.find([]byte("uncompared"), before) == uncontradicted {
		t.Error("a key for which the stand-in was unavailable was forgotten")
	}
	c.record(keyOf(1), comparison{server: before, standIn: before})
	if c.find(keyOf(1), before) != uncontradicted {
		t.Error("an evicted key stays contradicted after the server has agreed")
	}
}

// TestContradictions_UnsyncedDomain ensures that a domain which is added and deleted without a sync stays in doubt for an hour.
func TestContradictions_UnsyncedDomain(t *testing.T) {
	for _, test := range []struct {
		key       string
		missAfter time.Duration
		want      contradiction
	}{
		{key: "new.example", missAfter: time.Hour, want: addedOnServer},
		{key: "new.example", missAfter: time.Hour + time.Second, want: uncontradicted},
		{key: "ann@new.example", missAfter: time.Minute, want: uncontradicted},
		{key: "*", missAfter: time.Minute, want: uncontradicted},
	} {
		c := newAnswerHistory()
		key := []byte(test.key)
		foundAt := time.Unix(0, 0)
		c.record(key, comparison{askedAt: foundAt, server: c.hashOf("1")})
		c.record(key, comparison{askedAt: foundAt.Add(test.missAfter / 2)})
		c.record(key, comparison{askedAt: foundAt.Add(test.missAfter)})
		if got := c.find(key, c.hashOf("")); got != test.want {
			t.Errorf("%s, not found after %s: got %d, want %d", test.key, test.missAfter, got, test.want)
		}
	}
}
