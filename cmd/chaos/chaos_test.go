package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
)

const (
	shortRun        = 10 * time.Second
	shortSeed       = 1
	formTimeout     = 60 * time.Second
	wholeCheckEvery = 5 // number of steps between two comparisons of all tables

	// onlyIfNamed is a fault that is not mixed with others by default. Together with a power cut, it can damage the logs of a quorum,
	// and the agents then rightly wait for an operator.
	onlyIfNamed = "forgetful-sync"
)

// settings describe one run.
type settings struct {
	seed     uint64
	faults   []string      // the names of the faults to choose from; empty means all
	required []string      // the names of the faults that come in any case, unless the machine does not allow them
	duration time.Duration // random faults follow the required ones until the run has lasted this long

	// withClocks adds the clock faults. Their agent needs a changed standard library; see clock_test.go.
	withClocks bool

	// isAlone says that no other tests compete for the processors, so that the time of an answer depends only on the agents.
	isAlone bool
}

// readSettings returns the settings that the environment asks for; see the package comment.
func readSettings(t *testing.T) settings {
	t.Helper()
	// Only a power cut of all nodes shows that an acknowledged write was not synced. Otherwise, some node still has it.
	s := settings{seed: shortSeed, required: []string{"power-cut-all", "power-cut-start-one", "kill", "isolate"}, duration: shortRun}
	var err error
	if v := os.Getenv("CHAOS_DURATION"); v != "" {
		if s.duration, err = time.ParseDuration(v); err != nil {
			t.Fatalf("CHAOS_DURATION=%s: %v", v, err)
		}
		s.seed = uint64(time.Now().UnixNano() % 1e6)
		s.withClocks = true
		s.isAlone = true
	}
	if v := os.Getenv("CHAOS_SEED"); v != "" {
		if s.seed, err = strconv.ParseUint(v, 10, 64); err != nil {
			t.Fatalf("CHAOS_SEED=%s: %v", v, err)
		}
	}
	s.faults = strings.FieldsFunc(os.Getenv("CHAOS_FAULTS"), func(r rune) bool { return r == ',' || r == ' ' })
	return s
}

// TestCluster_KeepsItsPromises ensures that the invariants in the package comment hold during a power cut of all nodes and during
// random faults, and that the cluster heals after each one.
func TestCluster_KeepsItsPromises(t *testing.T) {
	testkit.Slow(t)
	testWithFaults(t, readSettings(t))
}

// TestCluster_SurvivesEveryFault is like TestCluster_KeepsItsPromises, but injects each fault once, except onlyIfNamed.
func TestCluster_SurvivesEveryFault(t *testing.T) {
	testkit.Long(t)
	set := settings{seed: shortSeed, withClocks: true}
	for _, f := range allowedFaults(means{namespaces: true, disks: true, clocks: true}) {
		if f.name != onlyIfNamed {
			set.required = append(set.required, f.name)
		}
	}
	testWithFaults(t, set)
}

// TestCluster_SurvivesForgetfulSync injects the fault that TestCluster_SurvivesEveryFault leaves out.
func TestCluster_SurvivesForgetfulSync(t *testing.T) {
	testkit.Long(t)
	if m, left := findMeans(); !m.disks {
		t.Skip(left)
	}
	only := []string{onlyIfNamed}
	testWithFaults(t, settings{seed: shortSeed, faults: only, required: only})
}

