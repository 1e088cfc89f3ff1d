package standbycopy_test

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/stale"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/ops/internal/relay/standbycopy"
	"postraft/ops/internal/support/task"
)

// A fixture runs a Keeper on a real directory, in simulated time.
type fixture struct {
	t        *testing.T
	dir      string
	current  atomic.Pointer[standby.Copy]
	warnings *task.Warnings
	stop     func()
}

func startKeeper(t *testing.T, dir string) *fixture {
	f := &fixture{t: t, dir: dir, warnings: &task.Warnings{Logger: slog.New(slog.DiscardHandler)}}
	keeper := &standbycopy.Keeper{DataDir: dir, Warnings: f.warnings, Current: f.current.Load}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { keeper.Run(ctx) })
	f.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(f.stop)
	synctest.Wait()
	return f
}

// offer sets what the copy should hold, and lets some time pass.
func (f *fixture) offer(settings standby.Settings, confirmed time.Time, wait time.Duration) {
	f.current.Store(&standby.Copy{Settings: settings, State: fsm.New(fsm.Options{}).State(), Confirmed: confirmed})
	time.Sleep(wait)
	synctest.Wait()
}

func (f *fixture) load() *standby.Copy {
	f.t.Helper()
	saved, err := standby.Load(f.dir)
	f.must(err)
	return saved
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// TestKeeper_Confirms ensures that an unchanged copy is confirmed without a write, and that one which lacks a change is not.
func TestKeeper_Confirms(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Settings{}, time.Now(), time.Second)
		obstacle := standby.Path(f.dir) + ".new" // It makes each write fail.
		f.must(os.Mkdir(obstacle, 0o700))

		confirmed := time.Now()
		f.offer(standby.Settings{}, confirmed, time.Second)
		changed := standby.Settings{MaxStaleness: time.Hour}
		f.offer(changed, time.Now(), time.Second)
		if got := f.load().Confirmed; !got.Equal(confirmed) || len(f.warnings.List()) != 1 {
			t.Errorf("confirmed at %v, want %v; warnings: %q", got, confirmed, f.warnings.Texts())
		}

		f.must(os.Remove(obstacle))
		f.offer(changed, time.Now(), 10*time.Second)
		if got := f.load(); got.MaxStaleness != time.Hour || len(f.warnings.List()) != 0 {
			t.Errorf("after the repair: %+v; warnings: %q", got, f.warnings.Texts())
		}
	})
}

// TestKeeper_Repairs ensures that a damaged copy is written again, although no table has changed.
func TestKeeper_Repairs(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Settings{}, time.Now(), time.Second)
		f.must(os.Truncate(standby.Path(f.dir), 10))
		f.offer(standby.Settings{}, time.Now(), time.Second)
		f.load()
	})
}

// TestKeeper_Restart ensures that a stop saves the last change, and that the next run keeps the rule and the age of the copy until
// it knows better.
func TestKeeper_Restart(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		confirmed := time.Now()
		f.offer(standby.Settings{Rules: map[string]*stale.Rule{"/etc/postfix": {}}}, confirmed, 0)
		f.stop()

		f = startKeeper(t, f.dir)
		f.offer(standby.Settings{MaxStaleness: time.Hour}, time.Time{}, time.Second)
		got := f.load()
		if got.MaxStaleness != time.Hour || got.Rules["/etc/postfix"] == nil || !got.Confirmed.Equal(confirmed) {
			t.Errorf("after the restart: %+v", got)
		}
	})
}
