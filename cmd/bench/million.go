package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// million is the number of entries of a large table. Key and value of each have 56 bytes together.
const million = 1_000_000

// importTable compares an import with postmap(1). Both make a new table in each round.
func importTable(b *bench) error {
	agents, err := b.startAgents(3)
	if err != nil {
		return err
	}
	source := b.path("virtual")
	if err := writeSource(source, million, 0); err != nil {
		return err
	}
	// With the default size, postmap(1) starts over each time the database is full.
	b.writeMainCF("lmdb_map_size = 1073741824\n")
	var ours, theirs []time.Duration
	var missing error
	for range b.rounds {
		took, err := timed(func() error { return agents[0].importAll(source) })
		if err != nil {
			return err
		}
		ours = append(ours, took)
		if err := agents[0].postraft("table", "drop", "virtual"); err != nil {
			return err
		}
		if missing != nil {
			continue
		}
		os.Remove(source + ".lmdb")
		took, missing = timed(func() error { return b.command("postmap", "-c", b.dir, "lmdb:"+source) })
		theirs = append(theirs, took)
	}
	if missing != nil {
		b.row("postraft")
		b.row(spread(ours))
		fmt.Fprintf(b.out, "LEFT OUT: postmap, which needs postfix and postfix-lmdb: %v\n", missing)
		return nil
	}
	b.row("postraft", "postmap", "ratio")
	b.row(spread(ours), spread(theirs), ratio(ours, theirs))
	return nil
}

// timed returns how long f takes. It first syncs the disks, so that f does not wait for earlier writes of other programs.
func timed(f func() error) (time.Duration, error) {
	syscall.Sync()
	begin := time.Now()
	err := f()
	return time.Since(begin), err
}

// memory prints what the largest of three agents takes.
func memory(b *bench) error {
	agents, err := b.startAgents(3)
	if err != nil {
		return err
	}
	b.row("after", "resident, 10 s later", "highest until then")
	for i, what := range []string{"the first import", "all values were replaced"} {
		if err := writeSource(b.path("virtual"), million, i); err != nil {
			return err
		}
		if err := agents[0].importAll(b.path("virtual")); err != nil {
			return err
		}
		time.Sleep(10 * time.Second)
		var resident, highest int
		for _, a := range agents {
			status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(a.Cmd.Process.Pid), "status"))
			if err != nil {
				return err
			}
			resident = max(resident, kilobytes(status, "VmRSS:"))
			highest = max(highest, kilobytes(status, "VmHWM:"))
		}
		b.row(what, fmt.Sprintf("%d MB", resident/1000), fmt.Sprintf("%d MB", highest/1000))
	}
	return nil
}

// kilobytes returns a figure of /proc/PID/status.
func kilobytes(status []byte, name string) int {
	_, rest, _ := strings.Cut(string(status), name)
	n, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
	return n
}

// restart stops a follower and starts it again.
func restart(b *bench) error {
	agents, err := b.startAgents(3)
	if err != nil {
		return err
	}
	if err := writeSource(b.path("virtual"), million, 0); err != nil {
		return err
	}
	if err := agents[0].importAll(b.path("virtual")); err != nil {
		return err
	}
	_, follower, err := b.leaderAndFollower(agents)
	if err != nil {
		return err
	}
	var took []time.Duration
	for range b.rounds {
		follower.End(syscall.SIGTERM)
		begin := time.Now()
		follower.Start()
		if err := b.waitFor("a lookup at the new agent", follower.lookup); err != nil {
			return err
		}
		took = append(took, time.Since(begin))
		if err := b.awaitCluster(agents); err != nil {
			return err
		}
	}
	b.row(spread(took))
	return nil
}

// lookup looks one entry up on a new connection.
func (a *agent) lookup() error {
	c, err := a.lookupClient()
	if err != nil {
		return err
	}
	defer c.Close()
	return c.request(million / 2)
}
