package dbsettings

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/ops/host/task"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/source"
	"postraft/proxy"
)

const (
	firstOriginal = "hosts = db\nuser = mail\npassword = old\nquery = SELECT goto FROM alias WHERE address = '%s'\n"
	newPassword   = "password = new\n"
	newQuery      = "query = SELECT goto FROM other WHERE address = '%s'\n"

	// A relay has these tables. The first has a source, and the second a fallback copy whose values are passwords.
	withSource   = "alias"
	withFallback = "sasl"
)

// A relay runs a Watcher on the simulated clock, and plays the server.
type relay struct {
	t        *testing.T
	dir      string
	store    *Store
	watcher  *Watcher
	sources  map[string]source.Source
	isByHand bool // the operator has defined the sources
	stop     func()
	writes   int // gives each version of a file its own time

	mu        sync.Mutex // guards the fields below
	outcome   error      // of each test
	tests     int        // the calls of Config.Test
	isFailing bool
	refused   []refusalReport // the failing syncs of withSource
	use       proxy.CopyUse   // of each table
	working   []string        // the tables for which the agent's login was reported to work
}

func withRelay(t *testing.T, test func(*relay)) {
	synctest.Test(t, func(t *testing.T) {
		r := &relay{t: t, dir: t.TempDir()}
		r.edit(withSource, "")
		r.edit(withFallback, "")
		from, err := source.Parse("mysql:" + r.path(withSource) + source.CopySuffix)
		r.must(err)
		copied, err := source.Parse("fallback:mysql:" + r.path(withFallback))
		r.must(err)
		r.sources = map[string]source.Source{withSource: from, withFallback: copied}
		r.migrate()
		r.start()
		defer func() { r.stop() }()
		test(r)
	})
}

func (r *relay) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *relay) path(table string) string {
	return filepath.Join(r.dir, table+".cf")
}

func (r *relay) duplicate(table string) source.Duplicate {
	d, _ := r.sources[table].Duplicate()
	return d
}

func (r *relay) write(path, text string) {
	r.writes++
	modified := time.Unix(int64(r.writes), 0)
	r.must(os.WriteFile(path, []byte(text), 0o600))
	r.must(os.Chtimes(path, modified, modified))
}

// edit writes an original, with more lines than at first.
func (r *relay) edit(table, lines string) {
	r.write(r.path(table), firstOriginal+lines)
}

func (r *relay) editDuplicate(table, lines string) {
	present, err := r.duplicate(table).Read()
	r.must(err)
	r.write(r.duplicate(table).Path, string(present.Text)+lines)
}

// migrate writes the duplicates as postraft adopt does.
func (r *relay) migrate() {
	text, err := r.duplicate(withSource).Derive()
	r.must(err)
	r.write(r.duplicate(withSource).Path, string(text))
	copied, err := source.NewFallback(dict.Name{Type: "mysql", Map: r.path(withFallback)}, source.FallbackOptions{HasSecretValues: true})
	r.must(err)
	r.write(copied.FallbackFile(), copied.Text)
}

func (r *relay) start() {
	log := slog.New(slog.DiscardHandler)
	r.store = NewStore(r.dir, func(source.Duplicate) bool { return !r.isByHand })
	r.watcher = NewWatcher(Config{
		Store:        r.store,
		Logger:       log,
		Warnings:     &task.Warnings{Logger: log},
		Sources:      func() map[string]source.Source { return r.sources },
		Test:         r.test,
		IsFailing:    r.isReaderFailing,
		RefusedNodes: r.refusedNodes,
		LastRefusal:  func(string) time.Time { return readerRefusedAt() },
		UseOf:        r.useOf,

		NoteWorkingLogin: r.noteWorkingLogin,
	})
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.watcher.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(checkInterval / 2) // The test acts between two checks.
	r.settle()
}

func (r *relay) settle() {
	time.Sleep(4 * checkInterval)
}

func (r *relay) test(_ context.Context, candidates []source.Source) []error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tests++
	var errs []error
	for range candidates {
		errs = append(errs, r.outcome)
	}
	return errs
}

func (r *relay) isReaderFailing(string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isFailing
}

func (r *relay) useOf(string) proxy.CopyUse {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.use
}

// answerPostfix lets a lookup of Postfix work. failedAt is when one has last failed.
func (r *relay) answerPostfix(failedAt time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.use = proxy.CopyUse{LastUsed: failedAt, LastAnswer: time.Now()}
}

func (r *relay) noteWorkingLogin(_ context.Context, table, login string, _ time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	from := r.sources[table]
	from.Store = r.store
	if from.Login() == login && !slices.Contains(r.working, table) {
		r.working = append(r.working, table)
	}
}

