package staleness_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness"
	"postraft/ops/tables"
)

var errLockedOut = errors.New("locked out")

// A relay is a node with a running guard, and with failures that a test can switch on.
type relay struct {
	tables.Node
	guard *staleness.Guard

	isCutOff   atomic.Bool
	incomplete error
	imports    atomic.Pointer[[]api.StaleTable]
	edited     atomic.Pointer[[]api.StaleTable]
	restarted  atomic.Pointer[fsm.FSM] // replaces the tables of the node, unless it is nil
}

func (r *relay) FSM() *fsm.FSM {
	if machine := r.restarted.Load(); machine != nil {
		return machine
	}
	return r.Node.FSM()
}

func (r *relay) Outage() (cluster.Outage, bool) {
	if r.isCutOff.Load() {
		return cluster.Outage{Reason: "the cable is cut", Since: time.Now().Add(-time.Hour)}, true
	}
	return r.Node.Outage()
}

func (r *relay) CheckComplete() error {
	return r.incomplete
}

// startRelay returns a relay whose Postfix has its configuration in dir, and uses the agent's own sockets.
func startRelay(t testing.TB, dir string, policy staleness.Policy) *relay {
	r := &relay{Node: opstest.NewNode(t, nil)}
	r.imports.Store(new([]api.StaleTable))
	opstest.Import(t, r.Node, "aliases", opstest.Pairs("alias.test", "x"))
	r.startGuard(t, dir, policy, staleness.PreviousRun{})
	return r
}

// startGuard gives the relay a new guard, and waits until that has read main.cf.
func (r *relay) startGuard(t testing.TB, dir string, policy staleness.Policy, previous staleness.PreviousRun) {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: dir})
	r.guard = staleness.New(staleness.Config{
		Node:         r,
		Postfix:      host,
		StaleImports: func() []api.StaleTable { return *r.imports.Load() },
		EditedTables: r.editedTables,
		Mirrors:      func() map[string]string { return nil },
		Policy:       func() staleness.Policy { return policy },
		PreviousRun:  previous,
	})
	guard := r.guard
	var running sync.WaitGroup
	running.Go(func() { guard.Run(t.Context()) })
	t.Cleanup(running.Wait)

	r.guard.Prepare(t.Context(), staleness.OwnSockets)
	testkit.Eventually(t, "the first refresh", func() error {
		if r.guard.Rules()[dir] == nil && len(r.status().Notes) == 0 {
			return errors.New("there is neither a rule nor a note")
		}
		return nil
	})
}

func (r *relay) editedTables() []api.StaleTable {
	if states := r.edited.Load(); states != nil {
		return *states
	}
	return nil
}

func siteConfig(t testing.TB) string {
	return hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)
}

func (r *relay) status() (status api.Status) {
	r.guard.AddTo(&status)
	return status
}

func (r *relay) miss(table, key string) error {
	return r.guard.CheckMiss(staleness.OwnSockets, stale.Miss{Table: "raft:" + table, RaftTable: table, Key: []byte(key)})
}

func (r *relay) expect(t *testing.T, table, key string, want error) {
	t.Helper()
	if err := r.miss(table, key); !errors.Is(err, want) {
		t.Errorf("%s in %s: got %v, want %v", key, table, err, want)
	}
}

func (r *relay) expectWarning(t *testing.T, text string) {
	t.Helper()
	if warnings := strings.Join(r.status().Warnings, "\n"); !strings.Contains(warnings, text) {
		t.Errorf("the warnings lack %q:\n%s", text, warnings)
	}
}

// TestGuard_FailingSource ensures that a failing source defers only the recipients that depend on its table.
func TestGuard_FailingSource(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	r.imports.Store(&[]api.StaleTable{{Table: "transport"}})
	r.expect(t, "recipients", "@relay.test", nil)

	r.imports.Store(&[]api.StaleTable{{Table: "recipients"}})
	r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)
	r.expect(t, "aliases", "@alias.test", nil)

	r.imports.Store(&[]api.StaleTable{{Table: "aliases", Reason: "its source fails"}})
	r.expect(t, "aliases", "@alias.test", stale.ErrUnknownRecipient)
	r.expectWarning(t, "its source fails; unknown recipients are deferred")
	r.expectWarning(t, "repair the watched file on mx1")
}

