package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"postraft/cmd/internal/kit"
)

// relayCount is the number of hosts that a change must reach.
const relayCount = 3

// propagation changes one alias in a large table, and waits until all relays have it. The comparison favours rsync(1): it copies
// to local directories, without ssh(1).
func propagation(b *bench) {
	agents := b.startAgents(relayCount)
	agents[0].fillVirtual(entries, 0)
	_, follower, err := b.leaderAndFollower(agents)
	kit.Must(b, err)
	_, err = exec.LookPath("rsync")
	hasPeer := err == nil && hasTableType("lmdb")
	if hasPeer {
		b.prepareCopies()
	}

	var ours, theirs []time.Duration
	for entry := range b.rounds {
		ours = append(ours, b.changeInCluster(follower, agents, entry))
		if hasPeer {
			theirs = append(theirs, b.changeInFiles(entry))
		}
	}
	if !hasPeer {
		b.row("postraft put --wait-all")
		b.row(spread(ours))
		fmt.Fprintln(b.out, "LEFT OUT: rsync and postmap, which need rsync, postfix and postfix-lmdb")
		return
	}
	b.row("postraft put --wait-all", "rsync and postmap", "times as fast")
	b.row(spread(ours), spread(theirs), ratio(theirs, ours))
}

func changedValue(entry int) string {
	return fmt.Sprintf(valueFormat, entries+entry)
}

// changeInCluster changes an entry at one agent, and returns how long it takes until all have it.
func (b *bench) changeInCluster(at *agent, agents []*agent, entry int) time.Duration {
	key := fmt.Sprintf(keyFormat, entry)
	took := timed(func() { at.postraft("put", "virtual", key, changedValue(entry), "--wait-all") })
	for _, a := range agents {
		conn, err := dialProxymap(a.Socket("proxymap"), "raft:virtual")
		kit.Must(b, err)
		err = conn.lookUp(key, changedValue(entry))
		conn.Close()
		if err != nil {
			b.Fatalf("%s: %v", a.Name, err)
		}
	}
	return took
}

// copyOn returns the file of one relay. That of the first is the original.
func (b *bench) copyOn(relay int) string {
	if relay == 0 {
		return b.path("virtual")
	}
	return filepath.Join(b.path(fmt.Sprintf("relay%d", relay)), "virtual")
}

func (b *bench) prepareCopies() {
	// With the default size, postmap(1) starts over each time the database is full.
	b.writeMainCF("lmdb_map_size = 1073741824\n")
	for relay := range relayCount {
		kit.Must(b, os.MkdirAll(filepath.Dir(b.copyOn(relay)), 0o755))
	}
	b.distribute()
}

// changeInFiles edits the original, and returns how long it then takes until all relays have built their databases.
func (b *bench) changeInFiles(entry int) time.Duration {
	text, err := os.ReadFile(b.copyOn(0))
	kit.Must(b, err)
	text = bytes.Replace(text, fmt.Appendf(nil, valueFormat, entry), []byte(changedValue(entry)), 1)
	kit.Must(b, os.WriteFile(b.copyOn(0), text, 0o644))
	took := timed(b.distribute)

	for relay := range relayCount {
		query := exec.CommandContext(b.ctx, "postmap", "-c", b.dir, "-q", fmt.Sprintf(keyFormat, entry), "lmdb:"+b.copyOn(relay))
		value, err := query.Output()
		if string(value) != changedValue(entry)+"\n" {
			b.Fatalf("%s has %q after the change: %v", b.copyOn(relay), value, err)
		}
	}
	return took
}

// distribute copies the original and builds the database, for all relays in parallel.
func (b *bench) distribute() {
	errs := make([]error, relayCount)
	var relays sync.WaitGroup
	for relay := range relayCount {
		relays.Go(func() {
			if relay > 0 {
				errs[relay] = b.command("rsync", "--ignore-times", b.copyOn(0), b.copyOn(relay))
			}
			if errs[relay] == nil {
				errs[relay] = b.command("postmap", "-c", b.dir, "lmdb:"+b.copyOn(relay))
			}
		})
	}
	relays.Wait()
	kit.Must(b, errors.Join(errs...))
}