func (r *relay) setOutcome(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcome = err
}

func (r *relay) failReader() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isFailing = true
}

func (r *relay) wantTests(want int) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tests != want {
		r.t.Errorf("%d tests, want %d", r.tests, want)
	}
}

// wantSettings ensures that the settings in effect include some lines.
func (r *relay) wantSettings(table, lines string) {
	r.t.Helper()
	text, err := r.store.SettingsOf(r.duplicate(table))
	r.must(err)
	for line := range strings.Lines(lines) {
		name, want, _ := strings.Cut(strings.TrimSpace(line), " = ")
		if got, _ := cfedit.ParseMain(text).Value(name); got != want {
			r.t.Errorf("%s of %s is %q, want %q", name, table, got, want)
		}
	}
}

func (r *relay) wantFailures(want int) {
	r.t.Helper()
	if got := r.watcher.Failures(); len(got) != want {
		r.t.Errorf("got the failures %v, want %d", got, want)
	}
}

// TestWatcher_Edits ensures that an edit of an original takes effect, and that the duplicate's own settings survive it.
func TestWatcher_Edits(t *testing.T) {
	const ownHost = "hosts = own\n"
	const byHand = "dump_query = CALL everything()\n"
	for name, test := range map[string]struct {
		table                   string
		inDuplicate, inOriginal string
		want                    string
		wantTests, wantFailures int
	}{
		"a comment":          {table: withSource, inOriginal: "# x\n", want: "password = old"},
		"a password":         {table: withSource, inOriginal: newPassword, want: newPassword, wantTests: 1},
		"a host":             {table: withFallback, inOriginal: "hosts = other\n", want: "hosts = other\nsecret_values = yes", wantTests: 1},
		"a source's query":   {table: withSource, inOriginal: newQuery, want: "dump_query = SELECT address, goto FROM other", wantTests: 1},
		"a copy's query":     {table: withFallback, inOriginal: newQuery, want: newQuery + "secret_values = yes", wantTests: 1},
		"secret_values":      {table: withFallback, inOriginal: "secret_values = no\n", want: "secret_values = yes"},
		"the agent's host":   {table: withSource, inDuplicate: ownHost, inOriginal: newPassword, want: ownHost + newPassword, wantTests: 1},
		"the agent's user":   {table: withSource, inDuplicate: "user = own\npassword = own\n", inOriginal: newPassword, want: "password = own"},
		"a handwritten dump": {table: withSource, inDuplicate: byHand, inOriginal: newQuery, want: byHand, wantFailures: 1},
		"a corrected dump":   {table: withSource, inDuplicate: newQuery + byHand, inOriginal: newQuery, want: byHand},
	} {
		t.Run(name, func(t *testing.T) {
			withRelay(t, func(r *relay) {
				r.editDuplicate(test.table, test.inDuplicate)
				r.edit(test.table, test.inOriginal)
				r.settle()
				r.wantSettings(test.table, test.want)
				r.wantTests(test.wantTests)
				r.wantFailures(test.wantFailures)
			})
		})
	}
}

// TestWatcher_RefusedLogin ensures that a refused login is tried once for all its tables, and again only for a reason.
func TestWatcher_RefusedLogin(t *testing.T) {
	for name, reason := range map[string]func(*relay){
		"another edit":          func(r *relay) { r.edit(withFallback, newPassword+"# again\n") },
		"the old login's end":   (*relay).failReader,
		"Postfix's recovery":    func(r *relay) { r.answerPostfix(time.Now().Add(-time.Second)) },
		"a long time has ended": func(*relay) { time.Sleep(minRefusalPause / 2) },
	} {
		t.Run(name, func(t *testing.T) {
			withRelay(t, func(r *relay) {
				r.setOutcome(source.ErrLoginRefused)
				r.edit(withSource, newPassword)
				r.settle()
				r.edit(withFallback, newPassword)
				r.settle()
				r.edit(withSource, newPassword) // This is a rewrite with the same content.
				r.answerPostfix(time.Time{})    // Postfix has not been reloaded.
				time.Sleep(minRefusalPause / 2)
				r.wantTests(1)
				r.wantFailures(2)
				r.wantSettings(withSource, "password = old")

				r.setOutcome(nil)
				reason(r)
				r.settle()
				r.wantFailures(0)
				r.wantSettings(withSource, newPassword)
				r.wantSettings(withFallback, newPassword)
			})
		})
	}
}

