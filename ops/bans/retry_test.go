package bans_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/bans"
	"postraft/ops/host/task"
)

// runQueue runs a queue until the test ends or stop is called.
func runQueue(t *testing.T, path string, commit bans.CommitFunc) runningQueue {
	warnings := &task.Warnings{Logger: slog.New(slog.DiscardHandler)}
	queue := bans.OpenQueue(path, warnings)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { queue.Run(ctx, commit) })
	stop := func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return runningQueue{Queue: queue, warnings: warnings, stop: stop}
}

func neverCommit(ctx context.Context, _ bans.Change) (api.BanReply, error) {
	<-ctx.Done()
	return api.BanReply{}, context.Cause(ctx)
}

// TestQueue_Retries ensures that a change is repeated, with pauses, after a temporary error or an unknown outcome, and after no other.
func TestQueue_Retries(t *testing.T) {
	for kind, wantAttempts := range map[api.Kind]int{api.Retry: 3, api.UnknownOutcome: 3, api.Denied: 1} {
		testkit.Simulate(t, func(t *testing.T) {
			var attempts []time.Time
			queue := runQueue(t, filepath.Join(t.TempDir(), "bans.json"), func(context.Context, bans.Change) (api.BanReply, error) {
				attempts = append(attempts, time.Now())
				if len(attempts) < 3 {
					return api.BanReply{}, api.Errorf(kind, "not now")
				}
				return api.BanReply{Changed: true}, nil
			})
			reply, err := queue.submit(t, "t", "a")
			if len(slices.Compact(attempts)) != wantAttempts || reply.Changed != (wantAttempts == 3) || queue.warningText() != "" {
				t.Errorf("%s: %+v, %v, after attempts at %v; the warnings are %q", kind, reply, err, attempts, queue.warningText())
			}
		})
	}
}

// TestQueue_Stop ensures that a stop releases a waiting caller, and that the next run makes exactly the changes that are left.
func TestQueue_Stop(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "bans.json")
		first := runQueue(t, path, neverCommit)
		time.AfterFunc(time.Minute, first.stop)
		if reply, err := first.Submit(t.Context(), bans.Change{Table: "t", Key: []byte("a")}); err != nil || !reply.Queued {
			t.Fatalf("a caller during the stop gets %+v, %v", reply, err)
		}

		second := runQueue(t, path, func(ctx context.Context, change bans.Change) (api.BanReply, error) {
			if string(change.Key) == "b" {
				return neverCommit(ctx, change)
			}
			time.Sleep(2 * time.Second)
			return api.BanReply{}, nil
		})
		if second.warningText() == "" {
			t.Error("a saved change causes no warning")
		}
		second.submit(t, "t", "b")
		time.Sleep(time.Minute)
		second.stop()

		cluster := &fakeCluster{quorumCh: make(chan struct{})}
		close(cluster.quorumCh)
		third := runQueue(t, path, cluster.commit)
		time.Sleep(time.Minute)
		if keys := cluster.accepted(); !slices.Equal(keys, []string{"b"}) || third.warningText() != "" {
			t.Errorf("the last run has committed %q, and warns: %s", keys, third.warningText())
		}
		third.stop()
		if _, err := os.Stat(path); err == nil {
			t.Error("an empty queue leaves a file")
		}
	})
}

// TestQueue_Full ensures that the queue holds 10,000 changes, and then asks its callers to try again.
func TestQueue_Full(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var saved []string
		for i := range 9999 {
			saved = append(saved, fmt.Sprintf(`{"Table":"t%d","Key":"YQ=="}`, i))
		}
		path := filepath.Join(t.TempDir(), "bans.json")
		if err := os.WriteFile(path, []byte("["+strings.Join(saved, ",")+"]"), 0o600); err != nil {
			t.Fatal(err)
		}
		queue := runQueue(t, path, neverCommit)
		if reply, err := queue.submit(t, "t", "last"); err != nil || !reply.Queued {
			t.Errorf("the last change that fits: %+v, %v", reply, err)
		}
		if _, err := queue.submit(t, "t", "surplus"); !api.HasKind(err, api.Retry) {
			t.Errorf("one more: %v", err)
		}
	})
}

// TestQueue_Timeout ensures that an attempt which runs out of time is repeated, unless it succeeds at the last moment.
func TestQueue_Timeout(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		attempts := 0
		queue := runQueue(t, filepath.Join(t.TempDir(), "bans.json"), func(ctx context.Context, _ bans.Change) (api.BanReply, error) {
			<-ctx.Done()
			attempts++
			if attempts == 1 {
				return api.BanReply{}, errors.New("interrupted")
			}
			return api.BanReply{Changed: true}, nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		reply, err := queue.Submit(ctx, bans.Change{Table: "t", Key: []byte("a")})
		if took := time.Since(began); err != nil || !reply.Changed || took.Truncate(time.Second) != time.Minute {
			t.Errorf("%+v, %v after %v, want success after two attempts of 30 s", reply, err, took)
		}
	})
}
