package fallbacks_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/fallbacks"
	"postraft/proxy"
)

const table = "mysql:/etc/postfix/boxes.cf"

// A cluster stands for the raft table of one copy, and for its reader.
type cluster struct {
	mu       sync.Mutex
	entries  map[string]string
	reported []string
	syncs    uint64

	logins          *fakeLogins
	isReaderFailing atomic.Bool
	isLoginRefused  atomic.Bool
	lacksQuorum     atomic.Bool
	use             atomic.Pointer[proxy.CopyUse]
	query, rejected atomic.Pointer[string] // of the relay; the latter is an edit that has failed its test, or nil
}

func (c *cluster) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	text, found := c.entries[string(key)]
	return []byte(text), found, nil
}

func (c *cluster) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(func(key, value []byte) bool) {}
}

func (c *cluster) set(key, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[key] = value
}

func (c *cluster) report(_ context.Context, _ string, keys []string) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reported = append(c.reported, keys...)
	if !c.isReaderFailing.Load() {
		c.syncs++
	}
	return c.syncs, nil
}

func (c *cluster) withhold(_ context.Context, _ string, keys []string) error {
	if c.lacksQuorum.Load() {
		return errors.New("no leader")
	}
	for _, key := range keys {
		c.set(key, fallback.NoAnswer)
	}
	return nil
}

func sourceOf(query string) source.Source {
	from, _ := source.Parse("fallback:" + table) // The text is valid.
	from.Text = "query = " + query
	return from
}

func (c *cluster) rejectedSource(string) (edited source.Source, exists bool) {
	if query := c.rejected.Load(); query != nil {
		return sourceOf(*query), true
	}
	return source.Source{}, false
}

// withKeeper runs a test on the simulated clock, with a copy that finds nothing.
func withKeeper(t *testing.T, test func(*fallbacks.Keeper, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{entries: map[string]string{"{user}@{domain}": "NOKEY"}}
		c.use.Store(&proxy.CopyUse{})
		c.query.Store(new("SELECT 1 FROM box WHERE address = '%s'"))
		parts := &fakeParts{
			fallbackSources: func() map[string]source.Source { return map[string]source.Source{"copy": sourceOf(*c.query.Load())} },
			migratedSources: func() map[string]source.Source { return nil },
			fsm:             func() *fsm.FSM { return fsm.New(fsm.Options{}) },
			saveOriginals:   func(fallback.Originals) {},
			isEmptied:       func(string) bool { return false },
			rejectedSource:  c.rejectedSource,
			state:           func(string) (fallback.Tables, error) { return c, nil },
			rule:            func(string) *stale.Rule { return nil },
			reportToReader:  c.report,
			withholdAnswers: c.withhold,
			isReaderFailing: func(string) bool { return c.isReaderFailing.Load() },
			isLoginRefused:  func(string) bool { return c.isLoginRefused.Load() },
			useOf:           func(fallback.Copy) proxy.CopyUse { return *c.use.Load() },
		}
		c.logins = &parts.logins
		keeper := newKeeper(parts)
		keeper.Refresh()
		c.set("{definition}", keeper.Copies()[table].QueryDigest)

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { keeper.Run(ctx) })
		defer running.Wait()
		defer stop()
		test(keeper, c)
	})
}

// findLive reports, as package proxy does, that the server has found a key.
func findLive(keeper *fallbacks.Keeper, key string) {
	c := keeper.Copies()[table]
	state, _ := keeper.State(c.RaftTable) // That of withKeeper never fails.
	copied, err := c.Lookup(state, []byte(key))
	keeper.CompareAnswers(c, []byte(key), fallback.Answer{Found: true, Value: "1"}, copied, err)
}

// TestKeeper_LaggingCopy ensures that a contradicted answer is withheld and reported, until the reader has corrected it.
func TestKeeper_LaggingCopy(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		findLive(keeper, "new@a.test")
		if answer, err := keeper.Lookup(table, []byte("new@a.test")); err == nil {
			t.Errorf("the copy answers %+v", answer)
		}
		time.Sleep(1500 * time.Millisecond)
		c.set("new@a.test", "OK 1")
		if len(c.reported) != 1 {
			t.Errorf("reported: %q", c.reported)
		}

		time.Sleep(time.Minute)
		findLive(keeper, "new@a.test")
		time.Sleep(time.Minute)
		if answer, err := keeper.Lookup(table, []byte("new@a.test")); !answer.Found {
			t.Errorf("got %+v, %v", answer, err)
		}
	})
}

// TestKeeper_OtherQuery ensures that a relay uses a copy only while Postfix has the query for which that was filled.
func TestKeeper_OtherQuery(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		original := c.query.Load()
		edited := new(*original + " UNION SELECT 1 FROM guest WHERE address = '%s'")
		for _, step := range []struct {
			name            string
			query, rejected *string
			wantAnswer      bool
		}{
			{name: "an edit is in effect", query: edited},
			{name: "it is undone", query: original, wantAnswer: true},
			{name: "an edit has failed its test", query: original, rejected: edited},
			{name: "such an edit leaves the query alone", query: original, rejected: original, wantAnswer: true},
		} {
			c.query.Store(step.query)
			c.rejected.Store(step.rejected)
			time.Sleep(1500 * time.Millisecond)
			if _, err := keeper.Lookup(table, []byte("ann@a.test")); (err == nil) != step.wantAnswer {
				t.Errorf("%s: got %v", step.name, err)
			}
		}
	})
}

