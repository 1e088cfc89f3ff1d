package smtpdrestart_test

import (
	"context"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/task"
	"postraft/ops/staleness/newdomains"
	"postraft/ops/staleness/smtpdrestart"
)

// A fakeHost plays the relay, the files and Postfix for a running Restarter.
type fakeHost struct {
	t         *testing.T
	restarter *smtpdrestart.Restarter

	mu             sync.Mutex // guards the fields below
	view           smtpdrestart.View
	keys           []string
	knownToSMTPD   newdomains.Lists
	replacements   int
	isMissing      bool
	isReadOnly     bool
	isReverted     bool
	hasOldServer   bool
	configuredAt   time.Time
	hidesProcesses bool
	failingMirrors []string
}

// withHost runs a test on a simulated clock, a minute after the agent has started with the domain a.test.
func withHost(t *testing.T, test func(h *fakeHost)) {
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHost{t: t}
		h.view = smtpdrestart.View{Stamps: []smtpdrestart.Stamp{{ConfigDir: "/etc/postfix"}}, AreStampsComplete: true}
		h.add("a.test")
		h.restarter = smtpdrestart.New(smtpdrestart.Config{
			Relay:          h,
			Files:          h,
			Postfix:        h,
			Warnings:       &task.Warnings{Logger: slog.New(slog.DiscardHandler)},
			AwaitIndex:     h.awaitIndex,
			FailingMirrors: func() []string { return read(h, &h.failingMirrors) },
		})
		var running sync.WaitGroup
		running.Go(func() { h.restarter.Run(t.Context()) })
		t.Cleanup(running.Wait)
		synctest.Sleep(time.Minute)
		test(h)
	})
}

func read[T any](h *fakeHost, field *T) T {
	h.mu.Lock()
	defer h.mu.Unlock()
	return *field
}

func write[T any](h *fakeHost, field *T, value T) {
	h.mu.Lock()
	defer h.mu.Unlock()
	*field = value
}

// add adds a key to the table "domains", and returns the index of that change.
func (h *fakeHost) add(key string) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keys = append(h.keys, key)
	slices.Sort(h.keys)
	table, err := packed.Build(func(yield func(key, value []byte) bool) {
		for _, key := range h.keys {
			if !yield([]byte(key), []byte("OK")) {
				return
			}
		}
	})
	if err != nil {
		h.t.Fatal(err)
	}
	h.view.Index++
	h.view.Lists = newdomains.Lists{"domains": {Table: fsm.DraftTable(table, dict.TypeHash, dict.Settings{})}}
	return h.view.Index
}

func (h *fakeHost) awaitIndex(ctx context.Context, index uint64) error {
	for ctx.Err() == nil && h.DomainView().Index < index {
		time.Sleep(5 * time.Millisecond) // on the simulated clock
	}
	return ctx.Err()
}

func (h *fakeHost) DomainView() smtpdrestart.View {
	return read(h, &h.view)
}

func (h *fakeHost) SetListsKnownToSMTPD(lists newdomains.Lists) {
	write(h, &h.knownToSMTPD, lists)
}

func (h *fakeHost) IsIntact(context.Context, string, dict.Name) bool {
	return !read(h, &h.isMissing)
}

func (h *fakeHost) ChangedAt(context.Context, string, dict.Name) (time.Time, error) {
	return time.Time{}, nil
}

func (h *fakeHost) Build(context.Context, string, dict.Name) error {
	write(h, &h.isMissing, false)
	return nil
}

func (h *fakeHost) Replace(dict.Name) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isReadOnly {
		return fs.ErrPermission
	}
	h.replacements++
	return nil
}

func (h *fakeHost) NamesRestartStamp(context.Context, string, dict.Name) bool {
	return !read(h, &h.isReverted)
}

func (h *fakeHost) ConfiguredAt(string) (time.Time, error) {
	return read(h, &h.configuredAt), nil
}

func (h *fakeHost) HasSMTPServerFrom(context.Context, string, time.Time) (exists, isKnown bool) {
	return read(h, &h.hasOldServer), !read(h, &h.hidesProcesses)
}

func (h *fakeHost) wantReplacements(when string, want int) {
	h.t.Helper()
	if got := read(h, &h.replacements); got != want {
		h.t.Errorf("%s: %d replacements, want %d", when, got, want)
	}
}

// wantKnownToSMTPD checks whether the relay has been told that every smtpd(8) knows a domain.
func (h *fakeHost) wantKnownToSMTPD(when, domain string, want bool) {
	h.t.Helper()
	isLacking, isKnown := read(h, &h.knownToSMTPD).Lacks("domains", []byte(domain))
	if got := isKnown && !isLacking; got != want {
		h.t.Errorf("%s: restarted with %s is %v, want %v", when, domain, got, want)
	}
}

// addAndAwait adds a key, and returns how long --wait-all takes.
func (h *fakeHost) addAndAwait(key string) time.Duration {
	start := time.Now()
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	if !h.restarter.Await(ctx, h.add(key)) {
		h.t.Errorf("the wait for %s does not end", key)
	}
	return time.Since(start)
}

// TestRestarter_Changes ensures that a domain causes a restart at once, but at most once a second, and that an alias causes none.
func TestRestarter_Changes(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		h.wantReplacements("after the start", 1)
		took := h.addAndAwait("ann@a.test") + h.addAndAwait("b.test")
		if took > 10*time.Millisecond {
			t.Errorf("an alias and a domain take %v", took)
		}
		h.wantReplacements("after an alias and a domain", 2)

		h.add("c.test")
		synctest.Sleep(900 * time.Millisecond)
		h.wantReplacements("within a second", 2)
		h.wantKnownToSMTPD("within a second", "b.test", true)
		h.wantKnownToSMTPD("within a second", "c.test", false)

		h.addAndAwait("bob@a.test")
		h.wantReplacements("after the wait", 3)
		h.wantKnownToSMTPD("after the wait", "c.test", true)
	})
}

