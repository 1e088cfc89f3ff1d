package probing_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"postraft/dict/internal/copytable"
	"postraft/dict/internal/probing"
	"postraft/dict/internal/queryshape"
	"postraft/dict/testkit"
)

// A site is a database with mailboxes and alias domains. Its table finds an enabled mailbox under both domains.
type site struct {
	isEnabled map[string]bool   // by address
	bases     map[string]string // by alias domain
	hidden    map[string]string // answers that no row shows
	err       error
	lookups   int
}

// newSite returns a site with a hundred mailboxes in each domain, and an alias for every tenth domain.
func newSite(domains int) *site {
	s := &site{isEnabled: map[string]bool{}, bases: map[string]string{}, hidden: map[string]string{}}
	for i := range 100 * domains {
		s.isEnabled[fmt.Sprintf("first.user%d@d%d.example", i, i%domains)] = true
	}
	for i := 0; i < domains; i += 10 {
		s.bases[fmt.Sprintf("alias%d.example", i)] = fmt.Sprintf("d%d.example", i)
	}
	return s
}

func (s *site) Rows(visit func([]probing.Cell) error) (string, error) {
	var errs []error
	for address, isEnabled := range s.isEnabled {
		errs = append(errs, visit([]probing.Cell{
			{Column: "address", Value: []byte(address), HasNames: true},
			{Column: "enabled", Value: fmt.Append(nil, isEnabled)},
		}))
	}
	for alias, base := range s.bases {
		errs = append(errs, visit([]probing.Cell{
			{Column: "alias", Value: []byte(alias), HasNames: true},
			{Column: "base", Value: []byte(base), HasNames: true},
		}))
	}
	return "", errors.Join(errs...)
}

// Ask takes a millisecond of the simulated clock.
func (s *site) Ask(key string) (copytable.Answer, error) {
	s.lookups++
	time.Sleep(time.Millisecond)
	local, domain, _ := strings.Cut(key, "@")
	switch {
	case s.hidden[key] != "":
		return copytable.Answer{Status: copytable.Found, Value: s.hidden[key]}, s.err
	case s.isEnabled[key] || s.isEnabled[local+"@"+s.bases[domain]]:
		return copytable.Answer{Status: copytable.Found, Value: local}, s.err
	default:
		return copytable.Answer{Status: copytable.NotFound}, s.err
	}
}

// A reader runs the rounds of one Prober, and keeps its copy.
type reader struct {
	t       *testing.T
	site    *site
	prober  probing.Prober
	entries map[string]string

	hasSecrets bool
}

func (r *reader) tryRound(reported ...string) error {
	round := probing.Round{
		Query:    probing.Query{Definition: "q", Shape: queryshape.Shape{UsesLocalPart: true, UsesDomain: true, HasSecretValues: r.hasSecrets}},
		Server:   r.site,
		Reported: reported,
		Stored: func(yield func(key, value []byte) bool) {
			for key, value := range r.entries {
				if !yield([]byte(key), []byte(value)) {
					return
				}
			}
		},
	}
	if err := r.prober.Run(round); err != nil {
		return err
	}
	r.entries = maps.Collect(r.prober.Entries())
	return nil
}

func (r *reader) round(reported ...string) {
	r.t.Helper()
	if err := r.tryRound(reported...); err != nil {
		r.t.Fatal(err)
	}
}

// runUntilIdle runs rounds until one asks the server only for the control key.
func (r *reader) runUntilIdle() {
	r.t.Helper()
	const maxRounds = 100
	for range maxRounds {
		before := r.site.lookups
		r.round()
		if r.site.lookups == before+1 {
			return
		}
	}
	r.t.Fatalf("the reader is still busy after %d rounds", maxRounds)
}

func fill(t *testing.T, s *site) *reader {
	r := &reader{t: t, site: s}
	for !r.prober.IsFinished() {
		r.round()
	}
	return r
}

func (r *reader) want(key string, want copytable.Status) {
	r.t.Helper()
	if got := copytable.Open(func(key string) string { return r.entries[key] }).Lookup(key); got.Status != want {
		r.t.Errorf("%s: got %s, want the status %d", key, got.Encode(), want)
	}
}

// TestProber_Scale ensures that the lookups and the entries grow with the mailboxes, and not with their product with the domains.
func TestProber_Scale(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		small, large := fill(t, newSite(10)), fill(t, newSite(100))
		if large.site.lookups > 12*small.site.lookups || len(large.entries) > 12*len(small.entries) {
			t.Errorf("%d and %d lookups, %d and %d entries", small.site.lookups, large.site.lookups, len(small.entries), len(large.entries))
		}
		large.want("first.user190@alias90.example", copytable.Found)
		large.want("first.user191@alias90.example", copytable.NotFound)
	})
}

// TestProber_Unfinished ensures that a copy has no answer for a key that it has not asked, until its first pass has ended.
func TestProber_Unfinished(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := &reader{t: t, site: newSite(40)}
		r.round()
		r.want("stranger@far.example", copytable.Unknown)
	})
}