// TestGuard_EditedTable ensures that a table which is about to get an edit defers unknown recipients.
func TestGuard_EditedTable(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	r.expect(t, "recipients", "@relay.test", nil)
	r.edited.Store(&[]api.StaleTable{{Table: "recipients", Transient: true}})
	r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)
}

// TestGuard_RecoveryDuringSearch ensures that a recipient is not rejected if it arrives between two lookups of Postfix's search.
func TestGuard_RecoveryDuringSearch(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	testkit.Simulate(t, func(t *testing.T) {
		r.imports.Store(&[]api.StaleTable{{Table: "recipients"}})
		r.expect(t, "recipients", "new@relay.test", nil)
		r.imports.Store(new([]api.StaleTable))
		r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)

		time.Sleep(time.Second)
		r.expect(t, "recipients", "@relay.test", nil)
	})
}

// TestGuard_TransientCause ensures that a table which is about to recover defers unknown recipients, and is a note instead of a warning.
func TestGuard_TransientCause(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	r.imports.Store(&[]api.StaleTable{{Table: "aliases", Transient: true}})
	r.expect(t, "aliases", "@alias.test", stale.ErrUnknownRecipient)
	status := r.status()
	if len(status.StaleTables) != 1 || len(status.Warnings) > 0 || !strings.Contains(fmt.Sprint(status.Notes), "catching up: aliases") {
		t.Errorf("stale tables %v, warnings %q, notes %q", status.StaleTables, status.Warnings, status.Notes)
	}
}

// TestGuard_BeforeFirstPlan ensures that a stale table rejects nobody while the agent has yet to read main.cf.
func TestGuard_BeforeFirstPlan(t *testing.T) {
	t.Parallel()
	r := &relay{Node: opstest.NewNode(t, nil)}
	r.guard = staleness.New(staleness.Config{
		Node:         r,
		StaleImports: func() []api.StaleTable { return []api.StaleTable{{Table: "recipients"}} },
		Policy:       func() staleness.Policy { return staleness.Defer },
	})
	r.expect(t, "recipients", "@relay.test", dict.ErrRetry)
	if r.guard.HasReadPostfix() {
		t.Error("the guard claims to have read main.cf")
	}
}

// TestGuard_LockedOut ensures that a node which knows that it lacks changes answers harmless misses only in tables whose uses it knows.
func TestGuard_LockedOut(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	r.isCutOff.Store(true)
	r.incomplete = errLockedOut
	r.expect(t, "recipients", "ann+x@relay.test", nil)
	r.expect(t, "transport", "relay.test", nil)
	r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)
	r.expect(t, "unused", "key", errLockedOut)
	r.expectWarning(t, "all tables may be stale, because the cable is cut")
	if !r.guard.Covers("recipients") || r.guard.Covers("unused") {
		t.Error("the rule does not cover exactly the tables in main.cf")
	}
}

// TestGuard_WithoutRule ensures that the policy Reject, or an unknown main.cf, changes no answer, and that the status says so.
func TestGuard_WithoutRule(t *testing.T) {
	t.Parallel()
	for warning, r := range map[string]*relay{
		"stale_recipients = reject": startRelay(t, siteConfig(t), staleness.Reject),
		"cannot read main.cf":       startRelay(t, t.TempDir(), staleness.Defer),
	} {
		r.isCutOff.Store(true)
		r.expect(t, "recipients", "@relay.test", nil)
		r.expectWarning(t, warning)
	}
}