// testWithFaults starts a cluster, performs one run, and reports its violations.
func testWithFaults(t *testing.T, set settings) {
	m, left := findMeans()
	m.clocks = set.withClocks && os.Getenv("CHAOS_CLOCK") != "0" && os.Getenv("CHAOS_BINARY") == ""
	for _, what := range left {
		t.Run("some faults", func(t *testing.T) { t.Skip(what) })
	}
	faults := choose(t, set, m)
	logs, err := os.MkdirTemp("", "postraft-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	stepLog, err := os.Create(filepath.Join(logs, "steps.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer stepLog.Close()
	t.Cleanup(func() {
		if t.Failed() || os.Getenv("CHAOS_KEEP") == "1" {
			t.Logf("seed %d; logs: %s", set.seed, logs)
			return
		}
		os.RemoveAll(logs)
	})
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	rec := newRecord(stepLog, cancel)
	rec.step("seed %d, %v", set.seed, set.duration)
	s := newSite(ctx, t, rec, logs, m)
	s.isAlone = set.isAlone
	l, err := prepare(ctx, s)
	if err != nil {
		t.Fatalf("no cluster forms: %v; logs: %s", err, logs)
	}
	counts := run(ctx, l, newPlan(set.seed, faults, set.required), set.duration)
	violations, steps := rec.report()
	for _, v := range violations {
		t.Error(v)
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, errViolation) {
		t.Error(cause)
	}
	if len(violations) > 0 {
		t.Logf("seed %d, the steps were:\n%s", set.seed, strings.Join(steps, "\n"))
	}
	if rec.faults.Load() == 0 && !t.Failed() {
		t.Error("no fault was injected")
	}
	if l.expiries.checked == 0 && set.duration > shortRun && counts["clocks"] == 0 && !t.Failed() {
		t.Error("no temporary entry was seen to end")
	}
	summary := listCounts(faults, counts)
	summary += fmt.Sprintf("chaos: the end of %d temporary entries was checked\n", l.expiries.checked)
	summary += fmt.Sprintf("chaos: seed %d, %v: %d operations, %d faults, %d checks, ", set.seed, rec.now().Round(time.Second),
		rec.operations.Load(), rec.faults.Load(), rec.checks.Load()) +
		fmt.Sprintf("%d histories too long to check, slowest recovery %v, %d violations", rec.unknown,
			rec.slowest.Round(time.Millisecond), len(violations))
	t.Log(summary)
	fmt.Fprintln(os.Stderr, summary)
}

// listCounts returns a line for each kind of fault. The line says how often each fault came, also if it never did.
func listCounts(faults []fault, counts map[string]int) (lines string) {
	byKind := map[kind][]string{}
	for _, f := range faults {
		byKind[f.kind] = append(byKind[f.kind], fmt.Sprintf("%s %d", f.name, counts[f.name]))
	}
	for _, k := range slices.Sorted(maps.Keys(byKind)) {
		lines += fmt.Sprintf("chaos: faults (%s): %s\n", k, strings.Join(byKind[k], ", "))
	}
	return lines
}

// run runs the load and the steps of the plan. It returns when the required faults have come and duration has passed, or when an
// invariant was violated. counts says how often each fault came, by name.
func run(ctx context.Context, l *load, p *plan, duration time.Duration) (counts map[string]int) {
	counts = map[string]int{}
	rec := l.s.record
	working, stop := context.WithCancel(ctx)
	var workers sync.WaitGroup
	workers.Go(func() { l.run(working) })
	defer workers.Wait()
	defer stop()
	l.healed(ctx, true)
	end := rec.now() + duration // On a busy machine, the preparations could otherwise leave no time for any fault.
	for i := 1; ctx.Err() == nil && (len(p.required) > 0 || rec.now() < end); i++ {
		s := p.next()
		if !wait.Sleep(ctx, s.calm) {
			break
		}
		rec.step("step %d: %v", i, s)
		var acts sync.WaitGroup
		for k, a := range s.acts {
			rec.faults.Add(1)
			counts[s.names[k]]++
			acts.Go(func() {
				if !wait.Sleep(ctx, s.delay[k]) {
					return
				}
				if err := a.run(ctx, l); err != nil && ctx.Err() == nil {
					rec.violate("I13", "", "", "%s failed: %v", s.names[k], err)
				}
			})
		}
		acts.Wait()
		rec.step("step %d is over", i)
		l.healed(ctx, i%wholeCheckEvery == 0)
	}
	if ctx.Err() == nil {
		l.healed(ctx, true)
	}
	return counts
}

// findMeans finds out which faults this machine allows. left describes those that it does not allow.
func findMeans() (m means, left []string) {
	k, err := kit.NewIsolatedThread()
	if err == nil {
		err = k.Do(func() error {
			tap, err := openTun(nodeIP(0))
			if err == nil {
				tap.Close()
			}
			return err
		})
		k.Close()
	}
	if m.namespaces = err == nil; !m.namespaces {
		left = append(left, fmt.Sprintf("all faults of the network: %v", err))
	}
	if fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0); err != nil || !m.namespaces {
		left = append(left, fmt.Sprintf("all faults of disks, and power cuts: no FUSE file systems of its own (%v)", err))
	} else {
		fuse.Close()
		m.disks = true
	}
	if _, err := exec.LookPath("go"); err != nil && os.Getenv("CHAOS_BINARY") == "" {
		left = append(left, "no go command to build the agent with")
	}
	return m, left
}

// allowedFaults returns all faults that a machine allows.
func allowedFaults(m means) []fault {
	return append(passingFaults(m), lastingFaults(m)...)
}

// passingFaults returns the faults that end after a few seconds, whatever the cluster does.
func passingFaults(m means) []fault {
	faults := append(processFaults(), memberFaults()...)
	if m.namespaces {
		faults = append(faults, networkFaults()...)
	}
	if m.disks {
		faults = append(faults, diskFaults()...)
	}
	if m.clocks {
		faults = append(faults, clockFaults()...)
	}
	return faults
}

// choose returns the faults that are possible and that the settings ask for.
func choose(t *testing.T, set settings, m means) []fault {
	t.Helper()
	faults := allowedFaults(m)
	if len(set.faults) == 0 {
		if set.duration == shortRun { // A lasting fault would take longer than the whole run.
			faults = passingFaults(m)
		}
		return slices.DeleteFunc(faults, func(f fault) bool { return f.name == onlyIfNamed })
	}
	var names []string
	for _, f := range faults {
		names = append(names, f.name)
	}
	for _, name := range set.faults {
		if !slices.Contains(names, name) {
			t.Fatalf("CHAOS_FAULTS: no fault %q; there are %v", name, names)
		}
	}
	return slices.DeleteFunc(faults, func(f fault) bool { return !slices.Contains(set.faults, f.name) })
}