// TestProber_Changes ensures that one short round brings changed rows into a large copy, also for their alias domains.
func TestProber_Changes(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := fill(t, newSite(30))
		time.Sleep(time.Hour) // Now all answers are due.
		r.site.isEnabled["first.user0@d0.example"] = false
		delete(r.site.isEnabled, "first.user30@d0.example")
		r.site.isEnabled["new@d0.example"] = true

		before := r.site.lookups
		r.round()
		if asked := r.site.lookups - before; asked > 150 {
			t.Errorf("a round has made %d lookups", asked)
		}
		for _, domain := range []string{"@d0.example", "@alias0.example"} {
			r.want("first.user0"+domain, copytable.NotFound)
			r.want("first.user30"+domain, copytable.NotFound)
			r.want("new"+domain, copytable.Found)
		}
	})
}

// TestProber_Cycle ensures that an answer is renewed even if no row changes.
func TestProber_Cycle(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := fill(t, newSite(1))
		r.site.hidden["d0.example"] = "from today on"
		for range 60 {
			time.Sleep(2 * time.Second)
			r.round()
		}
		r.want("d0.example", copytable.Found)
	})
}

// TestProber_Witness ensures that a reported key which no row explains makes the copy incomplete, also under a new reader, until the server
// agrees again.
func TestProber_Witness(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		first := fill(t, newSite(1))
		first.site.hidden["ghost@far.example"] = "boo"
		first.round("ghost@far.example")
		first.round()

		r := &reader{t: t, site: first.site, entries: first.entries}
		r.round()
		r.want("ghost@far.example", copytable.Found)
		r.want("first.user7@d0.example", copytable.Found)
		r.want("stranger@far.example", copytable.Unknown)

		// An incomplete copy has no templates to inherit. Once the reader has asked them all, only the witness keeps the key unknown.
		r.runUntilIdle()
		r.want("stranger@far.example", copytable.Unknown)

		clear(r.site.hidden)
		time.Sleep(time.Minute)
		r.round()
		r.want("stranger@far.example", copytable.NotFound)
	})
}

// TestProber_NewReader ensures that a new reader keeps the copy usable while it renews the answers.
func TestProber_NewReader(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		first := fill(t, newSite(10))
		r := &reader{t: t, site: first.site, entries: first.entries}
		r.round()
		if !maps.Equal(r.entries, first.entries) {
			t.Errorf("%d entries, before %d", len(r.entries), len(first.entries))
		}
	})
}

// TestProber_FailingQuery ensures that no names leave the copy while the query fails, as it does during the restore of a table.
func TestProber_FailingQuery(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := fill(t, newSite(1))
		clear(r.site.bases)
		r.site.err = errors.New("no such table")
		if err := r.tryRound(); !errors.Is(err, r.site.err) {
			t.Errorf("got %v", err)
		}
		r.entries = maps.Collect(r.prober.Entries())
		r.want("first.user7@alias0.example", copytable.Found)
	})
}

// TestProber_OutsideASCII ensures that a key outside ASCII has an answer, unless a collation may equate it with a name that has another.
func TestProber_OutsideASCII(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		s := newSite(1)
		for _, local := range []string{"rene", "mueller", "søren", "zoe\u0308", "пётр", "さくら"} {
			s.isEnabled[local+"@d0.example"] = true
		}
		r := fill(t, s)
		for _, domain := range []string{"@d0.example", "@alias0.example"} {
			r.want("søren"+domain, copytable.Found)
			for _, local := range []string{"jörg", "jörg+tag", "иван", "用户"} {
				r.want(local+domain, copytable.NotFound)
			}
			for _, local := range []string{"rené", "müller", "sören", "zoë", "петр", "サクラ", "re\u200bne", "JÖRG", "\xff"} {
				r.want(local+domain, copytable.Unknown)
			}
		}
		r.want("rené@bücher.example", copytable.NotFound)
	})
}

// TestProber_ReportBeforeFailure ensures that a reported key is still tested if the round that has received it fails.
func TestProber_ReportBeforeFailure(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := fill(t, newSite(1))
		r.site.hidden["d0.example"] = "new"
		r.site.err = errors.New("down")
		if err := r.tryRound("d0.example"); err == nil {
			t.Error("the round has succeeded")
		}
		r.site.err = nil
		r.round()
		r.want("d0.example", copytable.Found)
	})
}

// TestProber_DomainInDN ensures that a copy has no answer for a domain that an LDAP server may refuse as a part of the search base.
func TestProber_DomainInDN(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		r := &reader{t: t, site: newSite(1)}
		query := probing.Query{Definition: "q", Shape: queryshape.OfLDAP("dc=%d,o=mail", "(uid=%u)", nil)}
		for !r.prober.IsFinished() {
			if err := r.prober.Run(probing.Round{Query: query, Server: r.site}); err != nil {
				t.Fatal(err)
			}
		}
		r.entries = maps.Collect(r.prober.Entries())
		r.want("ann@bücher.example", copytable.Unknown)
		r.want("jörg@far.example", copytable.NotFound)
	})
}

// TestProber_SecretsLeave ensures that one round removes all values that have turned out to be secret, also those of an earlier reader.
func TestProber_SecretsLeave(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		same := fill(t, newSite(100))
		successor := &reader{t: t, site: same.site, entries: same.entries}
		for _, r := range []*reader{same, successor} {
			r.hasSecrets = true
			r.round()
			for key, value := range r.entries {
				if copytable.Decode(value).Status == copytable.Found {
					t.Fatalf("the copy still has %s %s", key, value)
				}
			}
		}
	})
}
