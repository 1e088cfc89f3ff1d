package mirror

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
)

// runReloads runs r until the test ends, and returns a function that checks its warning after a while.
func runReloads(t *testing.T, r *Reloads) (expect func(after time.Duration, text string)) {
	r.Warnings = &task.Warnings{Logger: slog.New(slog.DiscardHandler)}
	var running sync.WaitGroup
	running.Go(func() { r.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return func(after time.Duration, text string) {
		t.Helper()
		time.Sleep(after)
		got := api.JoinWarnings(append(r.Warnings.List(), r.Advice()...))
		if !strings.Contains(got, text) || text == "" && got != "" {
			t.Errorf("the warning is %q, want %q", got, text)
		}
	}
}

// TestReloads_OnlyNewContent ensures that a reload is requested for each new content, and not if the file is merely written again.
func TestReloads_OnlyNewContent(t *testing.T) {
	dir := t.TempDir()
	request := filepath.Join(dir, "request")
	node := opstest.NewNode(t, nil)
	opstest.Fill(t, node, opstest.Pairs("a", "v"))
	m := &Mirror{
		Table:   "t",
		Target:  dict.Name{Type: "texthash", Map: filepath.Join(dir, "t")},
		Node:    NodeSource{Node: node},
		Logger:  slog.New(slog.DiscardHandler),
		Reloads: &Reloads{RequestFile: request, Instances: defaultInstance},
	}
	requests := func() bool {
		t.Helper()
		if err := m.Write(t.Context()); err != nil {
			t.Fatal(err)
		}
		return os.Remove(request) == nil
	}
	if !requests() {
		t.Error("a new file requests no reload")
	}
	if requests() {
		t.Error("the same content requests a reload")
	}
	if err := os.WriteFile(m.Target.Map, []byte("b v\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if !requests() {
		t.Error("a restored file requests no reload")
	}
}

// TestReloads_Overdue ensures that a request is made as soon as possible, and is reported until the service has finished it.
func TestReloads_Overdue(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	request := filepath.Join(dir, "request")
	testkit.Simulate(t, func(t *testing.T) {
		r := &Reloads{RequestFile: request, Instances: defaultInstance}
		expect := runReloads(t, r)
		r.changed(t.Context(), dict.Name{Type: "cidr", Map: "/m"})
		expect(2*time.Second, "correct reload_file")
		os.Mkdir(dir, 0o755)
		expect(2*time.Second, "")
		// The file system does not use the simulated clock.
		if err := os.Chtimes(request, time.Now(), time.Now()); err != nil {
			t.Fatal(err)
		}
		expect(15*time.Second, "")
		expect(time.Minute, "overdue")
		os.Rename(request, request+takenSuffix)
		expect(2*time.Second, "overdue")
		os.Remove(request + takenSuffix)
		expect(2*time.Second, "")
	})
}

// TestReloads_Manual ensures that the advice to reload lasts until Postfix is reloaded, or for a while if that cannot be seen.
func TestReloads_Manual(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var loaded atomic.Pointer[time.Time]
		loaded.Store(new(time.Now()))
		r := &Reloads{LoadedAt: func(context.Context, string) (time.Time, bool) {
			at := *loaded.Load()
			return at, !at.IsZero()
		}}
		expect := runReloads(t, r)
		target := dict.Name{Type: "cidr", Map: "/m"}
		expect(2*time.Second, "")
		r.changed(t.Context(), target)
		expect(2*time.Hour, "cidr:/m; run: postfix reload")
		loaded.Store(new(time.Now()))
		expect(2*time.Second, "")

		loaded.Store(&time.Time{})
		r.changed(t.Context(), target)
		expect(time.Minute, "unless you have done so")
		expect(time.Hour, "")
	})
}

func defaultInstance(context.Context, string) ([]string, bool) {
	return []string{"/etc/postfix"}, true
}

// TestReloads_NamesInstances ensures that a request lists exactly the instances that wait for a reload.
func TestReloads_NamesInstances(t *testing.T) {
	request := filepath.Join(t.TempDir(), "request")
	readers := map[string][]string{"cidr:/stamped": nil, "cidr:/in": {"/etc/in"}, "cidr:/out": {"/etc/out"}}
	r := &Reloads{RequestFile: request, Instances: func(_ context.Context, mirror string) ([]string, bool) {
		dirs, isKnown := readers[mirror]
		return dirs, isKnown
	}}
	change := func(path, want string) {
		t.Helper()
		r.changed(t.Context(), dict.Name{Type: "cidr", Map: path})
		got, err := os.ReadFile(request)
		if string(got) != want || want == "" && err == nil {
			t.Errorf("after a change of %s the request is %q, %v; want %q", path, got, err, want)
		}
	}
	change("/stamped", "")
	change("/in", "/etc/in\n")
	change("/in", "/etc/in\n")
	os.Rename(request, request+takenSuffix)
	change("/out", "/etc/in\n/etc/out\n")
	os.Remove(request + takenSuffix)
	os.Remove(request)
	change("/unknown", "all\n")
}