// TestRestarter_Recovery ensures that a list causes one restart when it stops being stale.
func TestRestarter_Recovery(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		write(h, &h.view.StaleLists, []string{"domains"})
		synctest.Sleep(time.Minute)
		h.wantReplacements("while it is stale", 1)
		write(h, &h.view.StaleLists, nil)
		synctest.Sleep(time.Minute)
		h.wantReplacements("afterwards", 2)
	})
}

// TestRestarter_HasRestarted ensures that only a later restart counts, and only if it has reached every smtpd(8) of the instance.
func TestRestarter_HasRestarted(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		failedAt := time.Now()
		want := func(when, configDir string, want bool) {
			t.Helper()
			if got := h.restarter.HasRestarted(configDir, failedAt); got != want {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		synctest.Sleep(time.Minute)
		want("before a restart", "/etc/postfix", false)

		h.addAndAwait("b.test")
		want("after a restart", "/etc/postfix", true)
		want("for another instance", "/etc/postfix-other", false)

		write(h, &h.hasOldServer, true)
		write(h, &h.isMissing, true)
		h.addAndAwait("c.test")
		want("with a process that lacks the stamp", "/etc/postfix", false)
	})
}

// TestRestarter_Obstacles ensures that no restart is claimed, or waited for, while some smtpd(8) would miss it.
func TestRestarter_Obstacles(t *testing.T) {
	for name, setObstacle := range map[string]func(h *fakeHost, isPresent bool){
		"a read-only directory": func(h *fakeHost, isPresent bool) {
			write(h, &h.isReadOnly, isPresent)
		},
		"a service without the stamp": func(h *fakeHost, isPresent bool) {
			write(h, &h.view.AreStampsComplete, !isPresent)
		},
		"a process that has found no stamp": func(h *fakeHost, isPresent bool) {
			write(h, &h.hasOldServer, isPresent)
			write(h, &h.isMissing, isPresent)
		},
		"a failing mirror": func(h *fakeHost, isPresent bool) {
			write(h, &h.failingMirrors, map[bool][]string{true: {"domains"}}[isPresent])
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, func(h *fakeHost) {
				setObstacle(h, true)
				h.addAndAwait("b.test")
				synctest.Sleep(time.Minute)
				h.wantKnownToSMTPD("with the obstacle", "b.test", false)
				setObstacle(h, false)
				synctest.Sleep(2 * time.Second)
				h.wantKnownToSMTPD("without it", "b.test", true)
			})
		})
	}
}

// TestRestarter_HiddenProcesses ensures that a stamp which the agent had to build counts once any older process must have exited.
func TestRestarter_HiddenProcesses(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		write(h, &h.hidesProcesses, true)
		write(h, &h.isMissing, true)
		h.addAndAwait("b.test")
		h.wantKnownToSMTPD("at first", "b.test", false)
		synctest.Sleep(stale.NewDomainTime + time.Minute)
		h.wantKnownToSMTPD("later", "b.test", true)
	})
}

// TestRestarter_NewConfiguration ensures that a stamp which a service has just gained counts only once the older processes have exited.
func TestRestarter_NewConfiguration(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		write(h, &h.view.AreStampsComplete, false)
		synctest.Sleep(time.Minute)
		write(h, &h.hasOldServer, true)
		write(h, &h.view.AreStampsComplete, true)
		h.addAndAwait("b.test")
		h.wantKnownToSMTPD("before the reload", "b.test", false)
		write(h, &h.hasOldServer, false)
		synctest.Sleep(2 * time.Second)
		h.wantKnownToSMTPD("after the reload", "b.test", true)
	})
}

// TestRestarter_AgeOfConfiguration ensures that hidden processes are a reason to wait only if the configuration has changed recently.
func TestRestarter_AgeOfConfiguration(t *testing.T) {
	for age, wantKnown := range map[time.Duration]bool{time.Minute: false, stale.NewDomainTime + time.Minute: true} {
		withHost(t, func(h *fakeHost) {
			write(h, &h.hidesProcesses, true)
			write(h, &h.configuredAt, time.Now().Add(-age))
			write(h, &h.view.Stamps, []smtpdrestart.Stamp{{ConfigDir: "/etc/postfix-other"}})
			h.addAndAwait("b.test")
			h.wantKnownToSMTPD("after "+age.String(), "b.test", wantKnown)
		})
	}
}

// TestRestarter_VisibleProcess ensures that no time limit overrules an old smtpd(8) that is seen to run, as with a large max_use.
func TestRestarter_VisibleProcess(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		write(h, &h.hasOldServer, true)
		write(h, &h.isMissing, true)
		synctest.Sleep(stale.NewDomainTime + time.Minute)
		h.addAndAwait("b.test")
		h.wantKnownToSMTPD("while it runs", "b.test", false)
	})
}

// TestRestarter_Revert ensures that the agent does not bring back a stamp that a revert has deleted.
func TestRestarter_Revert(t *testing.T) {
	withHost(t, func(h *fakeHost) {
		write(h, &h.isReverted, true)
		write(h, &h.isMissing, true)
		synctest.Sleep(time.Minute)
		if !read(h, &h.isMissing) {
			t.Error("the stamp is back")
		}
	})
}