// TestGuard_BehindWithoutRule ensures that a node which knows that it lacks changes answers as a standby would: with "not found" if the
// operator has chosen that, but not if main.cf is unknown.
func TestGuard_BehindWithoutRule(t *testing.T) {
	t.Parallel()
	for r, want := range map[*relay]error{
		startRelay(t, siteConfig(t), staleness.Reject): nil,
		startRelay(t, t.TempDir(), staleness.Defer):    errLockedOut,
	} {
		r.isCutOff.Store(true)
		r.incomplete = errLockedOut
		r.expect(t, "recipients", "ann@relay.test", want)
	}
}

// TestGuard_FollowsMainCF ensures that the rule survives a main.cf with a syntax error, and changes with a valid one.
func TestGuard_FollowsMainCF(t *testing.T) {
	t.Parallel()
	dir := siteConfig(t)
	r := startRelay(t, dir, staleness.Defer)
	r.isCutOff.Store(true)
	addLine := func(line string) {
		edited := hosttest.PostfixConfig(t, hosttest.SiteMainCF+line+"\n", "")
		if err := os.Rename(filepath.Join(edited, "main.cf"), filepath.Join(dir, "main.cf")); err != nil {
			t.Fatal(err)
		}
		r.guard.Prepare(t.Context(), dir)
	}

	addLine("no equals sign")
	r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)

	addLine("canonical_maps = proxy:raft:recipients regexp:/etc/postfix/canonical")
	testkit.Eventually(t, "the new rule", func() error { return r.miss("recipients", "@relay.test") })
	r.expectWarning(t, fmt.Sprintf("relay_recipient_maps of %s still rejects", dir))
}

// BenchmarkMiss compares a miss in a current table with and without the guard.
func BenchmarkMiss(b *testing.B) {
	r := startRelay(b, siteConfig(b), staleness.Defer)
	miss := stale.Miss{Table: "raft:aliases", RaftTable: "aliases", Key: []byte("@alias.test")}
	b.Run("unguarded", func(b *testing.B) {
		table := r.Table("aliases", fsm.WayProxywrite)
		for b.Loop() {
			table.Lookup(miss.Key)
		}
	})
	b.Run("guarded", func(b *testing.B) {
		table := r.ProxymapTable("aliases")
		for b.Loop() {
			table.Lookup(miss.Key)
			r.guard.CheckMiss(staleness.OwnSockets, miss)
		}
	})
}

func (r *relay) WatchedFiles() []cluster.WatchedFile {
	return []cluster.WatchedFile{{Node: "mx1", Table: "aliases"}}
}

// TestGuard_WaitingTables ensures that the status names each table that an uncommitted log entry changes, and that only a cache
// is said to leave mail alone.
func TestGuard_WaitingTables(t *testing.T) {
	t.Parallel()
	r := startRelay(t, siteConfig(t), staleness.Defer)
	limited := dict.Settings{MaxEntries: 10}
	var log []*fsm.LogEntry
	for i, body := range []fsm.Body{
		&fsm.Create{Table: "untouched", Type: dict.TypeHash},
		&fsm.Create{Table: "dropped", Type: dict.TypeHash},
		&fsm.Drop{Table: "dropped"},
		&fsm.Create{Table: "cache", Type: dict.TypeHash, Settings: limited},
		&fsm.Create{Table: "recipients", Type: dict.TypeHash, Settings: limited}, // Postfix looks this one up.
	} {
		index := uint64(i + 1)
		command := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body})
		log = append(log, &fsm.LogEntry{Index: index, Term: 1, Data: command})
	}
	machine := fsm.New(fsm.Options{})
	machine.ApplyBatch(log[:2])
	machine.SetUncommittedTail(log[2:])
	r.restarted.Store(machine)

	got := map[string]api.Impact{}
	for _, warning := range r.status().TypedWarnings {
		got[warning.Table] = warning.Impact
	}
	want := map[string]api.Impact{"cache": api.ImpactNone, "dropped": api.ImpactUnknown, "recipients": api.ImpactUnknown}
	if !maps.Equal(got, want) {
		t.Errorf("the impacts are %v, want %v", got, want)
	}
}
