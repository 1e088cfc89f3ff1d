package standbycopy_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/ops/host/task"
	"postraft/ops/standbycopy"
)

// A fixture runs a Keeper on a real directory, in simulated time. It is also the Keeper's Agent.
type fixture struct {
	t        *testing.T
	dir      string
	keeper   *standbycopy.Keeper
	warnings *task.Warnings
	stop     func()

	current       atomic.Pointer[standby.Copy]
	usesBlockList atomic.Bool
}

func (f *fixture) Current() *standby.Copy                    { return f.current.Load() }
func (f *fixture) AwaitChange(ctx context.Context, _ uint64) { <-ctx.Done() }
func (f *fixture) IsLookedUp(string) bool                    { return f.usesBlockList.Load() }
func startKeeper(t *testing.T, dir string) *fixture {
	f := &fixture{t: t, dir: dir, warnings: &task.Warnings{Logger: slog.New(slog.DiscardHandler)}}
	f.keeper = standbycopy.NewKeeper(f, dir, f.warnings)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.keeper.Run(ctx) })
	f.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(f.stop)
	synctest.Wait()
	return f
}

// restart stops the Keeper, and starts another one on the same directory.
func (f *fixture) restart() *fixture {
	f.stop()
	return startKeeper(f.t, f.dir)
}

// offer sets what the copy should hold, and gives the Keeper time to write it.
func (f *fixture) offer(current standby.Copy) {
	if current.State == nil {
		current.State = f.stateWith()
	}
	f.current.Store(&current)
	synctest.Sleep(10 * time.Second)
}

// stateWith returns the state after one log entry for each table. The entries of "blocked" expire, so it looks like a cache.
func (f *fixture) stateWith(tables ...string) *fsm.State {
	machine := fsm.New(fsm.Options{})
	for i, name := range tables {
		create := &fsm.Create{Table: name, Type: dict.TypeHash}
		if name == "blocked" {
			create.Settings.ExpireAfter = time.Hour
		}
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: create})
		machine.Apply(&fsm.LogEntry{Index: index, Term: 1, Data: command})
	}
	return machine.State()
}

func (f *fixture) load() *standby.Copy {
	f.t.Helper()
	saved, err := standby.Load(f.dir)
	f.must(err)
	return saved
}

func (f *fixture) wantTables(want ...string) {
	f.t.Helper()
	var got []string
	for _, table := range f.load().State.Tables() {
		got = append(got, table.Name)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the copy has the tables %q, want %q", got, want)
	}
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func withRule() standby.Settings {
	return standby.Settings{Rules: map[string]*stale.Rule{"/etc/postfix": {}}}
}

// TestKeeper_Confirms ensures that an unchanged copy is confirmed, and that one which lacks a change is not.
func TestKeeper_Confirms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Copy{Confirmed: time.Now()})
		obstacle := standby.Path(f.dir) + ".new" // It makes writing a new base fail.
		f.must(os.MkdirAll(obstacle+"/content", 0o700))

		confirmed := time.Now()
		f.offer(standby.Copy{Confirmed: confirmed})
		tooLargeForJournal := standby.Settings{Aliases: map[string]string{fmt.Sprintf("hash:/%0500000d", 0): "virtual"}}
		f.offer(standby.Copy{Settings: tooLargeForJournal, Confirmed: time.Now()})
		if got := f.load().Confirmed; !got.Equal(confirmed) || len(f.warnings.List()) != 1 {
			t.Errorf("confirmed at %v, want %v; warnings: %q", got, confirmed, f.warnings.Texts())
		}

		f.must(os.RemoveAll(obstacle))
		f.offer(standby.Copy{Settings: tooLargeForJournal, Confirmed: time.Now()})
		if got := len(f.load().Aliases); got != 1 || len(f.warnings.List()) != 0 {
			t.Errorf("after the repair: %d aliases; warnings: %q", got, f.warnings.Texts())
		}
	})
}

// TestKeeper_Repairs ensures that a damaged copy is written again, although no table has changed.
func TestKeeper_Repairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Copy{Confirmed: time.Now()})
		f.must(os.Truncate(standby.Path(f.dir), 10))
		f.offer(standby.Copy{Confirmed: time.Now()})
		f.load()
	})
}

// TestKeeper_Restart ensures that a stop saves the last change, and that the next run keeps the rule and the age of the copy until
// it knows better.
func TestKeeper_Restart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Copy{})
		confirmed := time.Now()
		f.current.Store(&standby.Copy{Settings: withRule(), State: f.stateWith(), Confirmed: confirmed})

		f = f.restart()
		f.offer(standby.Copy{Settings: standby.Settings{MaxStaleness: time.Hour}})
		got := f.load()
		if got.MaxStaleness != time.Hour || got.Rules["/etc/postfix"] == nil || !got.Confirmed.Equal(confirmed) {
			t.Errorf("after the restart: %+v", got)
		}
	})
}

// TestKeeper_KeepsBlockList ensures that a block list stays in the copy until the restarted agent knows that Postfix does not use it.
func TestKeeper_KeepsBlockList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		state := f.stateWith("blocked", "virtual")
		f.offer(standby.Copy{State: state})
		f.wantTables("virtual")
		f.usesBlockList.Store(true)
		f.offer(standby.Copy{Settings: withRule(), State: state})
		f.wantTables("blocked", "virtual")

		f = f.restart()
		f.offer(standby.Copy{State: state, Confirmed: time.Now()})
		f.wantTables("blocked", "virtual")
		f.offer(standby.Copy{Settings: withRule(), State: state, Confirmed: time.Now()})
		f.wantTables("virtual")
	})
}

// TestKeeper_KeepsNewerTables ensures that an earlier state replaces the copy only if it has tables that a leader has confirmed.
func TestKeeper_KeepsNewerTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startKeeper(t, t.TempDir())
		f.offer(standby.Copy{State: f.stateWith("a")})
		f.offer(standby.Copy{State: f.stateWith("a", "b")})

		f = f.restart()
		f.offer(standby.Copy{State: f.stateWith("a")})
		f.wantTables("a", "b")
		f.offer(standby.Copy{State: f.stateWith(), Confirmed: time.Now()})
		f.wantTables("a", "b")
		f.offer(standby.Copy{State: f.stateWith("c"), Confirmed: time.Now()})
		f.wantTables("c")
	})
}
