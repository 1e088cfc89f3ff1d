package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// free returns how many bytes are free on the file system of a directory.
func free(t *testing.T, dir string) int {
	t.Helper()
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	return int(s.Bavail) * int(s.Bsize)
}

// TestTransfer_FullDiskUnnoticed ensures that a voter on a full disk is no successor, although a few more entries still fit into
// the last block of its log.
func TestTransfer_FullDiskUnnoticed(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const size = 2 << 20
		disks := map[string]string{}
		c := clustertest.New(t, 2, func(cfg *cluster.Config) {
			disks[cfg.Name] = testkit.SmallDisk(t, size)
			cfg.DataDir = filepath.Join(disks[cfg.Name], cfg.Name)
		})
		leader := c.Leader()
		successor := c.Followers()[0].Name()
		mail := filepath.Join(disks[successor], "mail")
		if err := os.WriteFile(mail, make([]byte, size), 0o600); !errors.Is(err, unix.ENOSPC) {
			t.Fatalf("fill the disk: %v", err)
		}
		err := leader.TransferLeader(t.Context(), successor)
		if !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), "no space left in") {
			t.Fatalf("transfer to a full disk: %v", err)
		}

		if err := os.Remove(mail); err != nil {
			t.Fatal(err)
		}
		c.Eventually("the transfer succeeds when there is room", func() error { return leader.TransferLeader(t.Context(), successor) })
	})
}

// TestSnapshot_NoRoom ensures that a snapshot that does not fit on the disk leaves nothing behind there, that every node says so as
// long as that lasts, and that it ends on its own when there is room. The first node makes the snapshot itself, the second one gets it
// from the first.
func TestSnapshot_NoRoom(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		const mb, longLog = 1 << 20, 40 << 20 // a node makes a snapshot to shorten such a log
		tables := testkit.Size(6*mb, longLog)
		// onFullDisk puts a node on a disk with room for the log, but not for the snapshot. makeRoom does what an operator does.
		onFullDisk := func(log int) (edit func(*cluster.Config), makeRoom func()) {
			disk := testkit.SmallDisk(t, longLog+6*tables) // for the log and three snapshots, each with the history
			mail := filepath.Join(disk, "mail")
			if err := os.WriteFile(mail, make([]byte, longLog+11*tables/2-log), 0o600); err != nil {
				t.Fatal(err)
			}
			return func(cfg *cluster.Config) { cfg.DataDir = filepath.Join(disk, cfg.Name) }, func() { os.Remove(mail) }
		}
		edit, makeRoom := onFullDisk(longLog)
		c := clustertest.New(t, 1, clustertest.Growing, edit)
		check := func(full *clustertest.Node, makeRoom func()) {
			t.Helper()
			snapshots := func() []string {
				list, _ := filepath.Glob(filepath.Join(full.Config.DataDir, "snapshots", "*"))
				return list
			}
			testkit.Within(t, testkit.LongPatience, "every node says so, and nothing is left behind", func() error {
				for _, n := range c.Nodes {
					if w := troubles(n); !strings.Contains(w, "snapshot failure on "+full.Config.Name+": no space left in") {
						return fmt.Errorf("%s warns of %q, there are %q", n.Config.Name, w, snapshots())
					}
				}
				if left := free(t, full.Config.DataDir); left < tables/2-2*mb || len(snapshots()) > 0 {
					return fmt.Errorf("%d MB are free, there are %q", left/mb, snapshots())
				}
				return nil
			})
			if voters := c.Nodes[0].Status().Voters; len(voters) != 1 {
				t.Errorf("voters %v: one of them has no tables", voters)
			}
			makeRoom()
			testkit.Within(t, testkit.LongPatience, "there is a snapshot, and no warning", func() error {
				s, list := full.Status(), snapshots()
				if len(s.Faults) > 0 || !s.Ready || len(list) == 0 || strings.HasSuffix(list[0], ".tmp") {
					return fmt.Errorf("%q, not ready: %q, there are %q", s.Faults, s.NotReady, list)
				}
				return nil
			})
		}
		first := c.Nodes[0]
		first.Create("t")
		value := strings.Repeat("v", 240_000)
		for i := range tables / len(value) {
			first.Put("t", fmt.Sprint(i), value)
		}
		for range (longLog - tables) / len(value) { // entries that take room only in the log
			chunk := &fsm.StageChunk{Number: 2, Parts: []fsm.StagePart{{Blocks: [][]byte{[]byte(value)}}}}
			ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
			r, err := first.Apply(ctx, &fsm.Command{Body: chunk})
			if cancel(); err != nil || r.Status != fsm.NoStage {
				t.Fatalf("%+v, %v", r, err)
			}
		}
		check(first, makeRoom)
		c.Eventually("the log is cut, so that another node needs the snapshot", func() error {
			if files, _ := filepath.Glob(filepath.Join(first.Config.DataDir, "wal", "*")); len(files) > 1 {
				return fmt.Errorf("it has %q", files)
			}
			return nil
		})
		edit, makeRoom = onFullDisk(0)
		check(c.Add(edit), makeRoom)
	})
}