// TestWatcher_WorkingLogin ensures that a failing reader learns of Postfix's answers, which say nothing about an account of the agent's own.
func TestWatcher_WorkingLogin(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.editDuplicate(withFallback, "user = reader\n")
		r.failReader()
		r.answerPostfix(time.Time{})
		r.settle()
		r.stop()
		if !slices.Equal(r.working, []string{withSource}) {
			t.Errorf("the logins of %q are said to work", r.working)
		}
	})
}

// TestWatcher_BothLoginsRefused ensures that a reader which keeps failing is no reason to repeat a refused login.
func TestWatcher_BothLoginsRefused(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.setOutcome(source.ErrLoginRefused)
		r.failReader()
		r.edit(withSource, newPassword)
		time.Sleep(minRefusalPause / 2)
		r.wantTests(1)
	})
}

// TestWatcher_ServerDown ensures that other failures are retried soon and then less often, and that undoing the edit ends that.
func TestWatcher_ServerDown(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.setOutcome(errors.New("connection refused"))
		r.edit(withFallback, "hosts = next\n")
		time.Sleep(time.Minute)
		r.wantTests(5) // after 2, 4, 8, 16 and 32 seconds
		r.wantFailures(1)
		r.wantSettings(withFallback, "hosts = db")

		r.edit(withFallback, "")
		time.Sleep(2 * maxFailurePause)
		r.wantTests(5)
		r.wantFailures(0)
	})
}

// TestStore_LostFiles ensures that the settings outlast the duplicates and a restart, and still follow the originals.
func TestStore_LostFiles(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.stop()
		for table := range r.sources {
			r.must(os.Remove(r.duplicate(table).Path))
			r.edit(table, newPassword)
		}
		r.start()
		r.wantTests(1)
		r.wantSettings(withSource, newPassword+"dump_query = SELECT address, goto FROM alias")
		r.wantSettings(withFallback, newPassword+"secret_values = yes")

		info, err := os.Stat(filepath.Join(r.dir, storeFile))
		r.must(err)
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the passwords are in a file with the mode %v", info.Mode())
		}
	})
}

// TestStore_NothingLeft ensures that the original alone serves only a copy that never had a duplicate, which may have had secret_values.
func TestStore_NothingLeft(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.stop()
		r.must(errors.Join(os.Remove(r.duplicate(withFallback).Path), os.Remove(filepath.Join(r.dir, storeFile))))
		r.start()
		if _, err := r.store.SettingsOf(r.duplicate(withFallback)); err == nil || !strings.Contains(err.Error(), "adopt --apply --repair") {
			t.Errorf("after a migration, got the error %v", err)
		}

		r.stop()
		r.isByHand = true
		r.start()
		r.edit(withFallback, newPassword)
		r.settle()
		r.wantSettings(withFallback, newPassword)
	})
}

// TestStore_EditedDuplicate ensures that an edit of a duplicate takes effect at once, and does not bring back its outdated password.
func TestStore_EditedDuplicate(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.edit(withSource, newPassword)
		r.settle()
		r.editDuplicate(withSource, "hosts = own\n")
		r.wantSettings(withSource, "hosts = own\n"+newPassword)

		r.setOutcome(source.ErrLoginRefused)
		r.edit(withSource, "password = third\n")
		r.settle()
		r.wantFailures(1)
		r.migrate()
		r.wantFailures(0)
		r.wantSettings(withSource, "password = third")
	})
}

// TestStore_RemovedSource ensures that the data directory keeps no password of a source that has ended.
func TestStore_RemovedSource(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.stop()
		clear(r.sources)
		r.start()
		if data, err := os.ReadFile(filepath.Join(r.dir, storeFile)); err != nil || string(data) != "{}" {
			t.Errorf("got %q, %v", data, err)
		}
	})
}

// TestWatcher_HasUntestedEdit ensures that an edit counts as untested from the moment it is written until its test has passed.
func TestWatcher_HasUntestedEdit(t *testing.T) {
	withRelay(t, func(r *relay) {
		want := func(when, table string, isUntested bool) {
			if got := r.watcher.HasUntestedEdit("mysql:" + r.path(table)); got != isUntested {
				r.t.Errorf("%s: got %t for %s, want %t", when, got, table, isUntested)
			}
		}
		want("at first", withFallback, false)

		r.setOutcome(source.ErrLoginRefused)
		r.edit(withFallback, "password = wrong\n")
		want("before the test", withFallback, true)
		r.settle()
		want("after a refusal", withFallback, true)
		want("after a refusal", withSource, false)

		r.setOutcome(nil)
		r.edit(withFallback, "password = right\n")
		r.settle()
		want("after a success", withFallback, false)
	})
}
