package bans_test

import (
	"context"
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
	"postraft/ops/tables"
)

// A fakeCluster records the keys of the changes that it accepts. It has no table "missing".
type fakeCluster struct {
	quorumCh chan struct{} // closed once there is a quorum

	mu   sync.Mutex // guards keys
	keys []string
}

func (c *fakeCluster) commit(ctx context.Context, change bans.Change) (api.BanReply, error) {
	select {
	case <-c.quorumCh:
	case <-ctx.Done():
		return api.BanReply{}, context.Cause(ctx)
	}
	if change.Table == "missing" {
		return api.BanReply{}, api.Errorf(api.NoTable, "no table for %s", change.Key)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keys = append(c.keys, string(change.Key))
	return api.BanReply{Changed: true}, nil
}

func (c *fakeCluster) accepted() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.keys)
}

// A runningQueue is a Queue as one run of an agent has it.
type runningQueue struct {
	*bans.Queue
	warnings *task.Warnings
	stop     func()
}

func startQueue(t *testing.T, path string, cluster *fakeCluster) runningQueue {
	return runQueue(t, path, cluster.commit)
}

// submit waits for at most a second.
func (q runningQueue) submit(t *testing.T, table, key string) (api.BanReply, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	return q.Submit(ctx, bans.Change{Table: table, Key: []byte(key)})
}

func (q runningQueue) warningText() string {
	return strings.Join(q.warnings.Texts(), "\n")
}

// TestQueue_WithoutQuorum ensures that only the first caller waits, and that all changes are made later, in order and across a restart.
func TestQueue_WithoutQuorum(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "bans.json")
		cluster := &fakeCluster{quorumCh: make(chan struct{})}
		first := startQueue(t, path, cluster)
		start := time.Now()
		for _, change := range [][2]string{{"t", "a"}, {"missing", "secret"}, {"t", "b"}, {"t", "a"}} {
			if reply, err := first.submit(t, change[0], change[1]); err != nil || !reply.Queued {
				t.Fatalf("%+v, %v", reply, err)
			}
		}
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("the callers have waited for %v", waited)
		}
		time.Sleep(time.Hour)
		first.stop()

		second := startQueue(t, path, cluster)
		for _, queue := range []runningQueue{first, second} {
			if text := queue.warningText(); !strings.Contains(text, "not in effect yet") {
				t.Errorf("the warnings are %q", text)
			}
		}
		close(cluster.quorumCh)
		time.Sleep(time.Second)
		if keys := cluster.accepted(); !slices.Equal(keys, []string{"a", "b", "a"}) {
			t.Errorf("the cluster has got %q", keys)
		}
		text := second.warningText()
		if !strings.Contains(text, "table missing") || strings.Contains(text, "secret") || strings.Contains(text, "not in effect") {
			t.Errorf("the warnings are %q", text)
		}
		if _, err := os.Stat(path); err == nil {
			t.Error("the file is left")
		}

		if _, err := second.submit(t, "missing", "c"); !api.HasKind(err, api.NoTable) {
			t.Errorf("a caller that waits gets %v", err)
		}
		if reply, err := second.submit(t, "t", "c"); err != nil || !reply.Changed || second.warningText() != "" {
			t.Errorf("%+v, %v; the warnings are %q", reply, err, second.warningText())
		}
	})
}

// TestQueue_BadFile ensures that a backlog that cannot be read or saved is reported, and stops nothing.
func TestQueue_BadFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		cluster := &fakeCluster{quorumCh: make(chan struct{})}
		queue := startQueue(t, t.TempDir(), cluster)
		if reply, err := queue.submit(t, "t", "a"); err != nil || !reply.Queued {
			t.Fatalf("%+v, %v", reply, err)
		}
		if text := queue.warningText(); !strings.Contains(text, "were lost") || !strings.Contains(text, "would not survive") {
			t.Errorf("the warnings are %q", text)
		}
	})
}

// TestChange_Operation ensures that the time in the queue counts toward a ban, which ends by the agreed time.
func TestChange_Operation(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		change := bans.Change{Terms: &bans.Terms{Start: time.Now(), Duration: time.Hour}}
		time.Sleep(20 * time.Minute)
		agreed := time.Unix(2e9, 0)
		ban := change.Operation(agreed).(*tables.Ban)
		if left := ban.Expires.Truncate(time.Second).Sub(agreed); left != 40*time.Minute {
			t.Errorf("the ban has %v left", left)
		}
	})
}