// TestKeeper_Contradict ensures that a contradiction from a rehearsal reaches the reader, and that its caller waits for the outcome, but not
// forever.
func TestKeeper_Contradict(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		found := map[string]fallback.Answer{"hidden@a.test": {Found: true, Value: "1"}}
		start := time.Now()
		keeper.Contradict(context.Background(), table, found)
		c.mu.Lock()
		if len(c.reported) != 1 || time.Since(start) != 5*time.Second {
			t.Errorf("after %v, the reader has %q", time.Since(start), c.reported)
		}
		c.mu.Unlock()

		time.AfterFunc(time.Second, func() { c.set("{incomplete}", "the server has contradicted it") })
		start = time.Now()
		keeper.Contradict(context.Background(), table, found)
		if took := time.Since(start); took < time.Second || took > 2*time.Second {
			t.Errorf("the call has taken %v", took)
		}
	})
}

// TestKeeper_OtherDatabase ensures that a relay stops using a copy whose reader does not see what the relay sees, even through an outage.
func TestKeeper_OtherDatabase(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, _ *cluster) {
		findLive(keeper, "ours@a.test")
		time.Sleep(time.Minute)
		if _, err := keeper.Lookup(table, []byte("other@a.test")); err != nil {
			t.Errorf("after one difference: %v", err)
		}

		findLive(keeper, "ours@a.test")
		time.Sleep(time.Hour)
		if answer, err := keeper.Lookup(table, []byte("other@a.test")); err == nil || !keeper.States()[0].Distrusted {
			t.Errorf("the copy answers %+v", answer)
		}
	})
}

// TestKeeper_FoundKeyIsNeverMissing ensures that a copy does not report a key as missing after the server has found it.
func TestKeeper_FoundKeyIsNeverMissing(t *testing.T) {
	const key = "new@a.test"
	for name, events := range map[string]func(*fallbacks.Keeper, *cluster){
		"among very many": func(keeper *fallbacks.Keeper, _ *cluster) {
			for i := range 5000 {
				findLive(keeper, fmt.Sprint(i, "@a.test"))
			}
			findLive(keeper, key)
		},
		"long without a reader": func(keeper *fallbacks.Keeper, c *cluster) {
			c.lacksQuorum.Store(true)
			c.isReaderFailing.Store(true)
			findLive(keeper, key)
			time.Sleep(20 * time.Minute)
			findLive(keeper, "later@a.test")
		},
		"while the copy is being filled": func(keeper *fallbacks.Keeper, c *cluster) {
			c.set("{incomplete}", "some reason")
			findLive(keeper, key)
			c.set("{incomplete}", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
				events(keeper, c)
				for range 2 {
					if answer, err := keeper.Lookup(table, []byte(key)); err == nil {
						t.Errorf("the copy answers %+v", answer)
					}
					time.Sleep(5 * time.Second)
				}
			})
		})
	}
}

// TestKeeper_OutageDuringDispute ensures that a dispute is stored in the copy itself if the reader cannot settle it.
func TestKeeper_OutageDuringDispute(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		findLive(keeper, "new@a.test")
		c.isReaderFailing.Store(true)
		time.Sleep(1500 * time.Millisecond)
		if answer, err := keeper.Copies()[table].Lookup(c, []byte("new@a.test")); err == nil {
			t.Errorf("another relay gets %+v", answer)
		}
	})
}

// TestKeeper_OtherEncoding ensures that a lasting difference in text outside ASCII withholds only that answer.
func TestKeeper_OtherEncoding(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.set("jörg@a.test", "OK 1")
		c.set("ann@a.test", "OK jörg")
		for range 2 {
			keeper.Compare(keeper.Copies()[table], []byte("jörg@a.test"), fallback.Answer{})
			findLive(keeper, "ann@a.test")
			time.Sleep(time.Minute)
		}
		if _, err := keeper.Lookup(table, []byte("other@a.test")); err != nil {
			t.Error(err)
		}
	})
}

// TestKeeper_DisputeEnds ensures that a key which the reader has corrected can leave the copy again.
func TestKeeper_DisputeEnds(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		findLive(keeper, "new@a.test")
		c.set("new@a.test", "OK 1")
		time.Sleep(5 * time.Second)
		c.set("new@a.test", "")
		if answer, err := keeper.Lookup(table, []byte("new@a.test")); err != nil || answer.Found {
			t.Errorf("got %+v, %v", answer, err)
		}
	})
}

