package proxy_test

import (
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// copiesWithList is twoCopies with an alias that has one member, and with a rule that judges the misses in the aliases.
type copiesWithList struct {
	twoCopies
	member atomic.Pointer[string]
	rule   atomic.Pointer[stale.Rule]
}

func newCopiesWithList(member string) *copiesWithList {
	c := &copiesWithList{}
	c.member.Store(&member)
	c.renewRule()
	return c
}

// renewRule replaces the rule with an equal one, as the agent does when it reads main.cf again.
func (c *copiesWithList) renewRule() {
	both := []string{"aliases", "boxes"}
	c.rule.Store(&stale.Rule{WithCopies: &stale.Rule{
		Copies:     both,
		Delimiters: "+",
		Unlisted: &stale.Unlisted{
			Table:        "mysql:aliases",
			Classes:      []stale.RecipientClass{{Domains: stale.DomainList{{Names: []string{"a.test"}}}, KnownIn: both, DependsOn: both}},
			TargetTables: []string{"aliases"},
		},
	}})
}

func (c *copiesWithList) Rule(string) *stale.Rule { return c.rule.Load() }

func (c *copiesWithList) State(string) (fallback.Tables, error) { return c, nil }

func (c *copiesWithList) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if yield([]byte("absent+x@a.test"), []byte("NOKEY")) {
			yield([]byte("list@a.test"), []byte("OK "+*c.member.Load()))
		}
	}
}

// TestFallback_Targets ensures that only the answers of a copy make an unknown address a target, and not the misses that it has stored.
func TestFallback_Targets(t *testing.T) {
	withFallbacks(t, newCopiesWithList("gone@a.test"), func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isRefusing.Store(true)
		want("aliases", "gone@a.test", noKey)
		want("aliases", "new@a.test", retry)
		want("aliases", "absent@a.test", retry)
	})
}

// TestFallback_TargetsAreReadAgain ensures that the targets follow the aliases after a while, and at once with a new rule.
func TestFallback_TargetsAreReadAgain(t *testing.T) {
	copies := newCopiesWithList("first@a.test")
	withFallbacks(t, copies, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isRefusing.Store(true)
		want("aliases", "first@a.test", noKey)

		copies.member.Store(new("second@a.test"))
		time.Sleep(2 * time.Minute)
		want("aliases", "first@a.test", retry)
		want("aliases", "second@a.test", noKey)

		copies.member.Store(new("third@a.test"))
		copies.renewRule()
		want("aliases", "second@a.test", retry)
		want("aliases", "third@a.test", noKey)
	})
}
