package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
)

// million is the number of entries of a large table. Key and value of each have 56 bytes together.
const million = 1_000_000

// importTable compares an import with postmap(1). Both make a new table in each round.
func importTable(b *bench) {
	agents := b.startAgents(3)
	source := b.path("virtual")
	b.writeSource(source, million, 0)
	// With the default size, postmap(1) starts over each time the database is full.
	b.writeMainCF("lmdb_map_size = 1073741824\n")
	var ours, theirs []time.Duration
	var missing error
	for range b.rounds {
		took := timed(func() { agents[0].importAll(source) })
		ours = append(ours, took)
		agents[0].postraft("table", "drop", "virtual")
		if missing != nil {
			continue
		}
		os.Remove(source + ".lmdb")
		took = timed(func() { missing = b.command("postmap", "-c", b.dir, "lmdb:"+source) })
		theirs = append(theirs, took)
	}
	if missing != nil {
		b.row("postraft")
		b.row(spread(ours))
		fmt.Fprintf(b.out, "LEFT OUT: postmap, which needs postfix and postfix-lmdb: %v\n", missing)
		return
	}
	b.row("postraft", "postmap", "ratio")
	b.row(spread(ours), spread(theirs), ratio(ours, theirs))
}

// exportSnapshot compares "snapshot export" with the import of the same table into a single agent.
func exportSnapshot(b *bench) {
	node := b.startAgents(1)[0]
	source := b.path("virtual")
	backup := b.path("backup")
	b.writeSource(source, million, 0)

	var imports, exports []time.Duration
	for range b.rounds {
		took := timed(func() { node.postraft("table", "import", "virtual", source) })
		imports = append(imports, took)
		node.postraft("snapshot", "save", backup)
		node.postraft("table", "drop", "virtual")
		exports = append(exports, timeExport(node, backup))
	}
	b.row("export", "import", "ratio")
	b.row(spread(exports), spread(imports), ratio(exports, imports))
}

// timeExport returns how long it takes to write the table virtual of a snapshot file to another file.
func timeExport(node *agent, backup string) time.Duration {
	b := node.bench
	output, err := os.Create(b.path("output"))
	kit.Must(b, err)
	defer output.Close()

	cmd := exec.CommandContext(b.ctx, node.Program, "--run-dir", node.Path("run"), "--timeout", "10m", "snapshot", "export", backup, "virtual")
	cmd.Stdout = output
	cmd.Stderr = b.out
	return timed(func() { kit.Must(b, cmd.Run()) })
}

// timed returns how long f takes. It first syncs the disks, so that f does not wait for earlier writes of other programs.
func timed(f func()) time.Duration {
	syscall.Sync()
	begin := time.Now()
	f()
	return time.Since(begin)
}

// memory prints what the largest of three agents takes.
func memory(b *bench) {
	agents := b.startAgents(3)
	b.row("after", "resident, 10 s later", "highest until then")
	for i, what := range []string{"the first import", "all values were replaced"} {
		agents[0].fillVirtual(million, i)
		time.Sleep(10 * time.Second)
		b.row(what, fmt.Sprintf("%.0f MB", largestMemory(agents, "VmRSS:")), fmt.Sprintf("%.0f MB", largestMemory(agents, "VmHWM:")))
	}
}

// restart stops a follower and starts it again.
func restart(b *bench) {
	agents := b.startAgents(3)
	agents[0].fillVirtual(million, 0)
	_, follower, err := b.leaderAndFollower(agents)
	kit.Must(b, err)
	var took []time.Duration
	for range b.rounds {
		follower.End(syscall.SIGTERM)
		begin := time.Now()
		follower.Start()
		kit.Must(b, b.waitFor("a lookup at the new agent", func() error { return lookUpOnce(follower.Socket("proxymap"), million/2) }))
		took = append(took, time.Since(begin))
		b.awaitCluster(agents)
	}
	b.row(spread(took))
}