// TestKeeper_MustAvoid ensures that the agent's own lookups leave a server alone while its login may be refused, and no longer.
func TestKeeper_MustAvoid(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		want := func(mustAvoid bool, when string) {
			t.Helper()
			if keeper.MustAvoid(table) != mustAvoid {
				t.Errorf("%s: got %v", when, !mustAvoid)
			}
		}
		want(false, "at first")
		keeper.NoteFailure(table)
		want(true, "after a failure that the reader does not have")
		time.Sleep(time.Minute)
		want(false, "a minute later")

		keeper.NoteFailure(table)
		c.isReaderFailing.Store(true)
		time.Sleep(1500 * time.Millisecond)
		want(true, "while the reader fails too, because the server may return with another password")
		c.isReaderFailing.Store(false)
		want(false, "when the reader works again")
		keeper.NoteFailure(table)
		want(true, "after a failure that follows the reader's recovery")

		c.isReaderFailing.Store(true)
		keeper.NoteFailure(table)
		want(true, "after a failure during the reader's outage")
		c.isReaderFailing.Store(false)
		want(false, "when the reader recovers before the next refresh")

		c.isReaderFailing.Store(true)
		c.isLoginRefused.Store(true)
		time.Sleep(time.Minute)
		want(true, "while it refuses the reader")
	})
}

// TestKeeper_EndedOutage ensures that an outage ends without another lookup, and that a later failure of the reader does not revive it.
func TestKeeper_EndedOutage(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		warningsAfter := func(pause time.Duration) []api.Warning {
			time.Sleep(pause)
			var status api.Status
			keeper.AddTo(&status)
			return status.TypedWarnings
		}
		time.Sleep(time.Minute + time.Millisecond)
		first := time.Now()
		c.isReaderFailing.Store(true)
		c.use.Store(&proxy.CopyUse{FailingSince: first, LastUsed: first})
		if got := warningsAfter(5 * time.Minute); len(got) != 1 || !got[0].Since.Equal(first) {
			t.Errorf("during the outage: %+v", got)
		}

		c.isReaderFailing.Store(false)
		if got := warningsAfter(5 * time.Minute); len(got) != 0 {
			t.Errorf("after the outage: %+v", got)
		}
		c.isReaderFailing.Store(true)
		if got := warningsAfter(time.Minute); len(got) != 0 {
			t.Errorf("while only the reader fails: %+v", got)
		}

		c.use.Store(&proxy.CopyUse{FailingSince: first, LastUsed: time.Now()})
		if got := warningsAfter(time.Second); len(got) != 1 || !got[0].Since.After(first) {
			t.Errorf("during a second outage: %+v", got)
		}
	})
}

// TestKeeper_ReaderRecovers ensures that the warning ends as soon as the reader works again. If a later lookup still needs the copy, the
// warning reports that as past, and names a remedy.
func TestKeeper_ReaderRecovers(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		warnings := func() []api.Warning {
			var status api.Status
			keeper.AddTo(&status)
			return status.TypedWarnings
		}
		first := time.Now()
		c.isReaderFailing.Store(true)
		c.use.Store(&proxy.CopyUse{FailingSince: first, LastUsed: first})
		time.Sleep(2500 * time.Millisecond)
		c.isReaderFailing.Store(false)
		time.Sleep(2 * time.Second)
		if got := warnings(); len(got) != 0 {
			t.Errorf("after the outage: %+v", got)
		}

		c.use.Store(&proxy.CopyUse{FailingSince: first, LastUsed: time.Now()})
		time.Sleep(30 * time.Second)
		got := warnings()
		if len(got) != 1 || !strings.Contains(got[0].Text, "within the last minute") || !strings.Contains(got[0].Advice, "postfix reload") {
			t.Errorf("after Postfix has avoided the server: %+v", got)
		}
	})
}

// TestKeeper_BeforeAttach ensures that the syncer may call a Keeper that has no parts yet. It does so when an agent starts while the table
// of a database is empty.
func TestKeeper_BeforeAttach(t *testing.T) {
	keeper := fallbacks.New(nil)
	keeper.Refresh()
	if keeper.PrefersOriginal("boxes") || len(keeper.Copies()) > 0 {
		t.Errorf("the keeper has the originals %v and the copies %v", keeper.Originals(), keeper.Copies())
	}
}

// TestKeeper_Refill ensures that the status reports a refill, but not as a doubt or a problem, and that the copy remains in use meanwhile.
func TestKeeper_Refill(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.set("{rule}", `{"refilling":true}`)
		var status api.Status
		keeper.AddTo(&status)
		if state := status.Fallbacks[0]; !state.Refilling || !state.Ready || state.Incomplete != "" {
			t.Errorf("the state is %+v", state)
		}
		if len(status.Warnings) != 0 {
			t.Errorf("the warnings %q would fail a health check", status.Warnings)
		}

		c.set("{rule}", "{}")
		status = api.Status{}
		keeper.AddTo(&status)
		if status.Fallbacks[0].Refilling || len(status.Warnings) != 0 {
			t.Errorf("after the refill, the state is %+v, and the warnings are %q", status.Fallbacks[0], status.Warnings)
		}
	})
}
